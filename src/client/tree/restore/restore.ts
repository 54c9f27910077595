import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { fileType, isDirectory } from '../../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HandOver } from '../../../gen/ringfs/v1/paths.ts';
import type { Entry } from '../../../ports/file-system.ts';
import { move } from '../builder.ts';
import { entriesOf, type TreeEntry } from '../entries.ts';
import { makePrivateDirectory, Staging, type StagingComponents, type StagingName } from '../staging.ts';
import { mayCopy, mayFill } from './own-rights.ts';
import { type Ancestor, type CopyComponents, QueuedCopy, type RestoreSums } from './past-copy.ts';
import { Refill } from './refill.ts';
import { type Gaps, Survey } from './survey.ts';
import { fileToWriteOver, type Overwritten, writeOver } from './write-over.ts';

/** Called before the first commit that changes which directories the restored paths lead to. */
export type BeforePlacing = (placement: Pick<HandOver, 'top' | 'aside' | 'staging'>) => Promise<void>;

/** Makes and places copies without commits, for a command without a key. */
export interface OwnCopier {
  readonly sums: RestoreSums;
  /** Copies entries of the past into a directory of the present. Each appears whole. */
  place(entries: readonly TreeEntry[], target: Omit<RestoreTarget, 'name'>): Promise<void>;
  /** Copies `file` aside, and then gives it the content of a file of the past. */
  writeOver(source: Attr, file: Overwritten): Promise<void>;
  /** Gives a directory of the present the times of `old`, if it is the user's. */
  setTimes(directory: number, old: Attr): void;
}

export interface RestoreComponents extends CopyComponents, StagingComponents {
  readonly ownCopier?: ((c: CopyComponents, survey: Survey, staging: StagingName) => OwnCopier) | undefined;
  readonly beforePlacing?: BeforePlacing | undefined;
  /** Ends after the survey. */
  readonly dryRun?: boolean | undefined;
  /** The copy may exceed the quotas of the replaced tree. */
  readonly lenient?: boolean | undefined;
}

export interface RestoreTarget extends Entry {
  /** The name that the present entry gets, in the commit in which the copy takes its place. */
  readonly aside?: Uint8Array | undefined;
  /**
   * A directory above a quota that has no room for both trees. The copy is built there. `aside`
   * then names a private directory there, which gets the present entry.
   */
  readonly outside?: Ino | undefined;
  /** Directories to make around the copy, from the outside in. The first one gets `name`. */
  readonly ancestors?: readonly Ancestor[];
}

export interface RestoreOutcome extends RestoreSums {
  readonly skipped: Gaps;
}

export const NOTHING_COPIED: RestoreSums = { files: 0, directories: 0, bytes: 0 };

/**
 * Makes a copy of a file or a tree of the past. It is built in a private directory beside the
 * target, and then appears at once. Throws GapsError, and FsError: EEXIST if the target exists.
 */
export async function restore(
  components: RestoreComponents,
  attr: Attr,
  target: RestoreTarget,
  stagingName: StagingName,
): Promise<RestoreOutcome> {
  const { present, person, signal, path = EMPTY_BYTES } = components;
  const { parent, name, aside, outside, ancestors = [] } = target;
  const source = { name, ino: attr.ino, type: fileType(attr), attr };
  if (!(await mayCopy(components, attr))) {
    const reason = 'you could not read and write it then, or its rights have changed since';
    throw new FsError('EACCES', reason, { path: Buffer.from(path).toString() || '/' });
  }
  await checkTarget(components, target);
  const survey = new Survey(components);
  await survey.add(source, path);
  survey.refuseGaps();
  if (components.dryRun === true) return { ...NOTHING_COPIED, skipped: survey.gaps };
  survey.entries += ancestors.length;
  const file = await fileToWriteOver(components, attr, target, stagingName.uid);
  const own = components.ownCopier?.(components, survey, stagingName);
  if (own !== undefined) {
    await (file === undefined ? own.place([source], target) : own.writeOver(attr, file));
    return { ...own.sums, skipped: survey.gaps };
  }
  const staging = new Staging(components, await present.getattr(outside ?? parent, signal), stagingName);
  const copier = new QueuedCopy(components, survey, staging.queue);
  await staging.during(async () => {
    await copier.copy(source, await staging.directory(), ancestors);
    await staging.queue.flush();
    if (file !== undefined && person !== undefined) {
      const copy = await finishedCopy(components, staging, name);
      await writeOver(components, person, staging, copy, file, stagingName);
    } else if (aside !== undefined) await replace(components, staging, { ...target, aside }, stagingName);
    else {
      if (components.beforePlacing !== undefined && (isDirectory(attr) || ancestors.length > 0)) {
        const { ino: top, parent: inside } = await finishedCopy(components, staging, name);
        await components.beforePlacing({ top, staging: inside });
      }
      await staging.commit([staging.moveOut(name, parent), ...staging.removal()]);
    }
  });
  await present.durable();
  return { ...copier.sums, skipped: survey.gaps };
}

async function checkTarget(components: RestoreComponents, target: RestoreTarget): Promise<void> {
  const { person } = components;
  if (!(await mayFill(components, target.parent))) {
    throw new FsError('EACCES', 'you may not write in its directory');
  }
  if (person === undefined || target.aside === undefined) return;
  const old = await person.remove(target);
  if (target.outside === undefined) return;
  // The replaced entry would move into a private directory of hers.
  if (old?.uid !== person.user.uid || !(await mayFill(components, target.outside))) {
    throw new FsError('EDQUOT');
  }
}

/** A directory that stays has its entries exchanged, and gets the rights of its copy. */
async function requireOwnership(
  components: RestoreComponents,
  directory: Attr,
  kept: { has(ino: number): boolean },
): Promise<void> {
  const { present, person, signal } = components;
  if (person === undefined) return;
  if (directory.uid !== person.user.uid) {
    throw new FsError('EPERM', 'a client uses a directory in it that belongs to another user');
  }
  for await (const { ino, attr } of entriesOf({ tree: present, ino: directory.ino }, signal)) {
    if (attr !== undefined && isDirectory(attr) && kept.has(ino)) {
      await requireOwnership(components, attr, kept);
    }
  }
}

/** Waits until the leader has the whole copy. */
async function finishedCopy(
  { present, signal }: RestoreComponents,
  staging: Staging,
  name: Uint8Array,
): Promise<Attr> {
  await present.durable();
  const copy = await present.lookup((await staging.directory()).ino as Ino, name, signal);
  if (copy === undefined) throw new FsError('ENOENT', 'it was removed meanwhile');
  return copy;
}

/** A replacement that goes name by name has failed. No old entry is lost. */
class PartlyReplaced extends FsError {
  constructor(aside: Uint8Array, cause: unknown) {
    const state = `it is partly restored, and the replaced entries are in ${Buffer.from(aside).toString()}`;
    super('EIO', `${state}; repeat the restore (${asFsError(cause).message})`, { cause });
  }
}

/** Puts the present entry aside, and the finished copy in its place. */
async function replace(
  components: RestoreComponents,
  staging: Staging,
  { parent, name, aside, outside }: RestoreTarget & { readonly aside: Uint8Array },
  owner: StagingName,
): Promise<void> {
  const { present, squash, signal, onTree, lenient, person } = components;
  const copy = await finishedCopy(components, staging, name);
  const old = await present.lookup(parent, name, signal);
  if (old === undefined) throw new FsError('ENOENT', 'it was removed meanwhile');
  // As after mv(1), the directory of another user keeps its settings and its clients.
  const inherits = person === undefined || person.user.uid === old.uid;
  const beforePlacing = inherits ? components.beforePlacing : undefined;
  // A copy beside the old tree has fitted into all quotas above it.
  const waiveQuota = (error: unknown): undefined => {
    if (lenient !== true || outside !== undefined || asFsError(error).code !== 'EDQUOT') throw error;
  };
  const kept =
    inherits && isDirectory(old) && isDirectory(copy)
      ? await present.settings?.plan(old.ino, copy.ino, signal).catch(waiveQuota)
      : undefined;
  // The directories above the old entry no longer protect it outside.
  const shelter = outside === undefined ? [] : [makePrivateDirectory(outside, aside, owner)];
  const newName = outside === undefined ? aside : name;
  if (kept?.has(old.ino) !== true) {
    const replaced = isDirectory(old) ? old.ino : undefined;
    if (isDirectory(copy) || replaced !== undefined) {
      await beforePlacing?.({ top: copy.ino, aside: replaced, staging: (await staging.directory()).ino });
    }
    const newParent = outside === undefined ? parent : RELATIVE_INO_MAX;
    const clearing = move(parent, name, newParent, newName);
    await staging.commit([...shelter, clearing, staging.moveOut(name, parent), ...staging.removal()]);
    return;
  }
  await requireOwnership(components, old, kept);
  const home = outside === undefined ? parent : (await staging.commit(shelter)).results[0]!.ino;
  const refill = new Refill({
    present,
    kept,
    owner,
    squash,
    onTree,
    beforeMoves: (ino) => beforePlacing?.({ top: old.ino, aside: ino }),
  });
  await refill.run(old, copy, home, newName).catch((error: unknown) => {
    throw new PartlyReplaced(aside, error);
  });
  await staging.discard();
}

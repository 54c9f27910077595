import { toHex } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { dateOf, roundedUp } from '../../../base/instant.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { fileType, isDirectory, isRegular } from '../../../base/posix.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import { STAGING_PREFIX } from '../../../core/namespace/versions/staging-name.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Removal } from '../../../gen/ringfs/v1/versions.ts';
import { fillIn } from '../../tree/restore/fill-in.ts';
import { Omissions } from '../../tree/restore/omissions.ts';
import type { Ancestor, RestoreSums } from '../../tree/restore/past-copy.ts';
import { type Omitted, Plan } from '../../tree/restore/plan.ts';
import {
  type BeforePlacing,
  type RestoreComponents,
  type RestoreOutcome,
  type RestoreTarget,
  restore,
} from '../../tree/restore/restore.ts';
import { GapsError } from '../../tree/restore/survey.ts';
import type { StagingName } from '../../tree/staging.ts';
import type { CallOptions } from '../call-options.ts';
import { failedAt } from '../failed-at.ts';
import { asideName, whereBothFit } from './aside.ts';
import type { HistoryComponents } from './components.ts';
import { Inheritance, type RestoredSetting } from './inheritance.ts';
import {
  attrIn,
  attrInPast,
  type Names,
  openPast,
  type Past,
  pastOf,
  placeIn,
  presentOf,
  textOfNames,
  type When,
} from './past.ts';
import { joined, stepsOf } from './undo-steps.ts';
import { versionsOf } from './versions.ts';

export interface CopyingOptions extends CallOptions {
  /** Changes no file, and returns what the call would do. It does not check quotas. */
  readonly dryRun?: boolean | undefined;
  /** `total` is the number of all files and directories that will be copied. */
  readonly onProgress?: ((sums: RestoreSums, total: number) => void) | undefined;
}

export interface GapOptions {
  /** Leaves out the files whose version history has not kept, instead of throwing GapsError. */
  readonly skipMissing?: boolean | undefined;
}

export interface ReplaceOptions {
  /** An existing target gets another name, in the commit in which the copy takes its place. */
  readonly replace?: boolean | undefined;
  /** That name of a file ends with its extension: `report.replaced-TIME.txt`. */
  readonly keepExtension?: boolean | undefined;
  /** The copy may exceed the quotas of the replaced tree. No directory stays in its place then. */
  readonly lenient?: boolean | undefined;
}

export interface OmissionOptions {
  /** Also copies files that were only moved, and logs of databases that have changed since. */
  readonly all?: boolean | undefined;
}

export interface Restored extends RestoreOutcome {
  /** The path of the copy. */
  readonly to: string;
  /** The moment or the snapshot that was copied, and its time. A clone has no name for it. */
  readonly at: string | undefined;
  readonly time: Date;
  /** The path that the replaced file or directory has now. */
  readonly replaced: string | undefined;
  /** Of an undelete, if other names were removed shortly before. This `at` brings them back too. */
  readonly earlier?: string;
  /** Of an undelete, if a previous directory with the path was removed. This `at` has its files. */
  readonly former?: string;
  /**
   * Of an undelete, if the directory changed just before it got its path, and the removal began
   * just after. The first files may not be back. History may have them under the previous path.
   */
  readonly partial?: true;
  /** Of an undelete or a dry run: the first 1,000 sources. A directory ends with a slash. */
  readonly paths?: readonly string[];
  /** Of an undelete or a dry run: the entries that only the option `all` brings back. */
  readonly omitted?: Omitted;
  /** The first 200 settings of replaced and removed directories. Absent if there are none. */
  readonly settings?: readonly RestoredSetting[];
  /** Of a clone, if mounts did not answer. The copy may lack their last changes. */
  readonly silentClients?: readonly string[];
}

type Options = CopyingOptions & GapOptions & ReplaceOptions & OmissionOptions;

/** The rules in which an undelete differs from a restore. */
type Undeleting = Pick<RestoreComponents, 'relinks' | 'omissions'>;

/** The directory that would hold a copy is missing. */
export class NoDirectory extends FsError {
  constructor(path: string) {
    super('ENOENT', 'its directory does not exist', { path });
  }
}

const encoder = new TextEncoder();
const STAGING_RANDOM_BYTES = 6;

/** One restore, undelete or clone. The methods throw FsError. */
export class Restoring {
  readonly #c: HistoryComponents;
  readonly #options: Options;
  readonly #signal: AbortSignal | undefined;
  readonly #staging: StagingName;
  readonly #packing: RestoreComponents['packing'];
  readonly #plan = new Plan();
  readonly #inheritance: Inheritance;

  /** It must be made before its past is opened, which caches extents. Throws EROFS. */
  constructor(components: HistoryComponents, options: Options) {
    const { readOnly, squash, owner, random, packer, present } = components;
    if (readOnly !== undefined) throw new FsError('EROFS', readOnly);
    this.#c = components;
    this.#options = options;
    this.#inheritance = new Inheritance(components);
    this.#signal = options.signal;
    this.#packing = packer && { packer, readAt: present.seenIndex() };
    const name = encoder.encode(`${STAGING_PREFIX}${toHex(random.bytes(STAGING_RANDOM_BYTES))}`);
    this.#staging = { ...(squash ?? owner), name, login: components.login };
  }

  /** Without `to`, missing directories above the path come back too. */
  async restore(past: Past, names: Names, to: Names | undefined): Promise<Restored> {
    return await this.#copy(past, await this.#source(past, names), names, to);
  }

  async undelete(names: Names, at: When | undefined): Promise<Restored> {
    const now = await attrIn(presentOf(this.#c), names, this.#signal);
    if (now !== undefined && !isDirectory(now)) throw new FsError('EEXIST', 'it exists');
    const removal = at === undefined ? await this.#c.versions.beforeRemoval(names, this.#signal) : undefined;
    if (removal === undefined) {
      return this.#withPlan(await this.#bringBack(names, at ?? (await this.#lastVersion(names, now)), now));
    }
    const { earlier, former, partial, origin } = removal;
    return {
      ...this.#withPlan(await this.#undo(names, removal, now)),
      ...(earlier !== undefined && { earlier: momentName(earlier) }),
      ...(former !== undefined && { former: momentName(former) }),
      ...(partial === true && origin?.whole !== true && { partial }),
    };
  }

  #withPlan(done: Restored): Restored {
    const { sums, paths, omitted } = this.#plan;
    return { ...done, ...(this.#options.dryRun === true && sums), paths, omitted };
  }

  /** Each step fills in what the steps before it have not brought back. */
  async #undo(names: Names, removal: Removal, now: Attr | undefined): Promise<Restored> {
    const { end } = removal;
    const [first, ...later] = stepsOf(removal);
    if (later.length > 0 && this.#options.dryRun === true) this.#plan.expectRepeats();
    let done = await this.#bringBack(names, momentName(first!.moment), now, end, first!.ino);
    for (const step of later) {
      const filled = await attrIn(presentOf(this.#c), names, this.#signal);
      done = joined(done, await this.#bringBack(names, momentName(step.moment), filled, end, step.ino));
    }
    return done;
  }

  /**
   * `now` is the directory that has the path. `end` is the first moment after the removal. `ino` is
   * the source, if that had another path.
   */
  async #bringBack(
    names: Names,
    at: When,
    now: Attr | undefined,
    end?: number,
    ino?: number,
  ): Promise<Restored> {
    const past = await openPast(this.#c, at, names, this.#signal);
    const old = await (ino === undefined
      ? this.#source(past, names)
      : past.meta.getattr(ino as Ino, this.#signal));
    // The other name of a hard link may be out of the reach of a visitor or a person by now.
    const relinks = this.#c.visitor === undefined && this.#c.user === undefined;
    const rules = { relinks, omissions: await this.#omissions(old, now, end) };
    if (now === undefined) return await this.#copy(past, old, names, undefined, rules);
    if (!isDirectory(old)) throw new FsError('EEXIST', 'a directory has its name now');
    const outcome = await this.#inheritance.during(past, old, names, (beforePlacing) =>
      fillIn({ ...this.#components(past, names, rules), beforePlacing }, old, now, this.#staging),
    );
    return { ...restored(outcome, past, names, undefined), ...this.#inheritance.report };
  }

  /** If the path itself was moved away, the caller has asked for a copy of all that it had. */
  async #omissions(
    old: Attr,
    now: Attr | undefined,
    end: number | undefined,
  ): Promise<Omissions | undefined> {
    if (this.#options.all === true) return undefined;
    const omissions = new Omissions((inos) => this.#c.versions.links({ inos, moment: end }, this.#signal));
    if (now === undefined) await omissions.findMoved([{ ino: old.ino, type: fileType(old), attr: old }]);
    return omissions.reasonFor(old.ino) === undefined ? omissions : undefined;
  }

  async clone(names: Names, to: Names): Promise<Restored> {
    const { snapshots, versions } = this.#c;
    const signal = this.#signal;
    const { entry, attr } = await placeIn(presentOf(this.#c), names, signal);
    if (attr === undefined) throw new FsError('ENOENT');
    await this.#freeEntry(to);
    const [ino, path] = isDirectory(attr) ? [attr.ino as Ino, names] : [entry!.parent, names.slice(0, -1)];
    const directory = { ino: snapshots.numberOf(ino), path: textOfNames(path) };
    const copy = async (snapshot: Past['snapshot']): Promise<Restored> => {
      const past = pastOf(this.#c, snapshot, 0);
      const source = isDirectory(attr)
        ? await past.meta.getattr(directory.ino, signal)
        : await past.meta.lookup(directory.ino, entry!.name, signal);
      if (source === undefined) throw new FsError('ENOENT');
      const done = { ...(await this.#copy(past, source, names, to)), at: undefined };
      const { silentClients } = snapshot;
      return silentClients.length === 0 ? done : { ...done, silentClients };
    };
    return await versions.holding(directory, copy, signal);
  }

  async #lastVersion(names: Names, now: Attr | undefined): Promise<string> {
    if (now !== undefined) throw new FsError('EEXIST', 'it exists, and history has no recent removal in it');
    for await (const { at, info, event } of versionsOf(this.#c, names, this.#signal)) {
      if (at !== undefined) return at;
      // An older version would pass for the deleted one.
      if (event !== 'version' && info === undefined) {
        throw new FsError('ENODATA', 'its last version was not kept');
      }
    }
    throw new FsError('ENOENT', 'neither history nor a snapshot has it');
  }

  async #source(past: Past, names: Names): Promise<Attr> {
    const attr = await attrInPast(past, names, this.#signal).catch((error: unknown) => {
      if (!(error instanceof FsError) || error.code !== 'ENODATA') throw error;
      const path = textOfNames(names);
      throw new GapsError({ count: 1, paths: [path] }, path);
    });
    if (attr === undefined) throw new FsError('ENOENT', `it did not exist at ${past.snapshot.name}`);
    return attr;
  }

  async #copy(
    past: Past,
    source: Attr,
    names: Names,
    to: Names | undefined,
    rules: Undeleting = {},
  ): Promise<Restored> {
    const path = to ?? names;
    const target =
      (to === undefined && (await this.#withAncestors(past, names))) || (await this.#freeEntry(path));
    for (const [above, { attr }] of (target.ancestors ?? []).entries()) {
      const ancestor = bytesOfNames(names.slice(0, above - target.ancestors!.length));
      if (!this.#plan.has(ancestor)) this.#plan.add(attr, ancestor);
    }
    const done = await whereBothFit(this.#c, { path, target }, this.#signal, async (place, replaced) => {
      const copy = (beforePlacing?: BeforePlacing): Promise<RestoreOutcome> =>
        restore({ ...this.#components(past, names, rules), beforePlacing }, source, place, this.#staging);
      const { ancestors = [] } = target;
      const original = textOfNames(path) === textOfNames(names) ? (ancestors[0]?.attr ?? source) : undefined;
      // A copy at another path that was free takes the place of nothing.
      const outcome =
        replaced === undefined && original === undefined
          ? await copy()
          : await this.#inheritance.during(
              past,
              original,
              path.slice(0, path.length - ancestors.length),
              copy,
            );
      return { ...restored(outcome, past, path, replaced), ...this.#inheritance.report };
    }).catch(failedAt(textOfNames(path), this.#signal));
    return this.#options.dryRun === true ? this.#withPlan(done) : done;
  }

  #components({ meta }: Past, names: Names, rules: Undeleting): RestoreComponents {
    const { signal, skipMissing, onProgress, dryRun, lenient } = this.#options;
    const options = { signal, skipMissing, onProgress, dryRun, lenient };
    const source = { past: meta, path: bytesOfNames(names) };
    return {
      ...this.#c,
      ...options,
      ...source,
      ...rules,
      packing: this.#packing,
      plan: this.#plan,
      onTree: this.#inheritance.onTree,
    };
  }

  async #freeEntry(names: Names): Promise<RestoreTarget> {
    const path = textOfNames(names);
    const tree = presentOf(this.#c);
    const { entry, attr } = await placeIn(tree, names, this.#signal).catch((error: unknown) => {
      const lacksParent = error instanceof FsError && error.code === 'ENOENT';
      return failedAt(path, this.#signal)(lacksParent ? new NoDirectory(path) : error);
    });
    if (entry !== undefined && attr === undefined) return entry;
    if (this.#options.replace !== true) throw new FsError('EEXIST', 'it exists', { path });
    if (entry === undefined) throw new FsError('EBUSY', 'the root cannot be replaced', { path });
    const keepExtension = this.#options.keepExtension === true && attr !== undefined && isRegular(attr);
    return { ...entry, aside: await asideName(this.#c, entry, this.#signal, keepExtension) };
  }

  /** Undefined if the directory of the path exists, or if the past lacks a missing one. */
  async #withAncestors(past: Past, names: Names): Promise<RestoreTarget | undefined> {
    const ancestors: Ancestor[] = [];
    for (let depth = names.length - 1; depth >= 0; depth--) {
      const above = names.slice(0, depth);
      const now = await attrIn(presentOf(this.#c), above, this.#signal, true);
      if (now !== undefined) {
        const isUsable = ancestors.length > 0 && isDirectory(now);
        return isUsable ? { parent: now.ino as Ino, name: names[depth]!, ancestors } : undefined;
      }
      const attr = await attrInPast(past, above, this.#signal);
      if (attr === undefined || !isDirectory(attr)) return undefined;
      ancestors.unshift({ attr, child: names[depth]! });
    }
    return undefined;
  }
}

function restored(
  outcome: RestoreOutcome,
  { snapshot }: Past,
  to: Names,
  replaced: Names | undefined,
): Restored {
  const { sec = 0, nsec = 0 } = snapshot.time ?? {};
  return {
    ...outcome,
    to: textOfNames(to),
    at: snapshot.name,
    time: dateOf(roundedUp({ sec, nsec })),
    replaced: replaced && textOfNames(replaced),
  };
}

import { fromBinary } from '../base/bytes.ts';
import type { Ino } from '../base/ids.ts';
import { bytesOfNames } from '../base/path-bytes.ts';
import { isDirectory } from '../base/posix.ts';
import type { Names } from '../client/files/history/past.ts';
import { resolve } from '../client/files/resolve.ts';
import { clientRoot } from '../client/files/tree.ts';
import { move, PRIVATE_DIRECTORY } from '../client/tree/builder.ts';
import { entriesOf } from '../client/tree/entries.ts';
import { OpQueue } from '../client/tree/op-queue.ts';
import { Staging } from '../client/tree/staging.ts';
import * as op from '../client/vfs/op.ts';
import { hashBlock } from '../content/block-hash.ts';
import { STAGING_PREFIX } from '../core/namespace/versions/staging-name.ts';
import { BackupEntry, type BackupSums, type BackupXattr } from '../gen/ringfs/v1/backup.ts';
import type { Attr, Owner } from '../gen/ringfs/v1/namespace.ts';
import { BackupError, DamageError, TargetInUse } from './backup-error.ts';
import { BlockRestorer, type BlockRestorerComponents } from './block-restorer.ts';
import { DamageCheck } from './damage.ts';
import { reachOf } from './reach.ts';
import type { Entry } from './repository.ts';
import { TreeRestorer, type TreeRestorerComponents } from './tree-restorer.ts';

/**
 * The names of the copy in the staging directory: while it is built, and while its entries move
 * out. A copy that lacks damaged files is `partial` in place of `ready`.
 */
const [BUILDING, READY, PARTIAL] = [fromBinary('building'), fromBinary('ready'), fromBinary('partial')];

export type RestoreComponents = Omit<TreeRestorerComponents, 'queue' | 'blocks'> &
  Pick<BlockRestorerComponents, 'put' | 'sealing' | 'encrypt'> & { readonly owner: Owner };

/**
 * Restores an entry of a backup. With `onDamage`, it goes on past damage in a directory. Blocks are
 * read while their files are made. So at the first damage it checks all blocks, and then resumes.
 */
export async function restore(c: RestoreComponents, entry: Entry, to: Names): Promise<BackupSums> {
  const { repository, signal, onDamage } = c;
  try {
    return await new Restore(c, entry, to, false).run();
  } catch (error) {
    if (!(error instanceof DamageError) || onDamage === undefined || !isDirectory(entry.attr)) throw error;
  }
  await new DamageCheck(repository, { signal }).read((await reachOf(repository, entry.pages, signal)).blocks);
  return await new Restore(c, entry, to, true).run();
}

/** Checks the target as `restore` does, and changes nothing. Returns the size of the entry. */
export async function planRestore(c: RestoreComponents, entry: Entry, to: Names): Promise<BackupSums> {
  await new Restore(c, entry, to, false).findTarget();
  return entry.sums ?? { files: 1, directories: 0, bytes: entry.attr.size };
}

type Target =
  | { readonly parent: Ino; readonly name: Uint8Array }
  /** `built`: the name of the copy, if a killed run has begun to move its entries out. */
  | { readonly directory: Attr; readonly built: Uint8Array | undefined };

/**
 * Builds an entry of a backup in a private directory, and then moves it to a free path, or its
 * entries into an empty directory. The name of the private one follows from what is restored. So a
 * killed run goes on. The methods throw BackupError, ObjectStoreError and FsError.
 */
class Restore {
  readonly #c: RestoreComponents;
  readonly #entry: Entry;
  readonly #to: Names;
  readonly #queue: OpQueue;
  readonly #restorer: TreeRestorer;
  readonly #stagingName: Uint8Array;
  #isPartial = false;

  constructor(components: RestoreComponents, entry: Entry, to: Names, skipsDamage: boolean) {
    const blocks = new BlockRestorer({ ...components, uid: components.owner.uid });
    const { id } = hashBlock(BackupEntry.encode({ ...entry, name: bytesOfNames(to) }).finish());
    this.#c = components;
    this.#entry = entry;
    this.#to = to;
    this.#queue = new OpQueue((ops) => blocks.commit(ops), {
      worksAhead: true,
      prepare: (drafts) => blocks.prepareCommit(drafts),
    });
    this.#restorer = new TreeRestorer({
      ...components,
      queue: this.#queue,
      blocks,
      onDamage: skipsDamage ? (path) => this.#leftOut(path) : undefined,
    });
    this.#stagingName = fromBinary(`${STAGING_PREFIX}${id.slice(0, 12)}`);
  }

  /** After a failure, no commit is under way. So another run finds all that this one has built. */
  async run(): Promise<BackupSums> {
    try {
      return await this.#run();
    } finally {
      await this.#queue.idle();
    }
  }

  async #run(): Promise<BackupSums> {
    const { present, signal } = this.#c;
    const target = await this.findTarget();
    if ('directory' in target) await this.#into(target.directory, target.built);
    else {
      const staging = await this.#staging(await present.getattr(target.parent, signal));
      await this.#build(staging);
      await present.commit([
        move(staging, BUILDING, target.parent, target.name),
        op.removeDir(target.parent, this.#stagingName),
      ]);
    }
    await present.durable();
    return (this.#isPartial ? undefined : this.#entry.sums) ?? this.#restorer.sums;
  }

  async findTarget(): Promise<Target> {
    const { present, signal } = this.#c;
    const tree = { meta: present, root: clientRoot(present) };
    const { entry: place, attr } = await resolve(
      tree,
      { names: this.#to, directory: false },
      { followLast: false },
      signal,
    );
    if (attr === undefined) return { parent: place!.parent, name: place!.name };
    const fits = isDirectory(attr) && isDirectory(this.#entry.attr);
    const begun = fits ? await present.lookup(attr.ino as Ino, this.#stagingName, signal) : undefined;
    for (const built of [READY, PARTIAL]) {
      if (begun && (await present.lookup(begun.ino as Ino, built, signal))) return { directory: attr, built };
    }
    if (fits && attr.size <= (begun === undefined ? 0 : 1)) return { directory: attr, built: undefined };
    throw new TargetInUse(
      `${Buffer.from(bytesOfNames(this.#to)).toString() || '/'} ${fits ? 'is not empty' : 'exists'}`,
      'a restore replaces nothing; name a new path or an empty directory with --to',
    );
  }

  #leftOut(path: Uint8Array): void {
    if (this.#c.onDamage === undefined) throw new DamageError('an earlier run has left out damaged files');
    this.#isPartial = true;
    this.#c.onDamage(path);
  }

  async #into(target: Attr, builtBefore: Uint8Array | undefined): Promise<void> {
    const { present, repository, squash, person, signal } = this.#c;
    const [entry, queue] = [this.#entry, this.#queue];
    const staging = await this.#staging(target);
    const lacksParts = (): void => this.#leftOut(bytesOfNames(this.#to));
    if (builtBefore === PARTIAL) lacksParts();
    if (builtBefore === undefined) await this.#build(staging);
    const built = this.#isPartial ? PARTIAL : READY;
    if (builtBefore === undefined) await present.commit([move(staging, BUILDING, staging, built)]);
    const from = (await present.lookup(staging, built, signal))!.ino;
    for await (const { name } of entriesOf({ tree: present, ino: from }, signal)) {
      await queue.add(() => move(from, name, target.ino));
    }
    const xattrs: BackupXattr[] = [];
    for await (const page of repository.pagesOf(entry, lacksParts)) xattrs.push(...page.xattrs);
    const own = this.#restorer.copyOf(entry.attr, xattrs);
    const { uid, gid } = person === undefined ? (squash ?? entry.attr) : own.attr;
    await queue.flush();
    await queue.add(() => op.removeDir(staging, built));
    await queue.add(() => op.removeDir(target.ino, this.#stagingName));
    await queue.add(() => op.setAttr({ ino: target.ino, uid, gid, clearSuidSgid: false }));
    await this.#restorer.builder.finish({ attr: own.attr, inode: target, end: 0 }, own.xattrs);
    await queue.flush();
  }

  async #build(staging: Ino): Promise<void> {
    const found = await this.#c.present.lookup(staging, BUILDING, this.#c.signal);
    await this.#restorer.survey(this.#entry);
    await this.#restorer.restore(
      { ...this.#entry, name: BUILDING },
      bytesOfNames(this.#to),
      { ino: staging },
      found,
    );
    await this.#queue.flush();
  }

  /** It hands down neither a group nor an access list. */
  async #staging(parent: Attr): Promise<Ino> {
    const { present, squash, owner, signal } = this.#c;
    const { uid, gid } = squash ?? owner;
    const found = await present.lookup(parent.ino as Ino, this.#stagingName, signal);
    if (found !== undefined) {
      if (found.uid === uid && found.mode === PRIVATE_DIRECTORY) return found.ino as Ino;
      throw new BackupError(
        `${Buffer.from(this.#stagingName)} beside the target is of another user`,
        'remove it',
      );
    }
    const own = { name: this.#stagingName, uid, gid };
    const made = await new Staging({ present }, parent, own, this.#queue).directory();
    await this.#queue.flush();
    return made.ino as Ino;
  }
}

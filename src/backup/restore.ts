import { equalBytes, fromBinary } from '../base/bytes.ts';
import type { Ino } from '../base/ids.ts';
import { bytesOfNames } from '../base/path-bytes.ts';
import { isDirectory, RENAME_NOREPLACE } from '../base/posix.ts';
import type { Names } from '../client/files/history/past.ts';
import { resolve } from '../client/files/resolve.ts';
import { clientRoot } from '../client/files/tree.ts';
import * as op from '../client/vfs/op.ts';
import { entriesOf } from '../client/vfs/restore/entries.ts';
import { OpQueue } from '../client/vfs/restore/op-queue.ts';
import { Staging } from '../client/vfs/restore/staging.ts';
import { PRIVATE_DIRECTORY } from '../client/vfs/restore/tree-builder.ts';
import { hashBlock } from '../content/block-hash.ts';
import { STAGING_PREFIX } from '../core/namespace/versions/staging-name.ts';
import { BackupEntry, type BackupSums, type BackupXattr } from '../gen/ringfs/v1/backup.ts';
import type { Attr, Op, Owner } from '../gen/ringfs/v1/namespace.ts';
import { BackupError } from './backup-error.ts';
import { BlockRestorer, type BlockRestorerComponents } from './block-restorer.ts';
import type { Backup } from './manifests.ts';
import type { Entry, Repository } from './repository.ts';
import { TreeRestorer, type TreeRestorerComponents } from './tree-restorer.ts';

/**
 * The names of the copy in the staging directory: while it is built, and while its entries move
 * out.
 */
const [BUILDING, READY] = [fromBinary('building'), fromBinary('ready')];

export type RestoreComponents = Omit<TreeRestorerComponents, 'queue' | 'blocks'> &
  Pick<BlockRestorerComponents, 'put'> & { readonly owner: Owner };

/** `names` lead from the directory of the backup. Undefined if there is no such entry. */
export async function entryAt(
  repository: Repository,
  backup: Backup,
  names: Names,
): Promise<Entry | undefined> {
  let entry: Entry | undefined = await repository.rootOf(backup);
  for (const name of names) {
    const directory: Entry = entry;
    entry = undefined;
    for await (const each of repository.entriesOf(directory)) {
      if (!equalBytes(each.name, name)) continue;
      entry = each;
      break;
    }
    if (entry === undefined) return undefined;
  }
  return entry;
}

const move = (parent: number, name: Uint8Array, newParent: number, newName = name): Op =>
  op.rename({ parent, name, newParent, newName, flags: RENAME_NOREPLACE });

/**
 * Builds an entry of a backup in a private directory, and then moves it to a free path, or its
 * entries into an empty directory. The name of the private one follows from what is restored. So a
 * killed run goes on. The methods throw BackupError, ObjectStoreError and FsError.
 */
export class Restore {
  readonly #c: RestoreComponents;
  readonly #entry: Entry;
  readonly #to: Names;
  readonly #queue: OpQueue;
  readonly #restorer: TreeRestorer;
  readonly #stagingName: Uint8Array;

  constructor(components: RestoreComponents, entry: Entry, to: Names) {
    const blocks = new BlockRestorer({ ...components, uid: components.owner.uid });
    const { id } = hashBlock(BackupEntry.encode({ ...entry, name: bytesOfNames(to) }).finish());
    this.#c = components;
    this.#entry = entry;
    this.#to = to;
    this.#queue = new OpQueue((ops) => blocks.commit(ops));
    this.#restorer = new TreeRestorer({ ...components, queue: this.#queue, blocks });
    this.#stagingName = fromBinary(`${STAGING_PREFIX}${id.slice(0, 12)}`);
  }

  async run(): Promise<BackupSums> {
    const { present, signal } = this.#c;
    const tree = { meta: present, root: clientRoot(present) };
    const { entry: place, attr } = await resolve(
      tree,
      { names: this.#to, directory: false },
      { followLast: false },
      signal,
    );
    if (attr !== undefined) await this.#into(attr);
    else {
      const staging = await this.#staging(await present.getattr(place!.parent, signal));
      await this.#build(staging);
      await present.commit([
        move(staging, BUILDING, place!.parent, place!.name),
        op.removeDir(place!.parent, this.#stagingName),
      ]);
    }
    await present.durable();
    return this.#entry.sums ?? this.#restorer.sums;
  }

  async #into(target: Attr): Promise<void> {
    const { present, repository, squash, signal } = this.#c;
    const [entry, queue] = [this.#entry, this.#queue];
    const fits = isDirectory(target) && isDirectory(entry.attr);
    const begun = fits ? await present.lookup(target.ino as Ino, this.#stagingName, signal) : undefined;
    let ready = begun && (await present.lookup(begun.ino as Ino, READY, signal));
    if (!fits || (ready === undefined && target.size > (begun === undefined ? 0 : 1))) {
      throw new BackupError(
        `${Buffer.from(bytesOfNames(this.#to)).toString() || '/'} ${fits ? 'is not empty' : 'exists'}`,
        'a restore replaces nothing; name a new path or an empty directory with --to',
      );
    }
    const staging = await this.#staging(target);
    if (ready === undefined) {
      await this.#build(staging);
      await present.commit([move(staging, BUILDING, staging, READY)]);
      ready = await present.lookup(staging, READY, signal);
    }
    const from = ready!.ino;
    for await (const { name } of entriesOf({ tree: present, ino: from }, signal)) {
      await queue.add(() => move(from, name, target.ino));
    }
    const xattrs: BackupXattr[] = [];
    for await (const page of repository.pagesOf(entry)) xattrs.push(...page.xattrs);
    const { uid, gid } = squash ?? entry.attr;
    await queue.flush();
    await queue.add(() => op.removeDir(staging, READY));
    await queue.add(() => op.removeDir(target.ino, this.#stagingName));
    await queue.add(() => op.setAttr({ ino: target.ino, uid, gid, clearSuidSgid: false }));
    await this.#restorer.finish(entry, xattrs, { ino: target.ino });
    await queue.flush();
  }

  async #build(staging: Ino): Promise<void> {
    const found = await this.#c.present.lookup(staging, BUILDING, this.#c.signal);
    await this.#restorer.findLinks(this.#entry);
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
    const made = await new Staging(present, parent, own, signal, this.#queue).directory();
    await this.#queue.flush();
    return made.ino as Ino;
  }
}

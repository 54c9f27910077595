import { EMPTY_BYTES } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import type { BlockId, Ino } from '../base/ids.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory, isRegular, S_IFDIR } from '../base/posix.ts';
import { entriesOf, pageOf } from '../client/vfs/restore/entries.ts';
import { extentsOf, PAGE_ENTRIES, type SourceEntry, SourceTree } from '../client/vfs/restore/source-tree.ts';
import type { BackupEntry, BackupSums } from '../gen/ringfs/v1/backup.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { MetaService } from '../ports/meta-service.ts';
import { BackupError } from './backup-error.ts';
import type { BlockSender } from './block-sender.ts';
import { PageWriter } from './page-writer.ts';
import { type Entry, idOf, type Repository } from './repository.ts';
import { SavedFiles } from './saved-files.ts';

/** A moment of history from before the last backup. */
export interface Base {
  readonly tree: MetaService;
  /** Its directories below which anything has changed since. */
  readonly changed: ReadonlySet<number>;
}

export interface TreeSaverComponents {
  readonly repository: Repository;
  readonly sender: BlockSender;
  /** A snapshot. */
  readonly tree: MetaService;
  readonly base: Base | undefined;
  /** As the cluster stores it. */
  readonly fetch: (id: BlockId) => Promise<HashedBlock>;
  readonly signal: AbortSignal | undefined;
  readonly onProgress: (sums: BackupSums) => void;
}

function add(sums: BackupSums, { files, directories, bytes }: BackupSums): void {
  sums.files += files;
  sums.directories += directories;
  sums.bytes += bytes;
}

const sumsOf = ({ sums, attr }: BackupEntry): BackupSums =>
  sums ?? { files: 1, directories: 0, bytes: attr!.size };

/**
 * Turns a tree into pages. It does not enter a directory that is the same as in the last backup.
 */
export class TreeSaver {
  readonly #c: TreeSaverComponents;
  readonly #source: SourceTree;
  readonly #done: BackupSums = { files: 0, directories: 0, bytes: 0 };

  constructor(components: TreeSaverComponents) {
    this.#c = components;
    this.#source = new SourceTree(components.tree, { withContent: true, signal: components.signal });
  }

  /** `before`: a directory in the last backup, if the base has it too. */
  async save(
    source: Omit<SourceEntry, 'ino' | 'type'>,
    path: Uint8Array,
    before?: Entry,
  ): Promise<BackupEntry> {
    const { tree, base, signal, sender } = this.#c;
    const { name, attr } = source;
    signal?.throwIfAborted();
    if (attr === undefined) {
      throw new BackupError(
        `a purge has taken ${Buffer.from(path)} out of the snapshot`,
        'run the command again',
      );
    }
    const pages = new PageWriter((page) => sender.page(page));
    const sums = isDirectory(attr) ? { files: 0, directories: 1, bytes: 0 } : undefined;
    if (before?.attr.version === attr.version && base?.changed.has(attr.ino) === false) {
      return this.#counted({ ...before, name });
    }
    if (sums !== undefined) {
      for await (const entry of this.#entries(attr, path, before)) {
        add(sums, sumsOf(entry));
        await pages.addEntry(entry);
      }
    } else if (isRegular(attr)) await this.#saveContent(source, path, pages);
    for (const xattr of attr.hasXattrs ? await tree.listxattr(attr.ino as Ino, signal) : []) {
      await pages.addXattr({ name: xattr, value: await tree.getxattr(attr.ino as Ino, xattr, signal) });
    }
    const entry = { name, attr, sums, ...(await pages.finish()) };
    return sums === undefined ? this.#counted(entry) : entry;
  }

  #counted(entry: BackupEntry): BackupEntry {
    add(this.#done, sumsOf(entry));
    this.#c.onProgress(this.#done);
    return entry;
  }

  async *#entries(
    { ino }: Attr,
    path: Uint8Array,
    before: Entry | undefined,
  ): AsyncGenerator<BackupEntry, void> {
    const { tree, repository, signal } = this.#c;
    if (before === undefined) {
      for await (const entry of this.#source.entries(ino)) {
        yield await this.save(entry, pathBelow(path, entry.name));
      }
      return;
    }
    const known = await this.#knownDirectories(before);
    const saved = new SavedFiles(repository.entriesOf(before));
    // The source would read ahead in directories that are left out.
    for (let after = EMPTY_BYTES, end = false; !end; ) {
      const page = await pageOf({ tree, ino }, after, PAGE_ENTRIES, signal);
      const same = await saved.unchangedAmong(page.entries);
      const others = await this.#source.withContent(page.entries.filter((entry) => !same.has(entry)));
      for (const entry of page.entries) {
        const old = same.get(entry);
        yield old === undefined
          ? await this.save(others.shift()!, pathBelow(path, entry.name), known.get(entry.ino))
          : this.#counted(old);
      }
      after = page.entries.at(-1)?.name ?? after;
      end = page.end;
    }
  }

  /** The subdirectories that both the last backup and the base have there, by their inodes. */
  async #knownDirectories(before: Entry): Promise<Map<number, Entry>> {
    const { repository, base, signal } = this.#c;
    const [saved, known] = [new Map<number, Entry>(), new Map<number, Entry>()];
    if (base === undefined || before.attr.nlink === 2) return known;
    try {
      for await (const entry of repository.entriesOf(before)) {
        if (isDirectory(entry.attr)) saved.set(entry.attr.ino, entry);
      }
      for await (const { ino, type } of entriesOf({ tree: base.tree, ino: before.attr.ino }, signal)) {
        if (type === S_IFDIR && saved.has(ino)) known.set(ino, saved.get(ino)!);
      }
    } catch (error) {
      // History may drop the moment at any time.
      if (!(error instanceof FsError && error.code === 'ESTALE')) throw error;
    }
    return known;
  }

  async #saveContent(
    { attr, firstChunk }: Pick<SourceEntry, 'attr' | 'firstChunk'>,
    path: Uint8Array,
    pages: PageWriter,
  ): Promise<void> {
    const { tree, signal, sender, fetch, onProgress } = this.#c;
    const failed = (error: unknown): never => {
      const isLost = error instanceof FsError && error.code === 'EIO';
      throw isLost ? new BackupError(`${Buffer.from(path)}: ${error.reason}`, 'see: ringfs fsck') : error;
    };
    for await (const extents of extentsOf(tree, attr!, signal, firstChunk)) {
      for (const extent of extents) {
        signal?.throwIfAborted();
        const id = idOf(extent.blockId);
        if (id !== '') await sender.block(id, () => fetch(id).catch(failed));
        await pages.addExtent(extent);
      }
      onProgress(this.#done);
    }
  }
}

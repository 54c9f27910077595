import { hasCode } from '../base/errno.ts';
import type { BlockId } from '../base/ids.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory, isRegular, S_IFDIR } from '../base/posix.ts';
import { pagesOf, type TreeEntry } from '../client/tree/entries.ts';
import { chunksOf, xattrsOf } from '../client/tree/inode-rows.ts';
import { type SourceEntry, type SourceTree, sourceTree, withContent } from '../client/tree/source-tree.ts';
import type { BackupEntry, BackupSums } from '../gen/ringfs/v1/backup.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { BlockReader } from '../ports/block-service.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { Base } from './base.ts';
import type { BlockSender } from './block-sender.ts';
import { OwnContent } from './own-content.ts';
import { PageWriter } from './page-writer.ts';
import { addPath, noPaths } from './path-list.ts';
import { type Entry, idOf, type Repository } from './repository.ts';
import { isSameVersion, SavedFiles } from './saved-files.ts';

/** A directory as the base has it. */
export interface Before {
  readonly entry: Entry;
  /** Nothing has changed in it or below it. */
  readonly isUnchanged: boolean;
}

export interface TreeSaverComponents {
  readonly repository: Repository;
  readonly sender: BlockSender;
  /** A snapshot. */
  readonly tree: MetaService;
  readonly base: Base | undefined;
  /** As the cluster stores it. */
  readonly fetch: (id: BlockId) => Promise<HashedBlock>;
  /** Gives content without encryption. */
  readonly blocks: BlockReader;
  /** Only bytes of the saved files may reach the place. */
  readonly trims: boolean;
  readonly signal: AbortSignal | undefined;
  readonly onProgress: (sums: BackupSums) => void;
}

/** A purge has taken the file out of the snapshot since it was listed. */
const isGap = hasCode('ESTALE', 'ENODATA');
const isDenial = hasCode('EACCES');

function add(sums: BackupSums, { files, directories, bytes, holeBytes }: BackupSums): void {
  sums.files += files;
  sums.directories += directories;
  sums.bytes += bytes;
  if (holeBytes) sums.holeBytes = (sums.holeBytes ?? 0) + holeBytes;
}

const sumsOf = ({ sums, attr }: BackupEntry): BackupSums =>
  sums ?? { files: 1, directories: 0, bytes: attr!.size, holeBytes: holesOf(attr!) };

const holesOf = (attr: Attr): number => (isRegular(attr) ? Math.max(0, attr.size - attr.allocatedBytes) : 0);

/**
 * Turns a tree into pages. It does not enter a directory that is the same as in the last backup.
 * It omits purged files, files with a block that is known to be lost, and each entry below the top
 * that the client's key may not read.
 */
export class TreeSaver {
  readonly omitted = noPaths();
  /** The number of omitted names whose files were listed, and could not be read. */
  unreadable = 0;
  readonly #c: TreeSaverComponents;
  readonly #source: SourceTree;
  readonly #own: OwnContent | undefined;
  readonly #done: BackupSums = { files: 0, directories: 0, bytes: 0 };

  constructor(components: TreeSaverComponents) {
    this.#c = components;
    this.#own = components.trims || components.blocks.sealing ? new OwnContent(components) : undefined;
    const onPage = (entries: readonly SourceEntry[]): void => this.#own?.expect(entries);
    this.#source = sourceTree(components.tree, 'copy', { signal: components.signal, onPage });
  }

  /** Undefined: omitted. */
  async save(source: SourceEntry, path: Uint8Array, before?: Before): Promise<BackupEntry | undefined> {
    const { attr } = source;
    this.#c.signal?.throwIfAborted();
    const entry =
      attr &&
      (await this.#save(source, attr, path, before).catch((error: unknown) => {
        const mayLack = isDenial(error) ? source.name.length > 0 : isGap(error) && !isDirectory(attr);
        if (!mayLack) throw error;
        return undefined;
      }));
    if (entry === undefined && attr !== undefined) this.unreadable++;
    if (entry === undefined) addPath(this.omitted, path);
    return entry;
  }

  async #save(
    source: SourceEntry,
    attr: Attr,
    path: Uint8Array,
    before: Before | undefined,
  ): Promise<BackupEntry | undefined> {
    const { tree, signal, sender } = this.#c;
    const { name } = source;
    const pages = new PageWriter((page) => sender.page(page));
    const sums = isDirectory(attr) ? { files: 0, directories: 1, bytes: 0 } : undefined;
    if (before?.isUnchanged === true && isSameVersion(before.entry.attr, attr)) {
      return this.#counted({ ...before.entry, name });
    }
    if (sums !== undefined) {
      for await (const entry of this.#entries(source, path, before)) {
        if (entry === undefined) continue;
        add(sums, sumsOf(entry));
        await pages.addEntry(entry);
      }
    } else if (isRegular(attr) && !(await this.#saveContent(source, attr, pages))) return undefined;
    for (const xattr of await xattrsOf(tree, attr, signal)) await pages.addXattr(xattr);
    const entry = { name, attr, sums, ...(await pages.finish()) };
    return sums === undefined ? this.#counted(entry) : entry;
  }

  #counted(entry: BackupEntry): BackupEntry {
    add(this.#done, sumsOf(entry));
    this.#c.onProgress(this.#done);
    return entry;
  }

  async *#entries(
    directory: SourceEntry,
    path: Uint8Array,
    before: Before | undefined,
  ): AsyncGenerator<BackupEntry | undefined, void> {
    const { tree, base, repository, signal } = this.#c;
    if (before === undefined) {
      for await (const entry of this.#source.entries(directory)) {
        yield await this.save(entry, pathBelow(path, entry.name));
      }
      return;
    }
    const saved = new SavedFiles(repository, before.entry);
    // The source would read ahead in directories that are left out.
    for await (const page of pagesOf({ tree, ino: directory.ino }, signal)) {
      const known = await saved.among(page);
      const isKeptFile = (entry: TreeEntry): boolean => known.has(entry) && entry.type !== S_IFDIR;
      const directories = [...known.keys()].flatMap(({ ino, type }) => (type === S_IFDIR ? ino : []));
      const unchanged = directories.length === 0 ? undefined : await base?.unchanged(directories);
      const others = await withContent(
        tree,
        page.filter((entry) => !isKeptFile(entry)),
        signal,
      );
      this.#own?.expect(others);
      for (const entry of page) {
        const old = known.get(entry);
        const was = old && { entry: old, isUnchanged: unchanged?.has(entry.ino) === true };
        yield isKeptFile(entry)
          ? this.#counted(old!)
          : await this.save(others.shift()!, pathBelow(path, entry.name), was);
      }
    }
  }

  /** False if a block is lost. All blocks are tried, so that one walk finds all lost ones. */
  async #saveContent({ firstChunk }: SourceEntry, attr: Attr, pages: PageWriter): Promise<boolean> {
    const { tree, signal, sender, fetch, onProgress } = this.#c;
    let isWhole = true;
    for await (const chunk of chunksOf(tree, attr, signal, firstChunk)) {
      const extents = this.#own === undefined ? chunk.extents : await this.#own.save(chunk);
      isWhole &&= extents !== undefined;
      for (const extent of extents ?? []) {
        signal?.throwIfAborted();
        const id = idOf(extent.blockId);
        if (id !== '') await sender.block(id, () => fetch(id));
        isWhole &&= !sender.lost.has(id);
        await pages.addExtent(extent);
      }
      onProgress(this.#done);
    }
    return isWhole;
  }
}

import { asFsError } from '../../base/errno.ts';
import { pathBelow } from '../../base/path-bytes.ts';
import { TreeWalker } from '../tree/walker.ts';
import { failedAt } from './failed-at.ts';
import { type FileInfo, textOf } from './file-info.ts';

/** An entry of a directory. */
export interface NamedFile extends FileInfo {
  /** The name as text. Invalid UTF-8 becomes U+FFFD; `rawName` has the bytes. */
  readonly name: string;
  readonly rawName: Uint8Array;
}

export interface WalkedFile extends NamedFile {
  /** From the root of the tree, as bytes. Every method of Files takes it as it is. */
  readonly path: Uint8Array;
  /** The same as text. Invalid UTF-8 becomes U+FFFD. */
  readonly pathText: string;
}

/** The entries of a directory, in parts. */
export type Listing = AsyncGenerator<readonly NamedFile[], void>;
export type Lister = (ino: number, path: Uint8Array) => Listing;

export interface PastListOptions {
  /**
   * In the past: gets the path of each file whose version was purged or not kept. The listing goes
   * on without it. By default such a file gives ENODATA.
   */
  readonly onGap?: ((path: Uint8Array) => void) | undefined;
}

export interface DeniedOptions {
  /**
   * Gets the path of each directory below the top that the caller may not list. The walk goes on
   * without its entries. By default such a directory gives EACCES.
   */
  readonly onDenied?: ((path: Uint8Array) => void) | undefined;
}

export interface WalkOptions extends PastListOptions, DeniedOptions {
  /**
   * On each level, so many directories are listed in advance. It makes the walk over a large tree
   * faster. Their entries may be as old as the time between two steps of the caller. Default: 0.
   */
  readonly directoriesAhead?: number;
  /** 1: only the entries of the directory itself. Default: no limit. */
  readonly depthMax?: number;
}

/**
 * All entries below the directory `path`, whose entries `listing` has. `list` lists a directory by
 * its inode number.
 */
export async function* walkTree(
  path: Uint8Array,
  listing: Listing,
  list: Lister,
  { directoriesAhead = 0, depthMax = Number.POSITIVE_INFINITY, onDenied }: WalkOptions,
): AsyncGenerator<WalkedFile, void> {
  const top = { ino: 0, path };
  async function* pagesOf(directory: typeof top): AsyncGenerator<WalkedFile[], void> {
    try {
      for await (const part of directory === top ? listing : list(directory.ino, directory.path)) {
        yield part.map((file) => {
          const path = pathBelow(directory.path, file.rawName);
          return { path, pathText: textOf(path), ...file };
        });
      }
    } catch (thrown) {
      const { code } = asFsError(thrown);
      if (directory === top) throw thrown;
      if (code === 'EACCES') (onDenied ?? ((path) => failedAt(path)(thrown)))(directory.path);
      // A directory that another client has removed has no entries.
      else if (!['ENOENT', 'ENOTDIR', 'ESTALE'].includes(code)) throw thrown;
    }
  }
  const enters = ({ type }: WalkedFile): boolean => type === 'directory' && levels.length < depthMax;
  const walker = new TreeWalker({ list: pagesOf, enters, siblingsAheadMax: directoriesAhead });
  const levels: AsyncGenerator<WalkedFile, void>[] = [walker.entries(top)];
  while (levels.length > 0) {
    const { done, value: file } = await levels.at(-1)!.next();
    if (done === true) levels.pop();
    else {
      yield file;
      if (enters(file)) levels.push(walker.entries(file));
    }
  }
}

import { asFsError } from '../../base/errno.ts';
import { pathBelow } from '../../base/path-bytes.ts';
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
type Part = IteratorResult<readonly NamedFile[], void>;

/** One directory of the way from the root to the current entry. */
class Level {
  readonly #path: Uint8Array;
  readonly #listing: Listing;
  readonly #list: Lister;
  /** Levels below the entries that come next. Their first part is on its way. */
  readonly #ahead = new Map<number, Level>();
  #next: Promise<Part>;
  #part: readonly NamedFile[] = [];
  #at = 0;

  constructor(path: Uint8Array, listing: Listing, list: Lister) {
    this.#path = path;
    this.#listing = listing;
    this.#list = list;
    this.#next = listing.next();
    // The failure is thrown when this level is entered.
    this.#next.catch(() => undefined);
  }

  /** Undefined at the end. */
  async next(directoriesAhead: number): Promise<WalkedFile | undefined> {
    while (this.#at === this.#part.length) {
      const { done, value } = await this.#next;
      if (done === true) return undefined;
      this.#part = value;
      this.#at = 0;
      this.#next = this.#listing.next();
      this.#next.catch(() => undefined);
    }
    for (let i = this.#at; i < this.#part.length && this.#ahead.size < directoriesAhead; i++) {
      const file = this.#part[i]!;
      if (file.type === 'directory' && !this.#ahead.has(file.ino)) {
        this.#ahead.set(file.ino, this.#below(file));
      }
    }
    const file = this.#part[this.#at++]!;
    const path = this.#pathOf(file);
    return { path, pathText: textOf(path), ...file };
  }

  enter(directory: NamedFile): Level {
    const level = this.#ahead.get(directory.ino) ?? this.#below(directory);
    this.#ahead.delete(directory.ino);
    return level;
  }

  #below(directory: NamedFile): Level {
    const path = this.#pathOf(directory);
    return new Level(path, existing(this.#list(directory.ino, path)), this.#list);
  }

  #pathOf(file: NamedFile): Uint8Array {
    return pathBelow(this.#path, file.rawName);
  }
}

/** The same entries. There are none if another client has removed the directory. */
async function* existing(listing: Listing): Listing {
  try {
    yield* listing;
  } catch (thrown) {
    const { code } = asFsError(thrown);
    if (code !== 'ENOENT' && code !== 'ENOTDIR' && code !== 'ESTALE') throw thrown;
  }
}

export interface PastListOptions {
  /**
   * In the past: gets the path of each file whose version was purged or not kept. The listing goes
   * on without it. By default such a file gives ENODATA.
   */
  readonly onGap?: ((path: Uint8Array) => void) | undefined;
}

export interface WalkOptions extends PastListOptions {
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
  { directoriesAhead = 0, depthMax = Number.POSITIVE_INFINITY }: WalkOptions,
): AsyncGenerator<WalkedFile, void> {
  const levels = [new Level(path, listing, list)];
  for (let top = levels.at(-1); top !== undefined; top = levels.at(-1)) {
    const enters = levels.length < depthMax;
    const file = await top.next(enters ? directoriesAhead : 0);
    if (file === undefined) {
      levels.pop();
      continue;
    }
    yield file;
    if (enters && file.type === 'directory') levels.push(top.enter(file));
  }
}

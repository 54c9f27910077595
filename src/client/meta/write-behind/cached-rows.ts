import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { withBit } from '../../../core/namespace/bitmap.ts';
import {
  chunkIndexOfKey,
  nameOfKey,
  numberOfKey,
  type RowId,
  rowId,
  TABLE,
} from '../../../core/namespace/keys.ts';
import { rowsVersionOf } from '../../../core/namespace/level.ts';
import { type RowCodec, RowNotLoaded, type Rows } from '../../../core/namespace/types.ts';
import type { Attr, Chunk, Dentry } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  BitmapRow,
  LockRow,
  SessionGrantsRow,
  XattrNamesRow,
  XattrRow,
} from '../../../gen/ringfs/v1/rows.ts';
import type { Xattrs } from '../cache/xattr-cache.ts';

/**
 * The cached part of the tree. Undefined: not known. Null: there is no such row. Nothing is known
 * about tables that are left out.
 */
export interface KnownTree {
  /** Also undefined if another session may change the inode. */
  attr(ino: number): Attr | undefined;
  entry?(parent: number, name: Uint8Array): Dentry | null | undefined;
  chunk?(ino: number, index: number): Chunk | null | undefined;
  /** Indexes of all chunks of a file. Undefined if not all are known. */
  chunks?(ino: number): readonly number[] | undefined;
  xattrs?(ino: number): Xattrs | undefined;
  locks?(ino: number): LockRow | undefined;
  /** Inode numbers that the session has reserved. */
  readonly grants?: SessionGrantsRow;
  /** The cluster has at least this level. */
  level?(): number;
}

interface Write {
  readonly id: RowId;
  readonly row: object | undefined;
}

const CHUNKS_PER_PAGE = 1024;

/**
 * Runs the state machine on the cached rows of a client, for one change. Reads come from the cache.
 * Writes are kept apart, and only later reads see them. If a row is not cached, a read throws
 * RowNotLoaded, and the cluster has to decide.
 *
 * Only the cluster keeps the counters of the tree, the references to blocks, and the list of files
 * that a session has locked.
 */
export class CachedRows implements Rows {
  readonly countsReferences = false;
  readonly #tree: KnownTree;
  /** In the order of the writes. A change has so few that a search is faster than a Map. */
  readonly #writes: Write[] = [];
  readonly #savepoints: number[] = [];

  constructor(tree: KnownTree) {
    this.#tree = tree;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    throw new RowNotLoaded([key]);
  }

  put(key: Uint8Array): void {
    throw new RowNotLoaded([key]);
  }

  read<T extends object>(key: Uint8Array, _codec: RowCodec<T>): T | undefined {
    const written = this.#writes.length === 0 ? undefined : this.#lastWrite(rowId(key));
    if (written !== undefined) return written.row as T | undefined;
    const row = this.#known(key);
    if (row === undefined) throw new RowNotLoaded([key]);
    return (row ?? undefined) as T | undefined;
  }

  write<T extends object>(key: Uint8Array, _codec: RowCodec<T>, value: T): void {
    this.#writes.push({ id: rowId(key), row: value });
  }

  del(key: Uint8Array): void {
    this.#writes.push({ id: rowId(key), row: undefined });
  }

  require(): void {
    // `read` throws for each row that is not cached.
  }

  knownAbsent(key: Uint8Array): void {
    if (this.#lastWrite(rowId(key)) === undefined) this.del(key);
  }

  begin(): void {
    this.#savepoints.push(this.#writes.length);
  }

  commit(): void {
    this.#savepoints.pop();
  }

  rollback(): void {
    this.#writes.length = this.#savepoints.pop() ?? 0;
  }

  #lastWrite(id: RowId): Write | undefined {
    const writes = this.#writes;
    for (let at = writes.length - 1; at >= 0; at--) if (writes[at]!.id === id) return writes[at];
    return undefined;
  }

  /** As in KnownTree. */
  #known(key: Uint8Array): object | null | undefined {
    const tree = this.#tree;
    switch (key[0]) {
      case TABLE.inode:
        return tree.attr(numberOfKey(key));
      case TABLE.dentry:
        return tree.entry?.(numberOfKey(key), nameOfKey(key));
      case TABLE.chunk:
        return tree.chunk?.(numberOfKey(key), chunkIndexOfKey(key));
      case TABLE.chunkPage:
      case TABLE.chunkPages:
        return this.#pages(key);
      case TABLE.xattrNames:
      case TABLE.xattr:
        return this.#xattrRow(key);
      case TABLE.sessionGrants:
        return tree.grants;
      case TABLE.cluster:
        return tree.level && { formatVersion: rowsVersionOf(tree.level()) };
      case TABLE.lock:
        return tree.locks?.(numberOfKey(key));
      // No other session has a delegation here: `attr` returns only inodes that are delegated to
      // this one. The other rows are kept by the cluster.
      case TABLE.delegation:
      case TABLE.counters:
      case TABLE.session:
      case TABLE.lockedInodes:
        return null;
      default:
        return undefined;
    }
  }

  #xattrRow(key: Uint8Array): XattrNamesRow | XattrRow | null | undefined {
    const xattrs = this.#tree.xattrs?.(numberOfKey(key));
    if (key[0] === TABLE.xattrNames) return xattrs && { names: xattrs.names, version: 0 };
    const value = xattrs?.value(nameOfKey(key));
    return value && { value, version: 0 };
  }

  /** Builds the bitmaps of core/namespace/chunk-index.ts from the indexes of the chunks. */
  #pages(key: Uint8Array): BitmapRow | null | undefined {
    const chunks = this.#tree.chunks?.(numberOfKey(key));
    if (chunks === undefined) return undefined;
    const first = key[0] === TABLE.chunkPage ? chunkIndexOfKey(key) * CHUNKS_PER_PAGE : undefined;
    const set = new Set<number>();
    for (const chunk of chunks) {
      const page = Math.floor(chunk / CHUNKS_PER_PAGE);
      if (first === undefined && page > 0) set.add(page);
      if (first !== undefined && chunk > 0 && chunk >= first && chunk < first + CHUNKS_PER_PAGE) {
        set.add(chunk - first);
      }
    }
    if (set.size === 0) return null;
    let bits = EMPTY_BYTES;
    for (const bit of set) bits = withBit(bits, bit);
    return { bits, version: 0 };
  }
}

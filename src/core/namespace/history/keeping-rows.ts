import { assert } from '../../../base/assert.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { inodeKey, numberOfKey, TABLE } from '../keys.ts';
import { ATTR, GUARD, HOLD, type Stamped } from '../rows.ts';
import { withStamp } from '../stamp.ts';
import type { BlockHolds, RowCodec, Rows, StoredRows } from '../types.ts';
import { changesRights, isAccessList } from './guard.ts';
import { copyKey, guardKey, hasPast, holdKey } from './keys.ts';
import { bornOf, codecOf, isStamped } from './lifetime.ts';
import { addToHistory, historyOf } from './totals.ts';

/** The rows for a command that changes the tree. Without a moment they are `rows` themselves. */
export function keepingPast(rows: StoredRows, index: number): Rows {
  const { lastMoment } = historyOf(rows);
  return lastMoment === 0 ? rows : new KeepingRows(rows, index, lastMoment);
}

/**
 * Copies each row at its first change after a moment. The operations know nothing of it, so a new
 * one cannot forget the past. docs/internals/past.md has the proof.
 *
 * 1. An inode with a name is copied if it was written before the last moment, which becomes `kept`.
 * 2. An entry, chunk or extended attribute is copied if it was written before `kept` of its inode.
 * 3. A file that gives up a reference to a block holds the block, if that is older than `kept`.
 */
class KeepingRows implements Rows, BlockHolds {
  readonly past: BlockHolds = this;
  readonly #rows: StoredRows;
  readonly #index: number;
  readonly #lastMoment: number;

  constructor(rows: StoredRows, index: number, lastMoment: number) {
    assert(lastMoment < index, 'a moment is the index of an earlier command');
    this.#rows = rows;
    this.#index = index;
    this.#lastMoment = lastMoment;
  }

  write<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void {
    if (key[0] === TABLE.inode) this.#writeInode(key, value as Stamped<Attr>);
    else if (!hasPast(key)) this.#rows.write(key, codec, value);
    else {
      this.#keepDependent(key);
      this.#rows.write(key, codec, isStamped(key) ? { ...value, born: this.#index } : value);
    }
  }

  del(key: Uint8Array): void {
    if (key[0] === TABLE.inode) assert(this.read(key, ATTR)?.nlink === 0, 'only orphans are deleted');
    else if (hasPast(key)) this.#keepDependent(key);
    this.#rows.del(key);
  }

  put(key: Uint8Array, value: Uint8Array): void {
    assert(!hasPast(key), 'a row with a past is written as a message');
    this.#rows.put(key, value);
  }

  hold(ino: number, id: Uint8Array, born: number): boolean {
    if (born >= (this.#keepInode(ino)?.kept ?? 0)) return false;
    return this.#note(holdKey(ino, id), HOLD, { born, died: this.#index });
  }

  #writeInode(key: Uint8Array, attr: Stamped<Attr>): void {
    const before = this.#rows.read(key, ATTR);
    const kept =
      before !== undefined && this.#copyInode(key, before) ? this.#lastMoment : (before?.kept ?? 0);
    if (before !== undefined && kept > 0 && changesRights(before, attr)) this.#guard(attr);
    this.#rows.write(key, ATTR, this.#stamped(attr, kept));
  }

  /** Returns the live row after rule 1. */
  #keepInode(ino: number): Stamped<Attr> | undefined {
    const key = inodeKey(ino);
    const attr = this.#rows.read(key, ATTR);
    if (attr === undefined || !this.#copyInode(key, attr)) return attr;
    const next = this.#stamped(attr, this.#lastMoment);
    this.#rows.write(key, ATTR, next);
    return next;
  }

  /** Rule 1. Returns whether it made a copy. The caller must then stamp the live row. */
  #copyInode(key: Uint8Array, attr: Stamped<Attr>): boolean {
    if (attr.nlink === 0 || (attr.born ?? 0) > this.#lastMoment) return false;
    this.#copy(key, ATTR, attr);
    return true;
  }

  #stamped(attr: Stamped<Attr>, kept: number): Stamped<Attr> {
    if (attr.born === this.#index && attr.kept === kept) return attr;
    const { noted, notedAttributes } = attr;
    return withStamp(attr, { born: this.#index, kept, noted, notedAttributes });
  }

  /** Rule 2. */
  #keepDependent(key: Uint8Array): void {
    const inode = this.#keepInode(numberOfKey(key));
    const kept = inode?.kept ?? 0;
    if (inode === undefined || kept === 0) return;
    if (inode.nlink > 0 && isAccessList(key)) this.#guard(inode);
    const codec = codecOf(key);
    const row = this.#rows.read(key, codec);
    if (row !== undefined && bornOf(key, row) < kept) this.#copy(key, codec, row);
  }

  #copy<T extends object>(liveKey: Uint8Array, codec: RowCodec<T>, row: T): void {
    // Only this command writes keys with its index, so the store has no such row.
    this.#rows.insert(copyKey(liveKey, this.#index), codec, row);
    addToHistory(this.#rows, { pastRows: 1 });
  }

  #guard(attr: Attr): void {
    this.#note(guardKey(attr.ino), GUARD, { died: this.#index, uid: attr.uid, directory: isDirectory(attr) });
  }

  /** Writes a row of the past. Returns whether it is new. */
  #note<T extends object>(key: Uint8Array, codec: RowCodec<T>, row: T): boolean {
    const isNew = this.#rows.read(key, codec) === undefined;
    this.#rows.write(key, codec, row);
    if (isNew) addToHistory(this.#rows, { pastRows: 1 });
    return isNew;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  read<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    return this.#rows.read(key, codec);
  }

  require(keys: readonly Uint8Array[]): void {
    this.#rows.require(keys);
  }

  knownAbsent(key: Uint8Array): void {
    this.#rows.knownAbsent(key);
  }

  begin(): void {
    this.#rows.begin();
  }

  commit(): void {
    this.#rows.commit();
  }

  rollback(): void {
    this.#rows.rollback();
  }
}

import { assert } from '../../base/assert.ts';
import { compareBytes, plainBytes } from '../../base/bytes.ts';
import { type RowId, rowId } from './keys.ts';
import { RowCache } from './row-cache.ts';
import {
  bytesOf,
  costOf,
  hashOf,
  hashOfRow,
  newEntry,
  type RowEntry,
  type RowValue,
  writeOf,
} from './row-entry.ts';
import { addHash, hashChange, NO_ROWS_HASH, type RowHashChange } from './row-hash.ts';
import type { RowCodec, RowWrite, StoredRows } from './types.ts';
import { RowNotLoaded } from './types.ts';

/** Gives a row to a running command. It throws if it cannot, and the row stays not loaded. */
export interface BlockingStore {
  getSync(key: Uint8Array): Uint8Array | undefined;
}

/** The value of an entry before a write. */
interface Undo extends RowValue {
  readonly entry: RowEntry;
  readonly wasDirty: boolean;
  /** Set if the write has made the entry. */
  readonly madeId: RowId | undefined;
}

/**
 * The loaded rows, with the writes of the current batch on top. This is also the cache of hot rows,
 * because only the state machine writes them. For each batch the driver does:
 *
 *     load(missing(prefetchKeys(command)));
 *     applyCommand(view, ...);  // on RowNotLoaded load its keys and apply again
 *     store.write(view.takeWrites());
 *
 * A row that is not loaded comes from `store` at once, so a command is seldom applied again.
 *
 * Batch n must be in the store before rows are loaded for batch n + 2. Rows written by the last
 * taken batch are never evicted. Older ones may be evicted, and are then read from the store again.
 *
 * Inserted rows are mostly never read, and the cache would need a new string for each. So they stay
 * outside the cache while that has no row of their table. Any other use of the table moves them in.
 * Invariant: if the cache may hold a table, it has all dirty and last taken rows of that table.
 */
export class RowView implements StoredRows {
  readonly #store: BlockingStore | undefined;
  readonly #cache: RowCache;
  /** Rows with writes not yet taken, in the order of their first writes. */
  readonly #dirty: RowEntry[] = [];
  /**
   * The same rows by the first byte of their keys, so that a scan passes only those of its tables.
   */
  readonly #dirtyByTable: RowEntry[][] = Array.from({ length: 256 }, () => []);
  /** The writes of the last taken batch whose rows are outside the cache. */
  #takenOutside: RowWrite[] = [];
  readonly #undo: Undo[] = [];
  readonly #savepoints: number[] = [];

  constructor(options: { readonly cacheBytesMax: number; readonly store?: BlockingStore | undefined }) {
    this.#store = options.store;
    this.#cache = new RowCache(options.cacheBytesMax);
  }

  /**
   * Adds a row from the store. Undefined: the store has no such row. A row that is already known
   * keeps its value.
   */
  load(key: Uint8Array, value: Uint8Array | undefined): void {
    const id = this.#idOf(key);
    if (this.#cache.find(id) === undefined) this.#add(id, key, value);
  }

  /** The subset of `keys` that must be loaded, without duplicates. */
  missing(keys: readonly Uint8Array[]): Uint8Array[] {
    const out: Uint8Array[] = [];
    const seen = new Set<RowId>();
    for (const key of keys) {
      const id = this.#idOf(key);
      if (this.#cache.find(id) !== undefined || seen.has(id)) continue;
      seen.add(id);
      out.push(key);
    }
    return out;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return bytesOf(this.#entry(key));
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#change(key, value, undefined, undefined);
  }

  del(key: Uint8Array): void {
    this.#change(key, undefined, undefined, undefined);
  }

  read<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    const entry = this.#entry(key);
    if (entry.decoded === undefined && entry.bytes !== undefined) {
      entry.decoded = codec.decode(entry.bytes);
      entry.codec = codec as RowCodec<object>;
      if (entry.dirtyKey === undefined) entry.bytes = undefined;
    }
    return entry.decoded as T | undefined;
  }

  write<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void {
    // Encoded only in `takeWrites`. So a row that many commands of a batch write is encoded once.
    this.#change(key, undefined, value, codec as RowCodec<object>);
  }

  insert<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void {
    if (this.#cache.mayHold(key[0]!)) {
      this.knownAbsent(key);
      assert(this.get(key) === undefined, 'a row is inserted once');
      this.write(key, codec, value);
      return;
    }
    const entry = newEntry(undefined, NO_ROWS_HASH, 0);
    this.#makeDirty(key, entry, undefined);
    entry.decoded = value;
    entry.codec = codec as RowCodec<object>;
  }

  require(keys: readonly Uint8Array[]): void {
    for (const key of keys) {
      if (this.#findOrRead(key) === undefined) throw new RowNotLoaded(this.missing(keys));
    }
  }

  knownAbsent(key: Uint8Array): void {
    this.load(key, undefined);
  }

  begin(): void {
    this.#savepoints.push(this.#undo.length);
  }

  commit(): void {
    assert(this.#savepoints.pop() !== undefined, 'commit without begin');
    if (this.#savepoints.length === 0) this.#undo.length = 0;
  }

  rollback(): void {
    const savepoint = this.#savepoints.pop();
    assert(savepoint !== undefined, 'rollback without begin');
    while (this.#undo.length > savepoint) this.#restore(this.#undo.pop()!);
  }

  /** See RowSource. It does not count as a use of the row. */
  decoded<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    const entry = this.#cache.peek(rowId(key));
    return entry?.codec === codec ? (entry.decoded as T | undefined) : undefined;
  }

  /** The write of `key` that is not taken yet, if there is one. */
  unwritten(key: Uint8Array): RowWrite | undefined {
    const entry = this.#dirty.length === 0 ? undefined : this.#cache.peek(this.#idOf(key));
    return entry?.dirtyKey === undefined ? undefined : writeOf(entry);
  }

  /** The writes that are not taken yet, with keys from `gte` and below `lt`. */
  unwrittenIn(gte: Uint8Array, lt: Uint8Array): RowWrite[] {
    const writes: RowWrite[] = [];
    if (this.#dirty.length === 0) return writes;
    for (const entries of this.#dirtyByTable.slice(gte[0] ?? 0, (lt[0] ?? 0) + 1)) {
      for (const entry of entries) {
        const key = entry.dirtyKey!;
        if (compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0) writes.push(writeOf(entry));
      }
    }
    return writes;
  }

  /** The messages among the writes to a table that are not taken yet. It encodes nothing. */
  *unwrittenMessages<T extends object>(table: number, codec: RowCodec<T>): Generator<T> {
    for (const entry of this.#dirtyByTable[table]!) if (entry.codec === codec) yield entry.decoded as T;
  }

  /**
   * Keys that were written but never read. `hashChange` needs their old values, which `loadStored`
   * sets.
   */
  unread(): Uint8Array[] {
    const keys: Uint8Array[] = [];
    for (const entry of this.#dirty) if (entry.stored === undefined) keys.push(entry.dirtyKey!);
    return keys;
  }

  /** Sets the stored value of a key that `unread` returned. */
  loadStored(key: Uint8Array, value: Uint8Array | undefined): void {
    const entry = this.#cache.peek(this.#idOf(key));
    assert(entry !== undefined && entry.stored === undefined, 'only of rows that were not read');
    entry.stored = hashOfRow(key, value);
  }

  /**
   * The change of the state hash by all writes that are not taken yet. Call it after `loadStored`
   * for all `unread` keys.
   */
  hashChange(): number {
    let sum = NO_ROWS_HASH;
    for (const entry of this.#dirty) {
      assert(entry.stored !== undefined, 'it is known what the row was');
      sum = addHash(sum, hashChange(entry.stored, hashOf(entry)));
    }
    return sum;
  }

  /** The parts of `hashChange`, by key. */
  hashChanges(): RowHashChange[] {
    return this.#dirty.map((entry) => [entry.dirtyKey!, hashChange(entry.stored!, hashOf(entry))]);
  }

  /**
   * Returns the writes since the last call, one per key. The caller must store them. Also evicts
   * rows.
   */
  takeWrites(): RowWrite[] {
    assert(this.#savepoints.length === 0, 'writes are taken between commands');
    const writes: RowWrite[] = [];
    this.#takenOutside = [];
    for (const entry of this.#dirty) {
      const value = bytesOf(entry);
      const key = entry.dirtyKey!;
      this.#dirtyByTable[key[0]!]!.pop();
      if (value !== undefined) writes.push({ type: 'put', key, value });
      // A row that has come and gone since the last write needs no tombstone.
      else if (entry.stored !== NO_ROWS_HASH) writes.push({ type: 'del', key });
      if (!this.#cache.mayHold(key[0]!)) {
        this.#takenOutside.push(writes.at(-1)!);
        continue;
      }
      entry.stored = hashOf(entry);
      entry.dirtyKey = undefined;
      if (entry.decoded !== undefined) entry.bytes = undefined;
      // The size is known only after the row is encoded.
      this.#cache.setCost(entry, costOf(key, value));
    }
    this.#dirty.length = 0;
    this.#cache.evict();
    return writes;
  }

  /** Drops all rows, because a snapshot has replaced the store. */
  clear(): void {
    assert(this.#savepoints.length === 0 && this.#dirty.length === 0, 'nothing is lost by clear');
    this.#cache.clear();
    this.#takenOutside = [];
  }

  /** Number of rows with writes that are not taken yet. */
  get dirtyCount(): number {
    return this.#dirty.length;
  }

  /** Number of cached rows, absent ones included. */
  get size(): number {
    return this.#cache.size;
  }

  /** The identifier under which the cache has the row, if the view knows it. */
  #idOf(key: Uint8Array): RowId {
    const table = key[0]!;
    const wasHeld = this.#cache.mayHold(table);
    this.#cache.use(table);
    if (!wasHeld) this.#moveIntoCache(table);
    return rowId(key);
  }

  #moveIntoCache(table: number): void {
    for (const entry of this.#dirtyByTable[table]!) {
      const id = rowId(entry.dirtyKey!);
      assert(this.#cache.peek(id) === undefined, 'a row is inserted once');
      this.#cache.add(id, entry);
    }
    for (const write of this.#takenOutside) {
      if (write.key[0] === table && write.type === 'put') this.load(write.key, write.value);
    }
  }

  #entry(key: Uint8Array): RowEntry {
    const entry = this.#findOrRead(key);
    if (entry === undefined) throw new RowNotLoaded([key]);
    return entry;
  }

  #findOrRead(key: Uint8Array): RowEntry | undefined {
    const id = this.#idOf(key);
    const known = this.#cache.find(id);
    if (known !== undefined || this.#store === undefined) return known;
    try {
      return this.#add(id, key, this.#store.getSync(key));
    } catch {
      // A command would take the error of a disk for its own refusal. The driver's read reports it.
      return undefined;
    }
  }

  #add(id: RowId, key: Uint8Array, value: Uint8Array | undefined): RowEntry {
    return this.#cache.add(
      id,
      newEntry(value && plainBytes(value), hashOfRow(key, value), costOf(key, value)),
    );
  }

  #change(
    key: Uint8Array,
    bytes: RowValue['bytes'],
    decoded: RowValue['decoded'],
    codec: RowValue['codec'],
  ): void {
    const id = this.#idOf(key);
    const known = this.#cache.find(id);
    const entry = known ?? this.#cache.add(id, newEntry(undefined, undefined, 0));
    this.#makeDirty(key, entry, known === undefined ? id : undefined);
    entry.bytes = bytes;
    entry.decoded = decoded;
    entry.codec = codec;
    entry.hash = undefined;
  }

  /** Must precede a change of the entry's value. */
  #makeDirty(key: Uint8Array, entry: RowEntry, madeId: RowId | undefined): void {
    const wasDirty = entry.dirtyKey !== undefined;
    if (this.#savepoints.length > 0) {
      this.#undo.push({
        entry,
        wasDirty,
        madeId,
        bytes: entry.bytes,
        decoded: entry.decoded,
        codec: entry.codec,
      });
    }
    if (!wasDirty) {
      entry.dirtyKey = key;
      this.#dirty.push(entry);
      this.#dirtyByTable[key[0]!]!.push(entry);
    }
  }

  #restore({ entry, wasDirty, madeId, bytes, decoded, codec }: Undo): void {
    entry.bytes = bytes;
    entry.decoded = decoded;
    entry.codec = codec;
    entry.hash = undefined;
    if (wasDirty) return;
    assert(this.#dirty.pop() === entry, 'writes are undone in reverse order');
    this.#dirtyByTable[entry.dirtyKey![0]!]!.pop();
    entry.dirtyKey = undefined;
    if (madeId !== undefined) this.#cache.delete(madeId);
  }
}

import { assert } from '../../base/assert.ts';
import { compareBytes, plainBytes } from '../../base/bytes.ts';
import { type RowId, rowId } from './keys.ts';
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
import type { RowCodec, Rows, RowWrite } from './types.ts';
import { RowNotLoaded } from './types.ts';

/** Gives a row to a running command. It throws if it cannot, and the row stays not loaded. */
export interface BlockingStore {
  getSync(key: Uint8Array): Uint8Array | undefined;
}

/**
 * Rows of one generation. The garbage collector visits each cached row again and again. With more
 * short rows, that costs more than to read them from the store.
 */
export const GENERATION_ROWS_MAX = 4096;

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
 * Eviction is by generations. A row is evicted if it is not used while other rows of half the size
 * limit are used, or GENERATION_ROWS_MAX other rows.
 */
export class RowView implements Rows {
  readonly #bytesMax: number;
  readonly #store: BlockingStore | undefined;
  #young = new Map<RowId, RowEntry>();
  #old = new Map<RowId, RowEntry>();
  #youngBytes = 0;
  /** Rows with writes not yet taken, in the order of their first writes. All of them are young. */
  readonly #dirty: RowEntry[] = [];
  /**
   * The same rows by the first byte of their keys, so that a scan passes only those of its tables.
   */
  readonly #dirtyByTable: RowEntry[][] = Array.from({ length: 256 }, () => []);
  /** The last row that was found. A command mostly reads a row, and then writes it. */
  #lastId: RowId | undefined;
  #last: RowEntry | undefined;
  readonly #undo: Undo[] = [];
  readonly #savepoints: number[] = [];

  constructor(options: { readonly cacheBytesMax: number; readonly store?: BlockingStore | undefined }) {
    this.#store = options.store;
    this.#bytesMax = options.cacheBytesMax;
  }

  /**
   * Adds a row from the store. Undefined: the store has no such row. A row that is already known
   * keeps its value.
   */
  load(key: Uint8Array, value: Uint8Array | undefined): void {
    const id = rowId(key);
    if (this.#find(id) === undefined) this.#add(id, key, value);
  }

  /** The subset of `keys` that must be loaded, without duplicates. */
  missing(keys: readonly Uint8Array[]): Uint8Array[] {
    const out: Uint8Array[] = [];
    const seen = new Set<RowId>();
    for (const key of keys) {
      const id = rowId(key);
      if (this.#find(id) !== undefined || seen.has(id)) continue;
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
    const id = rowId(key);
    const entry = this.#young.get(id) ?? this.#old.get(id);
    return entry?.codec === codec ? (entry.decoded as T | undefined) : undefined;
  }

  /** The write of `key` that is not taken yet, if there is one. */
  unwritten(key: Uint8Array): RowWrite | undefined {
    const entry = this.#dirty.length === 0 ? undefined : this.#young.get(rowId(key));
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
    const entry = this.#young.get(rowId(key));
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
    for (const entry of this.#dirty) {
      const value = bytesOf(entry);
      const key = entry.dirtyKey!;
      this.#dirtyByTable[key[0]!]!.pop();
      if (value !== undefined) writes.push({ type: 'put', key, value });
      // A row that has come and gone since the last write needs no tombstone.
      else if (entry.stored !== NO_ROWS_HASH) writes.push({ type: 'del', key });
      entry.stored = hashOf(entry);
      entry.dirtyKey = undefined;
      if (entry.decoded !== undefined) entry.bytes = undefined;
      // The size is known only after the row is encoded.
      this.#youngBytes -= entry.cost;
      entry.cost = costOf(key, value);
      this.#youngBytes += entry.cost;
    }
    this.#dirty.length = 0;
    if (this.#youngBytes > this.#bytesMax / 2 || this.#young.size > GENERATION_ROWS_MAX) this.#rotate();
    return writes;
  }

  /** Drops all rows, because a snapshot has replaced the store. */
  clear(): void {
    assert(this.#savepoints.length === 0 && this.#dirty.length === 0, 'nothing is lost by clear');
    this.#young.clear();
    this.#old.clear();
    this.#lastId = undefined;
    this.#youngBytes = 0;
  }

  /** Number of rows with writes that are not taken yet. */
  get dirtyCount(): number {
    return this.#dirty.length;
  }

  /** Number of known rows, absent ones included. */
  get size(): number {
    return this.#young.size + this.#old.size;
  }

  #rotate(): void {
    this.#old = this.#young;
    this.#young = new Map();
    this.#lastId = undefined;
    this.#youngBytes = 0;
  }

  #entry(key: Uint8Array): RowEntry {
    const entry = this.#findOrRead(key);
    if (entry === undefined) throw new RowNotLoaded([key]);
    return entry;
  }

  #findOrRead(key: Uint8Array): RowEntry | undefined {
    const id = rowId(key);
    const known = this.#find(id);
    if (known !== undefined || this.#store === undefined) return known;
    try {
      return this.#add(id, key, this.#store.getSync(key));
    } catch {
      // A command would take the error of a disk for its own refusal. The driver's read reports it.
      return undefined;
    }
  }

  #find(id: RowId): RowEntry | undefined {
    if (id === this.#lastId) return this.#last;
    const young = this.#young.get(id);
    if (young !== undefined) return this.#remember(id, young);
    const old = this.#old.get(id);
    if (old === undefined) return undefined;
    this.#old.delete(id);
    return this.#setYoung(id, old);
  }

  #add(id: RowId, key: Uint8Array, value: Uint8Array | undefined): RowEntry {
    return this.#setYoung(
      id,
      newEntry(value && plainBytes(value), hashOfRow(key, value), costOf(key, value)),
    );
  }

  #setYoung(id: RowId, entry: RowEntry): RowEntry {
    this.#youngBytes += entry.cost;
    this.#young.set(id, entry);
    return this.#remember(id, entry);
  }

  #remember(id: RowId, entry: RowEntry): RowEntry {
    this.#lastId = id;
    this.#last = entry;
    return entry;
  }

  #change(
    key: Uint8Array,
    bytes: RowValue['bytes'],
    decoded: RowValue['decoded'],
    codec: RowValue['codec'],
  ): void {
    const id = rowId(key);
    const known = this.#find(id);
    const entry = known ?? this.#setYoung(id, newEntry(undefined, undefined, 0));
    const wasDirty = entry.dirtyKey !== undefined;
    if (this.#savepoints.length > 0) {
      const madeId = known === undefined ? id : undefined;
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
    entry.bytes = bytes;
    entry.decoded = decoded;
    entry.codec = codec;
    entry.hash = undefined;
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
    if (madeId === undefined) return;
    this.#young.delete(madeId);
    this.#lastId = undefined;
  }
}

import { assert } from '../../base/assert.ts';
import { plainBytes } from '../../base/bytes.ts';
import { type RowId, rowId } from './keys.ts';
import { addHash, hashChange, NO_ROWS_HASH, rowHash } from './row-hash.ts';
import type { RowCodec, Rows, RowWrite } from './types.ts';
import { RowNotLoaded } from './types.ts';

/**
 * Memory per cached row besides its key and value, in bytes. A rough measurement with 64-bit V8.
 */
const ENTRY_OVERHEAD_BYTES = 400;

/**
 * A row that is loaded or written. Its value never changes, only its form: bytes, or a message once
 * the codec is known. Both forms are kept at most for the duration of a batch, because each object
 * costs the garbage collector time.
 */
interface Entry {
  readonly present: boolean;
  bytes: Uint8Array | undefined;
  decoded: object | undefined;
  codec: RowCodec<object> | undefined;
  /** The key of a dirty row, whose write is not taken yet. Undefined for all others. */
  dirtyKey: Uint8Array | undefined;
  /**
   * Hash of the row in the store. For a dirty row this is the hash before the write. Undefined: not
   * read yet.
   */
  stored: number | undefined;
  /** Hash of the value in this entry. Computed on first use. */
  hash: number | undefined;
  /** Estimate of its memory in bytes. */
  cost: number;
}

/** Gives a row to a running command. It throws if it cannot, and the row stays not loaded. */
export interface BlockingStore {
  getSync(key: Uint8Array): Uint8Array | undefined;
}

interface Undo {
  readonly id: RowId;
  readonly previous: Entry | undefined;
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
 * limit are used.
 */
export class RowView implements Rows {
  readonly #bytesMax: number;
  readonly #store: BlockingStore | undefined;
  #young = new Map<RowId, Entry>();
  #old = new Map<RowId, Entry>();
  #youngBytes = 0;
  /** Keys with writes not yet taken. */
  readonly #dirty = new Map<RowId, Entry>();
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
    if (this.#find(id) !== undefined) return;
    this.#setYoung(id, {
      present: value !== undefined,
      bytes: value === undefined ? undefined : plainBytes(value),
      decoded: undefined,
      codec: undefined,
      dirtyKey: undefined,
      stored: value === undefined ? NO_ROWS_HASH : rowHash(key, value),
      hash: undefined,
      cost: costOf(key, value),
    });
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
    const entry = this.#entry(key);
    return entry.present ? bytesOf(entry) : undefined;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#change(key, {
      present: true,
      bytes: value,
      decoded: undefined,
      codec: undefined,
      dirtyKey: key,
      stored: undefined,
      hash: undefined,
      cost: 0,
    });
  }

  del(key: Uint8Array): void {
    this.#change(key, {
      present: false,
      bytes: undefined,
      decoded: undefined,
      codec: undefined,
      dirtyKey: key,
      stored: undefined,
      hash: undefined,
      cost: 0,
    });
  }

  read<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    const entry = this.#entry(key);
    if (!entry.present) return undefined;
    if (entry.decoded === undefined) {
      entry.decoded = codec.decode(bytesOf(entry));
      entry.codec = codec as RowCodec<object>;
      if (entry.dirtyKey === undefined) entry.bytes = undefined;
    }
    return entry.decoded as T;
  }

  write<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void {
    // Encoded only in `takeWrites`. So a row that many commands of a batch write is encoded once.
    this.#change(key, {
      present: true,
      bytes: undefined,
      decoded: value,
      codec: codec as RowCodec<object>,
      dirtyKey: key,
      stored: undefined,
      hash: undefined,
      cost: 0,
    });
  }

  require(keys: readonly Uint8Array[]): void {
    if (keys.some((key) => this.#findOrRead(key) === undefined)) throw new RowNotLoaded(this.missing(keys));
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

  /** The write of `key` that is not taken yet, if there is one. */
  unwritten(key: Uint8Array): RowWrite | undefined {
    const entry = this.#dirty.size === 0 ? undefined : this.#dirty.get(rowId(key));
    return entry && writeOf(entry);
  }

  unwrittenWhere(isWanted: (key: Uint8Array) => boolean): RowWrite[] {
    const writes: RowWrite[] = [];
    for (const entry of this.#dirty.values()) if (isWanted(entry.dirtyKey!)) writes.push(writeOf(entry));
    return writes;
  }

  /**
   * Keys that were written but never read. `hashChange` needs their old values, which `loadStored`
   * sets.
   */
  unread(): Uint8Array[] {
    const keys: Uint8Array[] = [];
    for (const entry of this.#dirty.values()) if (entry.stored === undefined) keys.push(entry.dirtyKey!);
    return keys;
  }

  /** Sets the stored value of a key that `unread` returned. */
  loadStored(key: Uint8Array, value: Uint8Array | undefined): void {
    const entry = this.#dirty.get(rowId(key));
    assert(entry !== undefined && entry.stored === undefined, 'only of rows that were not read');
    entry.stored = value === undefined ? NO_ROWS_HASH : rowHash(key, value);
  }

  /**
   * The change of the state hash by all writes that are not taken yet. Call it after `loadStored`
   * for all `unread` keys.
   */
  hashChange(): number {
    let sum = NO_ROWS_HASH;
    for (const entry of this.#dirty.values()) {
      assert(entry.stored !== undefined, 'it is known what the row was');
      sum = addHash(sum, hashChange(entry.stored, hashOf(entry.dirtyKey!, entry)));
    }
    return sum;
  }

  /**
   * Returns the writes since the last call, one per key. The caller must store them. Also evicts
   * rows.
   */
  takeWrites(): RowWrite[] {
    assert(this.#savepoints.length === 0, 'writes are taken between commands');
    const writes: RowWrite[] = [];
    for (const entry of this.#dirty.values()) {
      const value = entry.present ? bytesOf(entry) : undefined;
      const key = entry.dirtyKey!;
      if (value !== undefined) writes.push({ type: 'put', key, value });
      // A row that has come and gone since the last write needs no tombstone.
      else if (entry.stored !== NO_ROWS_HASH) writes.push({ type: 'del', key });
      entry.stored = hashOf(key, entry);
      entry.dirtyKey = undefined;
      if (entry.decoded !== undefined) entry.bytes = undefined;
      // The size is known only after the row is encoded.
      this.#youngBytes -= entry.cost;
      entry.cost = costOf(key, value);
      this.#youngBytes += entry.cost;
    }
    this.#dirty.clear();
    if (this.#youngBytes > this.#bytesMax / 2) this.#rotate();
    return writes;
  }

  /** Drops all rows, because a snapshot has replaced the store. */
  clear(): void {
    assert(this.#savepoints.length === 0 && this.#dirty.size === 0, 'nothing is lost by clear');
    this.#young.clear();
    this.#old.clear();
    this.#youngBytes = 0;
  }

  /** Number of known rows, absent ones included. */
  get size(): number {
    return this.#young.size + this.#old.size;
  }

  #rotate(): void {
    this.#old = this.#young;
    this.#young = new Map();
    this.#youngBytes = 0;
  }

  #entry(key: Uint8Array): Entry {
    const entry = this.#findOrRead(key);
    if (entry === undefined) throw new RowNotLoaded([key]);
    return entry;
  }

  #findOrRead(key: Uint8Array): Entry | undefined {
    const id = rowId(key);
    const known = this.#find(id);
    if (known !== undefined || this.#store === undefined) return known;
    try {
      this.load(key, this.#store.getSync(key));
    } catch {
      // A command would take the error of a disk for its own refusal. The driver's read reports it.
      return undefined;
    }
    return this.#find(id);
  }

  #find(id: RowId): Entry | undefined {
    const young = this.#young.get(id);
    if (young !== undefined) return young;
    const old = this.#old.get(id);
    if (old === undefined) return undefined;
    this.#old.delete(id);
    this.#setYoung(id, old);
    return old;
  }

  #setYoung(id: RowId, entry: Entry): void {
    this.#youngBytes += entry.cost - (this.#young.get(id)?.cost ?? 0);
    this.#young.set(id, entry);
  }

  #change(key: Uint8Array, entry: Entry): void {
    const id = rowId(key);
    const previous = this.#find(id);
    entry.stored = previous?.stored;
    if (this.#savepoints.length > 0) this.#undo.push({ id, previous });
    this.#youngBytes -= previous?.cost ?? 0;
    this.#young.set(id, entry);
    this.#dirty.set(id, entry);
  }

  #restore(undo: Undo): void {
    const { id, previous } = undo;
    if (previous === undefined) {
      this.#youngBytes -= this.#young.get(id)?.cost ?? 0;
      this.#young.delete(id);
    } else {
      this.#setYoung(id, previous);
    }
    if (previous?.dirtyKey !== undefined) this.#dirty.set(id, previous);
    else this.#dirty.delete(id);
  }
}

function bytesOf(entry: Entry): Uint8Array {
  entry.bytes ??= entry.codec!.encode(entry.decoded!);
  return entry.bytes;
}

function writeOf(entry: Entry): RowWrite {
  const key = entry.dirtyKey!;
  return entry.present ? { type: 'put', key, value: bytesOf(entry) } : { type: 'del', key };
}

function hashOf(key: Uint8Array, entry: Entry): number {
  entry.hash ??= entry.present ? rowHash(key, bytesOf(entry)) : NO_ROWS_HASH;
  return entry.hash;
}

function costOf(key: Uint8Array, value: Uint8Array | undefined): number {
  return key.length + (value?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
}

import { assert } from '../../base/assert.ts';
import { Bits, PAGE_WORDS, type Scratch, Words } from './scratch.ts';

/** The first bits of a hash choose a shard. One shard of a large table still fits the cache. */
const SHARD_BITS = 8;
const HASHES_PER_SHARD = 2 ** (32 - SHARD_BITS);
/** A slot has the hash of a key, and its row plus 1. */
const SLOT_WORDS = 2;
const SLOTS_PER_PAGE = PAGE_WORDS / SLOT_WORDS;
const LOAD_MAX = 3 / 4;
/** Rows that become hints after one search, and the number of all hints. */
const NEIGHBOURS = 128;
const HINTS = 2 ** 17;

/** Its bytes, or these as hexadecimal digits. */
export type Key = Uint8Array | string;

/** Open addressing. The slots are in the order of their hashes, so growth is one pass. */
interface Shard {
  slots: Words;
  capacity: number;
  count: number;
  /** Slots of appended rows, in their order. */
  readonly waiting: Words;
  waitingCount: number;
}

const homeOf = (hash: number, capacity: number): number =>
  Math.floor(((hash % HASHES_PER_SHARD) * capacity) / HASHES_PER_SHARD);

/**
 * Numbered rows in a scratch, each with a key of a fixed length and some numbers. Several rows may
 * have one key. No row is ever removed.
 *
 * Keys are hashes, so a search reads a random page. But a tree names its blocks in about the order
 * in which they were stored. So each search leaves **hints** in memory for the neighbours of its
 * row, as in Zhu et al., "Avoiding the Disk Bottleneck in the Data Domain File System" (FAST 2008).
 */
export class KeyTable {
  size = 0;
  readonly #scratch: Scratch;
  readonly #rowWords: number;
  readonly #rows: Words;
  readonly #shards: (Shard | undefined)[] = new Array(2 ** SHARD_BITS).fill(undefined);
  /** Rows whose hash another row has too. Each other row is the only one with its key. */
  readonly #shared: Bits;
  /** The key of the running call, in two views. */
  readonly #key: Uint32Array;
  readonly #keyBytes: Buffer;
  /** Slots by the last bits of their hashes. A new one replaces an old one. */
  #hints: Uint32Array | undefined;
  #waitingCount = 0;

  constructor(scratch: Scratch, keyBytes: number, fields: number) {
    this.#scratch = scratch;
    this.#key = new Uint32Array(keyBytes / Uint32Array.BYTES_PER_ELEMENT);
    this.#keyBytes = Buffer.from(this.#key.buffer);
    this.#rowWords = this.#key.length + fields;
    this.#rows = new Words(scratch);
    this.#shared = new Bits(scratch);
  }

  get(row: number, field: number): number {
    return this.#rows.get(row * this.#rowWords + this.#key.length + field);
  }

  set(row: number, field: number, value: number): void {
    this.#rows.set(row * this.#rowWords + this.#key.length + field, value);
  }

  /** Returns a new row, whose fields are 0. */
  add(key: Key): number {
    const hash = this.#take(key);
    const shard = this.#shardOf(hash);
    if (shard.count + 1 > LOAD_MAX * shard.capacity) this.#resize(shard, 2 * shard.count + 1);
    const row = this.#newRow();
    this.#insert(shard, hash, row);
    return row;
  }

  /** `add` for many rows, without random writes. No search may come before `settle`. */
  append(key: Key): number {
    const hash = this.#take(key);
    const shard = this.#shardOf(hash);
    const row = this.#newRow();
    shard.waiting.set(SLOT_WORDS * shard.waitingCount, hash);
    shard.waiting.set(SLOT_WORDS * shard.waitingCount + 1, row);
    shard.waitingCount++;
    this.#waitingCount++;
    return row;
  }

  async settle(): Promise<void> {
    for (const shard of this.#shards) {
      if (shard === undefined || shard.waitingCount === 0) continue;
      const { waiting, waitingCount } = shard;
      this.#resize(shard, shard.count + waitingCount);
      for (let at = 0; at < waitingCount; at++) {
        this.#insert(shard, waiting.get(SLOT_WORDS * at), waiting.get(SLOT_WORDS * at + 1));
        const pause = this.#scratch.step();
        if (pause !== undefined) await pause;
      }
      shard.waitingCount = 0;
    }
    this.#waitingCount = 0;
  }

  /** In ascending order. */
  rowsOf(key: Key): number[] {
    const hash = this.#take(key);
    const at = SLOT_WORDS * (hash % HINTS);
    const hint = this.#hints?.[at] === hash ? this.#hints[at + 1]! - 1 : -1;
    if (hint >= 0 && !this.#shared.has(hint) && this.#hasKey(hint)) return [hint];
    const rows = this.#search(hash);
    if (rows.length === 1 && this.#scratch.hasSpilled) {
      const first = rows[0]! - (rows[0]! % NEIGHBOURS);
      for (let row = first; row < Math.min(first + NEIGHBOURS, this.size); row++) this.#hint(row);
    }
    return rows;
  }

  /** All rows with the key of this one, in ascending order. */
  twinsOf(row: number): number[] {
    return this.#shared.has(row) ? this.#search(this.#takeOf(row)) : [row];
  }

  /** As hexadecimal digits. A search for that key often follows, so the row becomes a hint. */
  keyOf(row: number): string {
    if (this.#scratch.hasSpilled) this.#hint(row);
    else this.#takeOf(row);
    return this.#keyBytes.toString('hex');
  }

  #hint(row: number): void {
    this.#hints ??= new Uint32Array(SLOT_WORDS * HINTS);
    const hash = this.#takeOf(row);
    this.#hints[SLOT_WORDS * (hash % HINTS)] = hash;
    this.#hints[SLOT_WORDS * (hash % HINTS) + 1] = row + 1;
  }

  /**
   * Makes it the key of the running call, and returns its hash. Another length is cut or filled.
   */
  #take(key: Key): number {
    const bytes = this.#keyBytes;
    this.#key.fill(0);
    if (typeof key === 'string') bytes.write(key, 'hex');
    else bytes.set(key.length > bytes.length ? key.subarray(0, bytes.length) : key);
    return this.#hash();
  }

  #takeOf(row: number): number {
    const [key, start] = [this.#key, row * this.#rowWords];
    for (let at = 0; at < key.length; at++) key[at] = this.#rows.get(start + at);
    return this.#hash();
  }

  #hash(): number {
    let hash = 0;
    for (const word of this.#key) {
      hash = Math.imul(hash ^ word, 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    hash = Math.imul(hash, 0x85ebca6b);
    return (hash ^ (hash >>> 16)) >>> 0;
  }

  #hasKey(row: number): boolean {
    const [key, start] = [this.#key, row * this.#rowWords];
    for (let at = 0; at < key.length; at++) if (this.#rows.get(start + at) !== key[at]) return false;
    return true;
  }

  #newRow(): number {
    assert(this.size < 2 ** 32 - 1, 'the number of a row fits into a word');
    const [key, start] = [this.#key, this.size * this.#rowWords];
    for (let at = 0; at < key.length; at++) this.#rows.set(start + at, key[at]!);
    return this.size++;
  }

  #search(hash: number): number[] {
    assert(this.#waitingCount === 0, 'all rows are settled');
    const shard = this.#shards[Math.floor(hash / HASHES_PER_SHARD)];
    if (shard === undefined) return [];
    const { slots, capacity } = shard;
    const rows: number[] = [];
    for (let at = homeOf(hash, capacity); ; at = (at + 1) % capacity) {
      const row = slots.get(SLOT_WORDS * at + 1) - 1;
      if (row < 0) return rows.length > 1 ? rows.sort((a, b) => a - b) : rows;
      if (slots.get(SLOT_WORDS * at) === hash && this.#hasKey(row)) rows.push(row);
    }
  }

  #shardOf(hash: number): Shard {
    const at = Math.floor(hash / HASHES_PER_SHARD);
    this.#shards[at] ??= {
      slots: new Words(this.#scratch),
      capacity: 0,
      count: 0,
      waiting: new Words(this.#scratch),
      waitingCount: 0,
    };
    return this.#shards[at];
  }

  #insert(shard: Shard, hash: number, row: number): void {
    const { slots, capacity } = shard;
    let at = homeOf(hash, capacity);
    for (; slots.get(SLOT_WORDS * at + 1) !== 0; at = (at + 1) % capacity) {
      if (slots.get(SLOT_WORDS * at) !== hash) continue;
      this.#shared.add(slots.get(SLOT_WORDS * at + 1) - 1);
      this.#shared.add(row);
    }
    slots.set(SLOT_WORDS * at, hash);
    slots.set(SLOT_WORDS * at + 1, row + 1);
    shard.count++;
  }

  /** Leaves room for a tenth more than `count` rows, so that a night's new blocks move nothing. */
  #resize(shard: Shard, count: number): void {
    const { slots, capacity } = shard;
    shard.slots = new Words(this.#scratch);
    shard.capacity = SLOTS_PER_PAGE * Math.ceil((1.1 * count) / LOAD_MAX / SLOTS_PER_PAGE);
    shard.count = 0;
    for (let at = 0; at < capacity; at++) {
      const row = slots.get(SLOT_WORDS * at + 1) - 1;
      if (row >= 0) this.#insert(shard, slots.get(SLOT_WORDS * at), row);
    }
  }
}

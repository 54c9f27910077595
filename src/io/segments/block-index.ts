import { concatBytes, fromHex, toHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { RangeDigests } from '../../content/range-digests.ts';
import { type BlockEntry, BlockStoreError } from '../../ports/block-store.ts';
import type { KvStore, KvWrite } from '../../ports/kv-store.ts';
import { sealRow, unsealRow } from '../rocksdb/row-seal.ts';
import { type ContentSize, type RecordPosition, STORE_ID_BYTES } from './format.ts';

export interface IndexEntry extends RecordPosition, ContentSize {
  /** Upload index. */
  readonly uploadedAt: number;
  /** Segment of the touch record with this upload index. 0 if the put record has it. */
  readonly touchSegment: number;
}

export interface BlockCounters {
  readonly blocks: number;
  readonly storedBytes: number;
}

/** All records before `position` are in the index on disk. `counters` include exactly these. */
export interface Checkpoint {
  readonly storeId: Uint8Array;
  readonly position: RecordPosition;
  readonly counters: BlockCounters;
}

/** The index has exactly the records before `position`, and its rebuild goes on there. */
export interface RebuildPosition extends Checkpoint {
  /** The number of segment files. With another number, the rebuild begins anew. */
  readonly segments: number;
}

export interface IndexChange {
  readonly id: BlockId;
  /** Undefined deletes the entry. */
  readonly entry: IndexEntry | undefined;
}

const ENTRY_PREFIX = Uint8Array.of(0x62); // "b"
const ENTRY_END = Uint8Array.of(0x63);
const CHECKPOINT_KEY = new TextEncoder().encode('checkpoint');
const SUMMARY_KEY = new TextEncoder().encode('summary');
const JOB_PREFIX = Uint8Array.of(0x6a); // "j"
const JOB_END = Uint8Array.of(0x6b);
const ENTRY_BYTES = 28;
const CHECKPOINT_BYTES = STORE_ID_BYTES + 32;
/** It takes the place of the checkpoint. RingFS 0.4.0 takes a row of this length for none. */
const REBUILD_POSITION_BYTES = CHECKPOINT_BYTES + 4;
/** In a checkpoint. RingFS 0.4.0 writes 0 there at its start, and does not know the summary. */
const SUMMARY_FLAG_AT = STORE_ID_BYTES + 4;

/**
 * The place of each block. It can always be built again from the segments.
 *
 * The summary has the digests and the usage of the segments, so that a start need not read all
 * entries. An orderly stop writes it. The first batch that changes an entry deletes it, so a crash
 * cannot leave a stale one.
 */
export class BlockIndex {
  readonly digests: RangeDigests = new RangeDigests(this);
  readonly #kv: KvStore;
  readonly #onDamaged: (reason: string) => Promise<void>;
  /** The disk has a summary of the present entries. */
  #hasSummary = false;
  /** A failed batch may be on the disk or not, so the usage in memory may be wrong. */
  #hasFailed = false;

  constructor(components: {
    readonly kv: KvStore;
    /** Called when a row differs from what was written. The read fails after this has resolved. */
    readonly onDamaged?: ((reason: string) => Promise<void>) | undefined;
  }) {
    this.#kv = components.kv;
    this.#onDamaged = components.onDamaged ?? (() => Promise.resolve());
  }

  /** All reads throw BlockStoreError `io` if a row is damaged. */
  async get(id: BlockId): Promise<IndexEntry | undefined> {
    const key = entryKey(id);
    const value = await this.#kv.get(key);
    return value === undefined ? undefined : (entryOf(key, value) ?? (await this.#damaged(key)));
  }

  async getMany(ids: readonly BlockId[]): Promise<(IndexEntry | undefined)[]> {
    const keys = ids.map(entryKey);
    const values = await this.#kv.getMany(keys);
    const entries: (IndexEntry | undefined)[] = [];
    for (const [i, value] of values.entries()) {
      entries.push(value && (entryOf(keys[i]!, value) ?? (await this.#damaged(keys[i]!))));
    }
    return entries;
  }

  async #damaged(key: Uint8Array): Promise<never> {
    const reason = `the entry of block ${toHex(key.subarray(1))} in the index is damaged`;
    await this.#onDamaged(reason);
    throw new BlockStoreError('io', reason);
  }

  /**
   * Not synced. After a crash of the machine, a start finds lost changes in the segments. A rebuild
   * stores or deletes its position in the same batch.
   */
  async apply(changes: readonly IndexChange[], rebuilt?: RebuildPosition | 'none'): Promise<void> {
    const batch = changes.map(({ id, entry }): KvWrite => {
      if (entry === undefined) return { type: 'del', key: entryKey(id) };
      return putOf(entryKey(id), encodeEntry(entry));
    });
    if (this.#hasSummary) batch.push({ type: 'del', key: SUMMARY_KEY });
    if (rebuilt === 'none') batch.push({ type: 'del', key: CHECKPOINT_KEY });
    else if (rebuilt !== undefined) batch.push(putOf(CHECKPOINT_KEY, encodeRebuildPosition(rebuilt)));
    try {
      await this.#kv.write(batch, { sync: false });
      this.#hasSummary = false;
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    } finally {
      for (const { id } of changes) this.digests.changed(id);
    }
  }

  async list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]> {
    const out: BlockEntry[] = [];
    if (limit <= 0) return out;
    const zero = Uint8Array.of(0);
    const gte = after === undefined ? ENTRY_PREFIX : concatBytes([entryKey(after), zero]);
    const lt = until === undefined ? ENTRY_END : concatBytes([entryKey(until), zero]);
    for await (const [key, value] of this.#kv.scan({ gte, lt, limit })) {
      const { length, uploadedAt } = entryOf(key, value) ?? (await this.#damaged(key));
      out.push({ id: toHex(key.subarray(1)) as BlockId, length, uploadedAt });
    }
    return out;
  }

  /** All entries, as of the first call of `next`. */
  async *entries(): AsyncGenerator<IndexEntry & { readonly id: BlockId }, void, void> {
    for await (const [key, value] of this.#kv.scan({ gte: ENTRY_PREFIX, lt: ENTRY_END })) {
      const entry = entryOf(key, value) ?? (await this.#damaged(key));
      yield { ...entry, id: toHex(key.subarray(1)) as BlockId };
    }
  }

  /** Must precede the first change and the first checkpoint, which then keep the summary right. */
  async findSummary(): Promise<void> {
    this.#hasSummary = (await this.#row(CHECKPOINT_KEY))?.[SUMMARY_FLAG_AT] === 1;
  }

  /** Restores the digests and returns the usage. Undefined if there is no valid summary. */
  async restoreSummary(): Promise<readonly number[] | undefined> {
    const value = this.#hasSummary ? await this.#row(SUMMARY_KEY) : undefined;
    if (value === undefined) return undefined;
    const numbers = decodeNumbers(value);
    const usageEnd = 1 + numbers[0]!;
    this.digests.restore(numbers.slice(usageEnd));
    return numbers.slice(1, usageEnd);
  }

  async checkpoint(): Promise<Checkpoint | undefined> {
    const value = await this.#row(CHECKPOINT_KEY);
    return value?.length === CHECKPOINT_BYTES ? decodeCheckpoint(value) : undefined;
  }

  async rebuildPosition(): Promise<RebuildPosition | undefined> {
    const value = await this.#row(CHECKPOINT_KEY);
    if (value?.length !== REBUILD_POSITION_BYTES) return undefined;
    const segments = new DataView(value.buffer, value.byteOffset).getUint32(CHECKPOINT_BYTES, true);
    return { ...decodeCheckpoint(value), segments };
  }

  /**
   * Synced, together with all earlier changes. With `usage`, it writes the summary too. No change
   * may then be under way, or follow.
   */
  async setCheckpoint(checkpoint: Checkpoint, usage?: readonly number[]): Promise<void> {
    const batch: KvWrite[] = [];
    if (usage !== undefined && !this.#hasFailed) {
      batch.push(putOf(SUMMARY_KEY, encodeNumbers([usage.length].concat(usage, this.digests.save()))));
    }
    const value = encodeCheckpoint(checkpoint, CHECKPOINT_BYTES);
    value[SUMMARY_FLAG_AT] = Number(this.#hasSummary || batch.length > 0);
    await this.#kv.write([...batch, putOf(CHECKPOINT_KEY, value)], { sync: true });
  }

  /** The stored position of a job. A damaged row counts as none. */
  position(job: string): Promise<Uint8Array | undefined> {
    return this.#row(jobKey(job));
  }

  /** Undefined if the row is missing or damaged. */
  async #row(key: Uint8Array): Promise<Uint8Array | undefined> {
    const row = await this.#kv.get(key);
    return row && unsealRow(key, row);
  }

  /** Not synced. After a crash of the machine, the job repeats a little. */
  async setPosition(job: string, position: Uint8Array): Promise<void> {
    await this.#kv.write([putOf(jobKey(job), position)], { sync: false });
  }

  /** Deletes everything, first the checkpoint: it must never stand in an incomplete index. */
  async clear(): Promise<void> {
    await this.#kv.write([{ type: 'del', key: CHECKPOINT_KEY }], { sync: true });
    this.#hasSummary = false;
    await this.#kv.clear({ gte: ENTRY_PREFIX, lt: ENTRY_END });
    await this.#kv.clear({ gte: JOB_PREFIX, lt: JOB_END });
  }
}

function putOf(key: Uint8Array, content: Uint8Array): KvWrite {
  return { type: 'put', key, value: sealRow(key, content) };
}

function encodeCheckpoint({ storeId, position, counters }: Checkpoint, length: number): Uint8Array {
  const value = new Uint8Array(length);
  value.set(storeId);
  const view = new DataView(value.buffer, STORE_ID_BYTES);
  view.setUint32(0, position.segment, true);
  view.setBigUint64(8, BigInt(position.offset), true);
  view.setBigUint64(16, BigInt(counters.blocks), true);
  view.setBigUint64(24, BigInt(counters.storedBytes), true);
  return value;
}

function encodeRebuildPosition(rebuilt: RebuildPosition): Uint8Array {
  const value = encodeCheckpoint(rebuilt, REBUILD_POSITION_BYTES);
  new DataView(value.buffer).setUint32(CHECKPOINT_BYTES, rebuilt.segments, true);
  return value;
}

function decodeCheckpoint(value: Uint8Array): Checkpoint {
  const view = new DataView(value.buffer, value.byteOffset + STORE_ID_BYTES);
  return {
    storeId: value.slice(0, STORE_ID_BYTES),
    position: { segment: view.getUint32(0, true), offset: Number(view.getBigUint64(8, true)) },
    counters: {
      blocks: Number(view.getBigUint64(16, true)),
      storedBytes: Number(view.getBigUint64(24, true)),
    },
  };
}

function encodeNumbers(numbers: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(8 * numbers.length));
  for (let at = 0; at < numbers.length; at++) view.setFloat64(8 * at, numbers[at]!, true);
  return new Uint8Array(view.buffer);
}

function decodeNumbers(bytes: Uint8Array): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return Array.from({ length: bytes.length / 8 }, (_, at) => view.getFloat64(8 * at, true));
}

function jobKey(job: string): Uint8Array {
  return concatBytes([JOB_PREFIX, new TextEncoder().encode(job)]);
}

function entryKey(id: BlockId): Uint8Array {
  return concatBytes([ENTRY_PREFIX, fromHex(id)]);
}

function encodeEntry(entry: IndexEntry): Uint8Array {
  const out = new Uint8Array(ENTRY_BYTES);
  const view = new DataView(out.buffer);
  view.setUint32(0, entry.segment, true);
  view.setUint32(4, entry.length, true);
  view.setUint32(8, entry.offset, true);
  view.setUint32(12, entry.compressedLength, true);
  view.setBigUint64(16, BigInt(entry.uploadedAt), true);
  view.setUint32(24, entry.touchSegment, true);
  return out;
}

/** Undefined if the row is damaged. */
function entryOf(key: Uint8Array, row: Uint8Array): IndexEntry | undefined {
  const value = unsealRow(key, row);
  if (value?.length !== ENTRY_BYTES) return undefined;
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  return {
    segment: view.getUint32(0, true),
    length: view.getUint32(4, true),
    offset: view.getUint32(8, true),
    compressedLength: view.getUint32(12, true),
    uploadedAt: Number(view.getBigUint64(16, true)),
    touchSegment: view.getUint32(24, true),
  };
}

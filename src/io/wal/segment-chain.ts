import { randomBytes } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { compareBytes } from '../../base/bytes.ts';
import { isInRange, type KvWrite } from '../../ports/kv-store.ts';
import type { LogFile, LogFiles } from './files.ts';
import { encodeRecord, type Item, SALT_BYTES } from './format.ts';
import { endOf, hasEnd, type StoredSegment } from './read-log.ts';
import { SpareFiles } from './spare-files.ts';

interface Segment {
  readonly file: number;
  readonly sequence: number;
  readonly salt: Uint8Array;
  /** Where the next record goes. */
  end: number;
  /** The lowest and the highest key that was put, without the carried rows. */
  keys: { low: Uint8Array; high: Uint8Array } | undefined;
  handle: LogFile | undefined;
}

/** Rows in one record of `renew`. */
const RENEWED_ROWS_MAX = 256;

/** A row with a key of one byte is copied into the head of each segment. */
const isCarried = (key: Uint8Array): boolean => key.length === 1;

/**
 * Writes the segments of a log. One call runs at a time. A call that has failed may be followed by
 * any other: each step is repeated in the same place until it has succeeded.
 */
export class SegmentChain {
  readonly #files: LogFiles;
  readonly #segmentBytes: number;
  readonly #spares: SpareFiles;
  /** Oldest first. */
  readonly #segments: Segment[] = [];
  readonly #carried = new Map<number, KvWrite>();
  /** The segment whose head may be on disk, and that does not take records yet. */
  #next: Segment | undefined;

  private constructor(files: LogFiles, segmentBytes: number, numbers: readonly number[]) {
    this.#files = files;
    this.#segmentBytes = segmentBytes;
    this.#spares = new SpareFiles(files, segmentBytes, Math.max(0, ...numbers) + 1);
  }

  /** Continues behind `stored`, which has no damage. Without segments, a new log begins. */
  static async resume(
    files: LogFiles,
    segmentBytes: number,
    stored: readonly StoredSegment[],
  ): Promise<SegmentChain> {
    const numbers = await files.list();
    const chain = new SegmentChain(files, segmentBytes, numbers);
    for (const segment of stored) {
      const { file, sequence, salt, records } = segment;
      const own = { file, sequence, salt, end: endOf(segment), keys: undefined, handle: undefined };
      chain.#segments.push(own);
      for (const { items } of records) chain.#note(own, items);
    }
    try {
      await chain.#settle(stored);
    } catch (error) {
      await chain.close();
      throw error;
    }
    // The names of these files may not be durable.
    for (const file of numbers) if (!stored.some((one) => one.file === file)) chain.#spares.remove(file);
    if (stored.length === 0) chain.#spares.prepare();
    return chain;
  }

  /**
   * The former process may have died within its last write. That record can be read, and yet be
   * lost at a power failure. So it is written again before another follows it.
   */
  async #settle(stored: readonly StoredSegment[]): Promise<void> {
    const newest = stored.length - 1;
    // While a segment has only its head, the last write may be the end of the one before it.
    const isRotating = newest > 0 && stored[newest]!.records.length === 1;
    for (const at of isRotating ? [newest, newest - 1] : [newest]) {
      const last = stored[at]?.records.at(-1);
      if (last !== undefined) await (await this.#open(this.#segments[at]!)).write(last.bytes, last.offset);
    }
    if (!isRotating) return;
    const before = this.#segments[newest - 1]!;
    if (!hasEnd(stored[newest - 1]!)) await this.#write(before, [{ type: 'end' }]);
    await release(before);
  }

  /** Resolves when `items` are durable. */
  append(items: readonly Item[], mayBlock = false): Promise<void> {
    const current = this.#segments.at(-1);
    if (current === undefined || current.end >= this.#segmentBytes || this.#next !== undefined) {
      return this.#rotateAndAppend(items);
    }
    if (current.end >= this.#segmentBytes / 2) this.#spares.prepare();
    return this.#write(current, items, mayBlock);
  }

  /** Deletes a range of keys. The oldest segments leave the log if they have no other keys. */
  async clear(gte: Uint8Array, lt: Uint8Array): Promise<void> {
    const kept = this.#segments.findIndex(
      ({ keys }, at) =>
        at === this.#segments.length - 1 ||
        (keys !== undefined && !(isInRange(keys.low, { gte, lt }) && isInRange(keys.high, { gte, lt }))),
    );
    const items: Item[] = [{ type: 'clear', key: gte, value: lt }];
    if (kept > 0) items.push({ type: 'first', sequence: this.#segments[kept]!.sequence });
    await this.append(items);
    for (const { file, end } of this.#segments.splice(0, Math.max(0, kept))) this.#spares.recycle(file, end);
  }

  /**
   * Writes `rows`, which must be all rows of the log, into new files, and removes all others. A
   * crash in between leaves both, with the same rows.
   */
  async renew(rows: readonly KvWrite[]): Promise<void> {
    assert(this.#next === undefined, 'the last call has succeeded');
    await this.#spares.forget();
    await this.#rotateAndAppend([]);
    const first = this.#segments.at(-1)!;
    for (let at = 0; at < rows.length; at += RENEWED_ROWS_MAX) {
      await this.append(rows.slice(at, at + RENEWED_ROWS_MAX));
    }
    await this.append([{ type: 'first', sequence: first.sequence }]);
    this.#segments.splice(0, this.#segments.indexOf(first));
    await this.#spares.forget();
    for (const file of await this.#files.list()) {
      if (!this.#segments.some((segment) => segment.file === file)) await this.#files.remove(file);
    }
  }

  /**
   * Puts an empty record behind the last one. Damage of that one is then not taken for a torn
   * write. Never rejects.
   */
  async seal(): Promise<void> {
    const current = this.#segments.at(-1);
    if (current === undefined || this.#next !== undefined) return;
    await this.#write(current, []).catch(() => undefined);
  }

  /** Resolves when no file is being made or removed. Until then, a listed file may vanish. */
  idle(): Promise<void> {
    return this.#spares.idle();
  }

  async close(): Promise<void> {
    await this.idle();
    for (const segment of this.#segments) await release(segment);
    if (this.#next !== undefined) await release(this.#next);
  }

  /**
   * The head of the new segment comes first, and then the end of the old one. So a segment that
   * has an end proves that the next one existed, and its loss is noticed.
   */
  async #rotateAndAppend(items: readonly Item[]): Promise<void> {
    const old = this.#segments.at(-1);
    const sequence = (old?.sequence ?? 0) + 1;
    const salt = randomBytes(SALT_BYTES);
    this.#next ??= {
      file: await this.#spares.take(),
      sequence,
      salt,
      end: 0,
      keys: undefined,
      handle: undefined,
    };
    const next = this.#next;
    if (next.end === 0) {
      const first: Item = { type: 'first', sequence: this.#segments[0]?.sequence ?? sequence };
      await this.#write(next, [{ type: 'head', sequence }, first, ...this.#carried.values()]);
    }
    if (old !== undefined) await this.#write(old, [{ type: 'end' }]);
    this.#segments.push(next);
    this.#next = undefined;
    if (old !== undefined) await release(old);
    await this.#write(next, items);
  }

  async #write(segment: Segment, items: readonly Item[], mayBlock = false): Promise<void> {
    const record = encodeRecord(segment.salt, segment.end, items);
    await (segment.handle ?? (await this.#open(segment))).write(record, segment.end, mayBlock);
    segment.end += record.length;
    this.#note(segment, items);
  }

  async #open(segment: Segment): Promise<LogFile> {
    assert(segment.handle === undefined, 'a segment is opened once');
    segment.handle = await this.#files.open(segment.file);
    return segment.handle;
  }

  #note(segment: Segment, items: readonly Item[]): void {
    for (const item of items) {
      if (item.type === 'put') {
        if (isCarried(item.key)) this.#carried.set(item.key[0]!, copyOf(item.key, item.value));
        else widen(segment, item.key);
      } else if (item.type === 'del') {
        if (isCarried(item.key)) this.#carried.delete(item.key[0]!);
      } else if (item.type === 'clear') {
        for (const [id, { key }] of this.#carried) {
          if (isInRange(key, { gte: item.key, lt: item.value })) this.#carried.delete(id);
        }
      }
    }
  }
}

/** A view would keep the content of a whole file in memory. */
const copyOf = (key: Uint8Array, value: Uint8Array): KvWrite => ({
  type: 'put',
  key: new Uint8Array(key),
  value: new Uint8Array(value),
});

function widen(segment: Segment, key: Uint8Array): void {
  const { keys } = segment;
  if (keys === undefined) segment.keys = { low: new Uint8Array(key), high: new Uint8Array(key) };
  else if (compareBytes(key, keys.high) > 0) keys.high = new Uint8Array(key);
  else if (compareBytes(key, keys.low) < 0) keys.low = new Uint8Array(key);
}

async function release(segment: Segment): Promise<void> {
  const { handle } = segment;
  segment.handle = undefined;
  await handle?.close();
}

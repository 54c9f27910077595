import { assert } from '../../../base/assert.ts';
import { compareBytes, concatBytes } from '../../../base/bytes.ts';
import type { Row, RowSource } from '../types.ts';
import { areOfOneRow, copyKey, diedOfCopyKey, liveKeyOf, pastBound } from './keys.ts';
import { bornOfBytes } from './lifetime.ts';

type Range = Parameters<RowSource['scan']>[0];

interface WantedCopy {
  /** The place of the live key in the request. */
  readonly at: number;
  readonly key: Uint8Array;
  /** The least key of a copy that was made after the moment. */
  readonly gte: Uint8Array;
}

/** Live rows that a scan reads before it looks for their copies. */
const PAGE_ROWS = 256;
/** A new scan costs about as much as reading so many rows. */
const SKIPPED_ROWS_MAX = 16;

/**
 * The inodes, entries, chunks and extended attributes as they were at a moment. So read.ts reads
 * the past like the present. Only inodes that a snapshot of this moment has are certain to be
 * whole.
 *
 * The live row is always read before the copies. One command writes both, so a row that changes
 * between the two reads is found in one of them.
 */
export class View implements RowSource {
  readonly #source: RowSource;
  readonly #moment: number;

  constructor(source: RowSource, moment: number) {
    this.#source = source;
    this.#moment = moment;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.lasting(key)).value;
  }

  /** `get`, with the last moment so far that has the same answer. */
  async lasting(
    key: Uint8Array,
  ): Promise<{ readonly value: Uint8Array | undefined; readonly until: number }> {
    const live = await this.#source.get(key);
    const liveFrom = live === undefined ? Number.POSITIVE_INFINITY : bornOfBytes(key, live);
    if (liveFrom < this.#moment) return { value: live, until: Number.POSITIVE_INFINITY };
    for await (const [copy, value] of this.#source.scan({ ...this.#laterCopies(key), limit: 1 })) {
      const born = bornOfBytes(key, value);
      return born < this.#moment
        ? { value, until: Math.min(diedOfCopyKey(copy), liveFrom) }
        : { value: undefined, until: Math.min(born, liveFrom) };
    }
    return { value: undefined, until: liveFrom };
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const values = await this.#source.getMany(keys);
    const wanted: WantedCopy[] = [];
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at]!;
      const live = values[at];
      if (live !== undefined && this.#isOld(key, live)) continue;
      values[at] = undefined;
      wanted.push({ at, key, gte: copyKey(key, this.#moment) });
    }
    wanted.sort((a, b) => compareBytes(b.gte, a.gte));
    while (wanted.length > 0) await this.#takeCopies(wanted, values);
    return values;
  }

  /**
   * Finds the copies of the last elements of `wanted` with one scan, and removes these elements.
   * The files of a directory are mostly neighbours.
   */
  async #takeCopies(wanted: WantedCopy[], values: (Uint8Array | undefined)[]): Promise<void> {
    let skipped = 0;
    const range = { gte: wanted.at(-1)!.gte, lt: this.#laterCopies(wanted[0]!.key).lt };
    for await (const [copy, value] of this.#source.scan(range)) {
      skipped++;
      while (wanted.length > 0 && compareBytes(copy, wanted.at(-1)!.gte) >= 0) {
        const { at, key, gte } = wanted.pop()!;
        if (areOfOneRow(copy, gte) && this.#isOld(key, value)) values[at] = value;
        skipped = 0;
      }
      if (wanted.length === 0 || skipped > SKIPPED_ROWS_MAX) return;
    }
    wanted.length = 0;
  }

  /** The copies of a row that were made after the moment. Only the first one can cover it. */
  #laterCopies(key: Uint8Array): Pick<Range, 'gte' | 'lt'> {
    return { gte: copyKey(key, this.#moment), lt: copyKey(key, Number.MAX_SAFE_INTEGER) };
  }

  /** For the entries of one directory, or the chunks of one file. */
  async *scan({ gte, lt, limit = Number.POSITIVE_INFINITY, reverse }: Range): AsyncIterableIterator<Row> {
    assert(reverse !== true, 'the past is scanned forwards');
    let left = limit;
    for (let from = gte; left > 0 && from !== lt; ) {
      const live: Row[] = [];
      for await (const row of this.#source.scan({ gte: from, lt, limit: PAGE_ROWS })) live.push(row);
      const last = live[PAGE_ROWS - 1];
      const to = last === undefined ? lt : concatBytes([last[0], Uint8Array.of(0)]);
      const old = live.filter(([key, value]) => this.#isOld(key, value));
      for await (const row of merged(old, this.#copiesIn(from, to, lt))) {
        yield row;
        if (--left === 0) return;
      }
      from = to;
    }
  }

  #isOld(liveKey: Uint8Array, value: Uint8Array): boolean {
    return bornOfBytes(liveKey, value) < this.#moment;
  }

  /**
   * The copies that cover the moment, under their live keys in [from, to). `to` is at most `lt`.
   */
  async *#copiesIn(from: Uint8Array, to: Uint8Array, lt: Uint8Array): AsyncIterableIterator<Row> {
    for await (const [copy, value] of this.#source.scan({ gte: pastBound(from), lt: pastBound(lt) })) {
      const key = liveKeyOf(copy);
      if (compareBytes(key, to) >= 0) return;
      if (compareBytes(key, from) < 0 || diedOfCopyKey(copy) < this.#moment) continue;
      if (this.#isOld(key, value)) yield [key, value];
    }
  }
}

/** Both lists in the order of their keys. A key that both have comes once. */
async function* merged(live: readonly Row[], copies: AsyncIterable<Row>): AsyncIterableIterator<Row> {
  let at = 0;
  for await (const copy of copies) {
    for (; at < live.length; at++) {
      const order = compareBytes(live[at]![0], copy[0]);
      if (order > 0) break;
      if (order < 0) yield live[at]!;
    }
    yield copy;
  }
  yield* live.slice(at);
}

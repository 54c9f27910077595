import type { BlockIndex, IndexEntry } from './block-index.ts';
import { RECORD_HEADER_BYTES, RECORD_PUT, RECORD_TOUCH, recordSize, storedLength } from './format.ts';

/** A shorter segment lacks a part of this block. */
export const leastEndOf = (entry: IndexEntry): number =>
  entry.offset + RECORD_HEADER_BYTES + storedLength(entry);

/** Counts the live bytes of each segment: those that the index refers to. The others are dead. */
export class SegmentUsage {
  readonly #live = new Map<number, number>();
  /** End of the last record in each segment that has been live. Dead records do not lower it. */
  readonly #ends = new Map<number, number>();
  readonly #blocks = new Map<number, number>();
  liveBytes = 0;
  blocks = 0;
  /** Bytes of the content of all blocks. */
  storedBytes = 0;
  /** True once all entries of the start are counted. */
  complete = false;

  live(segment: number): number {
    return this.#live.get(segment) ?? 0;
  }

  /** Blocks whose content lies in the segment. */
  blocksIn(segment: number): number {
    return this.#blocks.get(segment) ?? 0;
  }

  /** Segments that the index refers to, with the least size of their files. */
  *referenced(): Iterable<{ readonly segment: number; readonly end: number }> {
    for (const [segment, live] of this.#live) {
      if (live > 0) yield { segment, end: this.#ends.get(segment) ?? 0 };
    }
  }

  /** Counts a change of the index. */
  replaced(before: IndexEntry | undefined, after: IndexEntry | undefined): void {
    if (before !== undefined) this.#count(before, -1);
    if (after !== undefined) this.#count(after, 1);
  }

  /**
   * Counts the entries of the index as of this call. `replaced` counts all later changes. Resolves
   * once the entries are fixed, with a promise for the end of the count.
   */
  async load(index: BlockIndex, pause: (counted: number) => Promise<void>): Promise<{ done: Promise<void> }> {
    const entries = index.entries();
    const first = await entries.next();
    const rest = async (): Promise<void> => {
      let counted = 0;
      for (let item = first; !item.done; item = await entries.next()) {
        this.#count(item.value, 1);
        counted++;
        if (counted % PAUSE_ENTRIES === 0) await pause(counted);
      }
      this.complete = true;
    };
    return { done: rest().finally(() => entries.return()) };
  }

  /** All counts, for `restore`. Undefined until they are complete. */
  save(): number[] | undefined {
    if (!this.complete) return undefined;
    const numbers = [this.storedBytes];
    for (const { segment, end } of this.referenced()) {
      numbers.push(segment, this.live(segment), end, this.blocksIn(segment));
    }
    return numbers;
  }

  /** Takes the place of `load`. The index must be as it was when `save` gave the numbers. */
  restore(numbers: readonly number[]): void {
    this.storedBytes = numbers[0]!;
    for (let at = 1; at < numbers.length; at += 4) {
      const [segment, live, end, blocks] = numbers.slice(at, at + 4) as [number, number, number, number];
      this.#add(segment, live);
      this.#ends.set(segment, end);
      this.#blocks.set(segment, blocks);
      this.blocks += blocks;
    }
    this.complete = true;
  }

  removed(segment: number): void {
    this.#live.delete(segment);
    this.#ends.delete(segment);
    this.#blocks.delete(segment);
  }

  #count(entry: IndexEntry, sign: 1 | -1): void {
    this.blocks += sign;
    this.#blocks.set(entry.segment, this.blocksIn(entry.segment) + sign);
    this.storedBytes += sign * entry.length;
    if (sign > 0) {
      this.#ends.set(entry.segment, Math.max(this.#ends.get(entry.segment) ?? 0, leastEndOf(entry)));
    }
    this.#add(entry.segment, sign * recordSize(RECORD_PUT, entry));
    if (entry.touchSegment !== 0) this.#add(entry.touchSegment, sign * recordSize(RECORD_TOUCH, entry));
  }

  #add(segment: number, bytes: number): void {
    this.#live.set(segment, (this.#live.get(segment) ?? 0) + bytes);
    this.liveBytes += bytes;
  }
}

/** A scan of the index runs on the event loop, so it pauses after so many entries. */
export const PAUSE_ENTRIES = 4096;

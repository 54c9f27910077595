import { LruMap } from '../../base/lru-map.ts';
import { VFS_READ_AHEAD_RUN_BLOCKS_MIN, VFS_READ_AHEAD_SLACK_BYTES } from './limits.ts';
import type { Range } from './overlay.ts';
import type { WindowShare } from './window-share.ts';

/** Chunks whose reads are counted for one handle: 16 GiB. */
const CHUNKS_MAX = 256;
/**
 * Sequential runs of one handle. Threads share a descriptor or a mapping, each with its own run.
 */
const RUNS_MAX = 8;
/** A run that has skipped a larger part of its range is not sequential. */
const SKIPPED_PART_MAX = 1 / 4;
/**
 * A run that begins inside a file probably ends inside it, as a column or a tensor does. So its
 * window is at most this part of what it has read. Until that is a block, it gets no window.
 */
const INNER_WINDOW_PART = 1 / 2;

/** Reads that follow each other. */
interface Run {
  from: number;
  to: number;
  requests: number;
  /** Bytes of these requests. */
  bytes: number;
  windowBlocks: number;
  fetchedTo: number;
  /** The reader has told that it goes on up to here. */
  end?: number | undefined;
}

function newRun(from: number, to: number): Run {
  return { from, to, requests: 0, bytes: 0, windowBlocks: 0, fetchedTo: 0 };
}

/** A range to fetch ahead. `isAnnounced`: the reader may need only a part of its outer blocks. */
export interface Window extends Range {
  readonly isAnnounced?: true;
}

/**
 * Detects the sequential runs among the reads of a handle, and decides how much to fetch ahead of
 * each. Their windows grow, in units of blocks.
 */
export class ReadAhead {
  readonly #blockSizeBytes: number;
  readonly #blocksMax: number;
  readonly #share: WindowShare;
  /** The most recent one is the first. */
  readonly #runs: Run[] = [];
  /** Reads by chunk. Most handles never read, and have none. */
  #chunkReads: LruMap<number, number> | undefined;

  constructor(blockSizeBytes: number, blocksMax: number, share: WindowShare) {
    this.#share = share;
    this.#blockSizeBytes = blockSizeBytes;
    this.#blocksMax = blocksMax;
  }

  /** Records a read of a chunk. True for the second one: then its other blocks may follow. */
  settlesIn(chunk: number): boolean {
    this.#chunkReads ??= new LruMap(CHUNKS_MAX);
    const reads = (this.#chunkReads.get(chunk) ?? 0) + 1;
    this.#chunkReads.set(chunk, reads);
    return reads === 2;
  }

  /** The reader will read this range in order. Its run needs no proof, and has a known end. */
  announce({ from, to }: Range): void {
    this.#add({ ...newRun(from, from), end: to });
  }

  /** Records a read. Returns the range to fetch ahead, if any. */
  observe(offset: number, length: number): Window | undefined {
    const run = this.#runOf(offset, offset + length);
    if (run.end !== undefined && offset + length > run.end) run.end = undefined;
    run.from = Math.min(run.from, offset);
    run.to = Math.max(run.to, offset + length);
    run.requests++;
    run.bytes += length;
    const blocksMax = this.#windowBlocksMax(run, length);
    if (blocksMax === 0) return undefined;
    if (run.windowBlocks > 0 && run.fetchedTo - run.to > (run.windowBlocks * this.#blockSizeBytes) / 2) {
      return undefined;
    }
    run.windowBlocks = Math.min(blocksMax, Math.max(2, run.windowBlocks * 2));
    const { end = Number.POSITIVE_INFINITY } = run;
    const isAnnounced = run.end !== undefined;
    const from = Math.max(run.fetchedTo, isAnnounced ? offset : this.#windowStart(run));
    const to = Math.min(run.to + run.windowBlocks * this.#blockSizeBytes, end);
    if (to <= from) return undefined;
    run.fetchedTo = to;
    return isAnnounced ? { from, to, isAnnounced } : { from, to };
  }

  /** The handle is closed. */
  close(): void {
    for (const run of this.#runs) this.#share.end(run);
  }

  /** The run that this read continues, or a new one. */
  #runOf(from: number, to: number): Run {
    const slack = Math.min(VFS_READ_AHEAD_SLACK_BYTES, this.#blockSizeBytes);
    const at = this.#runs.findIndex((run) => {
      const range = Math.max(run.to, to) - Math.min(run.from, from);
      const skipped = range - run.bytes - (to - from);
      const isNear = from <= run.to + slack && to >= run.to - slack;
      return isNear && skipped <= Math.max(slack, range * SKIPPED_PART_MAX);
    });
    if (at === 0) return this.#runs[0]!;
    const [known] = at > 0 ? this.#runs.splice(at, 1) : [];
    return this.#add(known ?? newRun(from, to));
  }

  #add(run: Run): Run {
    if (this.#runs.unshift(run) > RUNS_MAX) this.#runs.pop();
    return run;
  }

  /**
   * A run without a window has fetched a part of its present block, which the whole block would
   * bring again. At the start of a file, that part is small.
   */
  #windowStart({ from, to }: Run): number {
    const isAtStart = from === 0 && to < this.#blockSizeBytes;
    return isAtStart ? to : Math.ceil(to / this.#blockSizeBytes) * this.#blockSizeBytes;
  }

  #windowBlocksMax(run: Run, length: number): number {
    const wantedBytes = run.end === undefined ? this.#guessedBytes(run) : Number.POSITIVE_INFINITY;
    if (wantedBytes < this.#blockSizeBytes) return 0;
    const windowBytes = Math.min(wantedBytes, this.#share.bytesFor(run, length));
    return Math.min(this.#blocksMax, Math.floor(windowBytes / this.#blockSizeBytes));
  }

  /** How much more the run will probably read. */
  #guessedBytes({ from, to, requests, bytes }: Run): number {
    // A single request may only inspect a header. Small ones may be close by chance.
    if (requests < 2 || bytes < this.#blockSizeBytes * VFS_READ_AHEAD_RUN_BLOCKS_MIN) return 0;
    if (to - from - bytes > (to - from) * SKIPPED_PART_MAX) return 0;
    return from === 0 ? Number.POSITIVE_INFINITY : (to - from) * INNER_WINDOW_PART;
  }
}

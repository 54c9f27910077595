import type { JobStatus } from '../../gen/ringfs/v1/block.ts';
import type { DrainProgress } from '../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../ports/clock.ts';
import { JobProgress } from '../../ports/long-job.ts';

export interface Amount {
  readonly blocks: number;
  readonly bytes: number;
}

export const NONE: Amount = { blocks: 0, bytes: 0 };
export const plus = (a: Amount, b: Amount): Amount => ({
  blocks: a.blocks + b.blocks,
  bytes: a.bytes + b.bytes,
});

/** Progress of repair's walks over this node's copies, and of a drain. */
export class WalkProgress {
  #draining = false;
  /** All living nodes place blocks without this one. */
  #agreed = false;
  #walking = false;
  #total = NONE;
  #checked = NONE;
  /** Blocks that the present walk has not found on all of their owners. */
  #left = NONE;
  /** The same for the last complete walk since the drain began. */
  #leftBefore: Amount | undefined;
  /** The present walk can end the drain: it began after all nodes had agreed. */
  #countsForDone = false;
  #done = false;

  get draining(): boolean {
    return this.#draining;
  }

  get done(): boolean {
    return this.#done;
  }

  get walking(): boolean {
    return this.#walking;
  }

  /** Blocks that the present walk has checked, or the last one if none is under way. */
  get checked(): number {
    return this.#checked.blocks;
  }

  /** Blocks that the same walk has to check. */
  get total(): number {
    return Math.max(this.#total.blocks, this.#checked.blocks);
  }

  /** Returns true if this change makes a walk due. */
  set(draining: boolean, agreed: boolean): boolean {
    const due = draining && (!this.#draining || (agreed && !this.#agreed));
    if (draining !== this.#draining) {
      this.#leftBefore = undefined;
      this.#countsForDone = false;
      this.#done = false;
    }
    this.#draining = draining;
    this.#agreed = agreed;
    return due;
  }

  begin(total: Amount): void {
    this.#walking = true;
    this.#total = total;
    this.#checked = NONE;
    this.#left = NONE;
    this.#countsForDone = this.#draining && this.#agreed;
  }

  /** A page of blocks was checked, and `left` of it is not on all owners. */
  page(checked: Amount, left: Amount): void {
    this.#checked = plus(this.#checked, checked);
    this.#left = plus(this.#left, left);
    if (left.blocks > 0) this.#done = false;
  }

  /** The walk has checked every block. */
  end(): void {
    this.#walking = false;
    if (!this.#draining) return;
    this.#leftBefore = this.#left;
    if (this.#countsForDone) this.#done = this.#left.blocks === 0;
  }

  /** The walk was interrupted. */
  abandon(): void {
    this.#walking = false;
    this.#countsForDone = false;
  }

  /** Undefined unless this node drains. `stored`: all copies on this node. */
  progress(stored: Amount): DrainProgress | undefined {
    if (!this.#draining) return undefined;
    if (this.#done) return { blocksLeft: 0, bytesLeft: 0, done: true };
    const { blocks, bytes } = this.#estimate(stored);
    return { blocksLeft: Math.round(blocks), bytesLeft: Math.round(bytes), done: false };
  }

  /**
   * For the blocks that this walk has checked, what it found. For the others, the same part of what
   * the last complete walk found, or all of them if there was none.
   */
  #estimate(stored: Amount): Amount {
    if (!this.#walking) return this.#leftBefore ?? stored;
    const before = this.#leftBefore ?? this.#total;
    const rest = this.#total.blocks === 0 ? 0 : Math.max(0, 1 - this.#checked.blocks / this.#total.blocks);
    return plus(this.#left, { blocks: before.blocks * rest, bytes: before.bytes * rest });
  }
}

/**
 * A drain as a long job. The other owners send most copies, so a walk of this node says nothing
 * about the end. The estimate follows the bytes that are left.
 */
export class DrainJob {
  readonly #clock: Pick<Clock, 'nowMs'>;
  #progress: JobProgress | undefined;
  /** A walk has ended since the drain or the process began. Before that, `bytesLeft` is a guess. */
  #hasCounted = false;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** `heldBytes`: of all copies and fragments on this node. */
  note(drain: DrainProgress | undefined, heldBytes: number, walking: boolean): void {
    if (drain === undefined || drain.done) {
      [this.#progress, this.#hasCounted] = [undefined, false];
      return;
    }
    const totalBytes = Math.max(this.#progress?.totalBytes ?? 0, heldBytes, drain.bytesLeft);
    const doneBytes = totalBytes - drain.bytesLeft;
    if (!this.#hasCounted) this.#progress = new JobProgress(this.#clock, totalBytes, doneBytes);
    else Object.assign(this.#progress!, { totalBytes, doneBytes });
    this.#hasCounted ||= !walking && doneBytes > 0;
  }

  /** `repair`: the job of this node, if its walk sends copies. */
  status(repair: JobStatus | undefined): JobStatus | undefined {
    const job = this.#progress?.status('drain', repair?.slowed ?? false);
    return job && { ...job, remainingMs: job.remainingMs ?? repair?.remainingMs };
  }
}

import type { DrainProgress } from '../../gen/ringfs/v1/namespace.ts';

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

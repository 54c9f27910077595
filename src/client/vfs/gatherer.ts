import type { TimerHandle, Timers } from '../../ports/clock.ts';
import { VFS_GATHER_WAIT_MS } from './limits.ts';

/** Items that one request carries together. */
export interface Group<T> {
  /** False if the item needs another group. An empty group takes every item. */
  tryAdd(item: T): boolean;
  /** Gives each item its outcome. Never rejects. */
  send(): Promise<void>;
}

interface Lane<T> {
  open: Group<T> | undefined;
  /** The number of groups that were sent and have no outcome yet. */
  underway: number;
  timer: TimerHandle | undefined;
}

/**
 * Group commit. An item is sent at once, unless a group of its lane is under way. It then gathers
 * with later items until a group ends, until its own group is full, or for VFS_GATHER_WAIT_MS.
 */
export class Gatherer<T> {
  readonly #timers: Pick<Timers, 'after'>;
  readonly #newGroup: () => Group<T>;
  readonly #lanes = new Map<string, Lane<T>>();

  constructor(timers: Pick<Timers, 'after'>, newGroup: () => Group<T>) {
    this.#timers = timers;
    this.#newGroup = newGroup;
  }

  /** Only items with the same key share a group. */
  add(item: T, key = ''): void {
    const lane = this.#lanes.get(key) ?? { open: undefined, underway: 0, timer: undefined };
    this.#lanes.set(key, lane);
    if (lane.open?.tryAdd(item) === true) return;
    this.#send(key, lane);
    lane.open = this.#newGroup();
    lane.open.tryAdd(item);
    const send = (): void => this.#send(key, lane);
    // The caller may add more items before it waits.
    if (lane.underway === 0) void Promise.resolve().then(send);
    else lane.timer = this.#timers.after(VFS_GATHER_WAIT_MS, send);
  }

  #send(key: string, lane: Lane<T>): void {
    const { open } = lane;
    if (open === undefined) return;
    lane.timer?.cancel();
    lane.open = lane.timer = undefined;
    lane.underway++;
    void open.send().then(() => {
      lane.underway--;
      this.#send(key, lane);
      if (lane.underway === 0) this.#lanes.delete(key);
    });
  }
}

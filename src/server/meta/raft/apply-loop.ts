import { assert } from '../../../base/assert.ts';
import type { RaftEntry } from '../../../gen/ringfs/v1/raft.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import {
  APPLY_BATCH_BYTES_MAX,
  APPLY_BATCH_ENTRIES_MAX,
  APPLY_DELAY_MS,
  APPLY_QUEUE_BYTES_MAX,
  APPLY_WRITE_DELAY_MS,
  APPLY_WRITE_ENTRIES_MAX,
} from '../limits.ts';
import { AppliedWaiters } from './applied-waiters.ts';
import type { Applier } from './applier.ts';
import type { Failpoint } from './failpoint.ts';
import type { Leadership } from './leadership.ts';
import type { Messenger } from './messenger.ts';
import type { Proposals } from './proposals.ts';
import type { StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export interface ApplyLoopComponents {
  readonly applier: Applier;
  readonly state: StateStore;
  readonly timers: Timers;
  readonly failpoint: Failpoint;
  readonly faults: StorageFaults;
  readonly leadership: Leadership;
  readonly messenger: Messenger;
  readonly proposals: Proposals;
}

/**
 * Applies committed entries in order and in batches, while the ReadyLoop persists the next ones,
 * and publishes the results.
 *
 * A follower gathers entries for up to APPLY_DELAY_MS, because no caller waits for them. So a busy
 * follower reads and writes its state once for many entries.
 *
 * A leader applies entries at once, because clients wait for the outcomes. It writes the state a
 * little later, once for many entries. After a crash, the log still has the entries that were not
 * written, and they are applied again.
 */
export class ApplyLoop {
  readonly #c: ApplyLoopComponents;
  readonly #waiters = new AppliedWaiters();
  #queue: RaftEntry[] = [];
  #queuedBytes = 0;
  /** Entries that are applied, but not yet written to the store. */
  #unwritten: RaftEntry[] = [];
  #writeDelay: TimerHandle | undefined;
  #writeDue = false;
  #enqueuedIndex: number;
  #running: Promise<void> | undefined;
  #delay: TimerHandle | undefined;
  #halted = false;

  constructor(components: ApplyLoopComponents) {
    this.#c = components;
    this.#enqueuedIndex = components.state.applied.index;
  }

  /** True if too many bytes of entries were enqueued and are not yet written to the store. */
  get congested(): boolean {
    return this.#queuedBytes > APPLY_QUEUE_BYTES_MAX;
  }

  enqueue(entries: readonly RaftEntry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.#enqueuedIndex + 1, 'entries are applied in order and without gaps');
      this.#enqueuedIndex = entry.index;
      this.#queuedBytes += entry.data.length;
      this.#queue.push(entry);
    }
    if (this.#isAwaited() || this.#queue.length >= APPLY_BATCH_ENTRIES_MAX) this.#start();
    else if (this.#queue.length > 0) {
      this.#delay ??= this.#c.timers.after(APPLY_DELAY_MS, () => this.#start());
    }
  }

  /** True if a caller waits until entries are applied. A leader answers clients. */
  #isAwaited(): boolean {
    return this.#c.leadership.standing.role === 'leader' || this.#waiters.size > 0;
  }

  /**
   * Loads the rows that `entries` need, if these are probably applied next. Earlier entries that
   * are queued or being applied may still change the rows.
   */
  prefetch(entries: readonly RaftEntry[]): void {
    if (this.#running !== undefined || this.#halted || this.#queue.length > 0 || !this.#isAwaited()) return;
    this.#c.applier.prefetch(entries.slice(0, APPLY_BATCH_ENTRIES_MAX));
  }

  #start(): void {
    this.#delay?.cancel();
    this.#delay = undefined;
    if (!this.#halted && (this.#queue.length > 0 || this.#writeDue)) this.#running ??= this.#run();
  }

  /** Applies and writes all enqueued entries without further delay. Does not wait for the end. */
  flush(): void {
    this.#writeDelay?.cancel();
    this.#writeDelay = undefined;
    this.#writeDue = this.#unwritten.length > 0 || this.#queue.length > 0;
    this.#start();
  }

  /** Resolves when reads of the state reflect the entry at `index`. */
  async waitUntilApplied(index: number): Promise<void> {
    if (index <= this.#c.state.applied.index) return;
    const applied = this.#waiters.wait(index);
    this.flush();
    await applied;
  }

  rejectWaiters(error: Error): void {
    this.#waiters.rejectAll(error);
  }

  /** Resolves when all enqueued entries are written to the store, or when the loop has stopped. */
  async idle(): Promise<void> {
    this.flush();
    await this.#running;
  }

  /** Continues with a state that was installed from a snapshot. Must be called only while idle. */
  restart(): void {
    assert(this.#running === undefined && this.#queue.length === 0, 'the state is replaced between batches');
    const { applier, state, messenger } = this.#c;
    const { index, confState } = state.applied;
    applier.restart();
    this.#enqueuedIndex = index;
    messenger.configure(confState);
    this.#waiters.advance(index);
  }

  /** Stops after the current batch. The remaining entries are applied after the next start. */
  async stop(): Promise<void> {
    this.#halted = true;
    this.#delay?.cancel();
    this.#writeDelay?.cancel();
    await this.#running;
  }

  async #run(): Promise<void> {
    try {
      while (!this.#halted) {
        if (this.#queue.length > 0) await this.#apply(this.#takeBatch());
        else this.#writeDue &&= this.#unwritten.length > 0;
        if (this.#unwritten.length === 0) break;
        if (this.#writeDue || this.#mustWrite()) {
          await this.#write();
        } else if (this.#queue.length === 0) {
          this.#writeDelay ??= this.#c.timers.after(APPLY_WRITE_DELAY_MS, () => this.flush());
          break;
        }
      }
    } catch (error) {
      this.#halted = true;
      this.#c.faults.fail(error);
    } finally {
      this.#running = undefined;
    }
  }

  #takeBatch(): RaftEntry[] {
    let count = 0;
    let bytes = 0;
    while (count < this.#queue.length && count < APPLY_BATCH_ENTRIES_MAX) {
      bytes += this.#queue[count]!.data.length;
      if (count > 0 && bytes > APPLY_BATCH_BYTES_MAX) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  /** Applies entries and publishes their outcomes. */
  async #apply(entries: readonly RaftEntry[]): Promise<void> {
    const { applier, messenger, proposals } = this.#c;
    const { outcomes, confState } = await applier.apply(entries);
    this.#unwritten.push(...entries);
    if (confState !== undefined) messenger.configure(confState);
    proposals.settle(entries, outcomes);
  }

  /** True if the write cannot be postponed: many entries wait for it, or a reader does. */
  #mustWrite(): boolean {
    const mayWait = this.#c.leadership.term !== undefined && this.#waiters.size === 0;
    return this.#unwritten.length >= APPLY_WRITE_ENTRIES_MAX || !mayWait;
  }

  /** Writes the applied entries, and publishes that reads see them. */
  async #write(): Promise<void> {
    const { applier, state, failpoint, leadership } = this.#c;
    this.#writeDelay?.cancel();
    this.#writeDelay = undefined;
    await applier.write();
    for (const entry of this.#unwritten) this.#queuedBytes -= entry.data.length;
    this.#unwritten = [];
    failpoint('after-apply');
    this.#waiters.advance(state.applied.index);
    leadership.consider();
  }
}

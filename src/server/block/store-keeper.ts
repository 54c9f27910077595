import { backoffMs } from '../../base/backoff.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import { Chore, UNTIL_WOKEN } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import { STORE_FAILED_WRITES_MAX, STORE_REOPEN_PATIENCE_MS, STORE_REOPEN_PAUSE } from './limits.ts';

export interface StoreKeeperComponents {
  readonly disk: OwnDisk;
  /** Recovers the store from its files. It calls `onDamaged` if only another `open` can mend it. */
  readonly open: (onDamaged: (reason: string) => void) => Promise<BlockStore>;
  /** Called when another store has replaced the last one. It may have fewer blocks. */
  readonly onReopened: () => void;
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * Keeps the store of a block node open. It opens it again after the disk has failed or was mounted
 * again, after damage to the index, and if writes keep failing on a disk that works. That is the
 * recovery of a restart, without the end of the process.
 */
export class StoreKeeper {
  readonly #c: StoreKeeperComponents;
  readonly #reopening: Chore;
  #store: BlockStore | undefined;
  /** That of the disk before the store was opened. */
  #generation = 0;
  /** Why the store must be opened again. `reason` is the last failure, at first the `cause`. */
  #due: { readonly cause: string; reason: string; readonly sinceMs: number } | undefined;
  /** Never rejects. */
  #closing: Promise<void> = Promise.resolve();
  #failedWrites = 0;
  #openedMs = Number.NEGATIVE_INFINITY;
  /** Attempts to open the store again. The count goes on while stores fail soon after that. */
  #attempts = 0;
  #stopListening: (() => void) | undefined;

  constructor(components: StoreKeeperComponents) {
    this.#c = components;
    this.#reopening = new Chore(components, {
      intervalMs: UNTIL_WOKEN,
      failure: (error) => this.#notOpened(error as Error),
      run: (signal) => this.#openAgain(signal),
    });
  }

  /** Undefined while it is closed. */
  get store(): BlockStore | undefined {
    return this.#store;
  }

  /** The store must take no write before it has been opened again. */
  get isDue(): boolean {
    return this.#due !== undefined;
  }

  /** Undefined unless the store has been due for some time. */
  get problem(): string | undefined {
    const due = this.#due;
    const isLate = due !== undefined && this.#c.timers.nowMs() - due.sinceMs >= STORE_REOPEN_PATIENCE_MS;
    return isLate ? `the store of the blocks is being opened again: ${due.reason}` : undefined;
  }

  /** Throws what `open` throws. */
  async start(): Promise<BlockStore> {
    const store = await this.#open();
    this.#stopListening = this.#c.disk.onChange(() => this.#diskChanged());
    return store;
  }

  async stop(): Promise<void> {
    this.#stopListening?.();
    await this.#reopening.stop();
    await this.#closing;
    const store = this.#store;
    this.#store = undefined;
    if (this.#c.disk.failure?.kind !== 'replaced') await store?.close();
  }

  writeSucceeded(): void {
    this.#failedWrites = 0;
  }

  writeFailed(store: BlockStore, reason: string): void {
    void this.#c.disk.check();
    if (store === this.#store && ++this.#failedWrites >= STORE_FAILED_WRITES_MAX) this.#reopen(reason);
  }

  #diskChanged(): void {
    const { failure, generation } = this.#c.disk;
    if (failure !== undefined) this.#reopen(failure.reason);
    else if (generation !== this.#generation) this.#reopen('its disk was mounted again');
    // Open files would keep an operator from unmounting the disk. A store whose path leads to other
    // data stays open, because it writes when it closes.
    if (failure?.kind === 'reads') this.#close();
  }

  #close(): void {
    const store = this.#store;
    if (store === undefined) return;
    this.#store = undefined;
    this.#closing = store
      .close()
      .catch((error: unknown) =>
        this.#c.logger.debug({ err: error }, 'a failed block store did not close cleanly'),
      );
  }

  async #open(): Promise<BlockStore> {
    const { disk, open, timers } = this.#c;
    this.#generation = disk.generation;
    let damage: string | undefined;
    let store: BlockStore | undefined;
    store = await open((reason) => {
      damage = `its index is wrong: ${reason}`;
      if (store !== undefined && store === this.#store) this.#reopen(damage);
    });
    this.#store = store;
    this.#openedMs = timers.nowMs();
    this.#failedWrites = 0;
    this.#due = undefined;
    if (damage !== undefined) this.#reopen(damage);
    this.#diskChanged();
    return store;
  }

  #reopen(reason: string): void {
    if (this.#due !== undefined) return;
    const nowMs = this.#c.timers.nowMs();
    this.#due = { cause: reason, reason, sinceMs: nowMs };
    if (nowMs - this.#openedMs > STORE_REOPEN_PAUSE.maxMs) this.#attempts = 0;
    this.#reopening.runAfter(this.#nextPauseMs());
  }

  #nextPauseMs(): number {
    const earlier = this.#attempts++;
    return earlier === 0 ? 0 : backoffMs(STORE_REOPEN_PAUSE, earlier - 1);
  }

  async #openAgain(signal: AbortSignal): Promise<void> {
    const { disk, logger, onReopened } = this.#c;
    const cause = this.#due?.cause;
    await disk.untilWorking(signal);
    this.#close();
    await this.#closing;
    await this.#open();
    logger.warn({ cause }, 'the block store was opened again');
    onReopened();
  }

  #notOpened(err: Error): number {
    const { logger } = this.#c;
    if (err.message !== this.#due?.reason) logger.error({ err }, 'the block store cannot be opened again');
    if (this.#due !== undefined) this.#due.reason = err.message;
    return this.#nextPauseMs();
  }
}

import { FsError } from '../../../base/errno.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { STORAGE_RETRY_MS } from '../limits.ts';
import { StateDivergedError } from './errors.ts';
import type { StateStore } from './state-store.ts';

export interface ReplicaHealth {
  readonly status: 'starting' | 'ok' | 'degraded' | 'stopping';
  readonly detail: string;
}

/** The store that cannot be written. */
export type StorageSource = 'log' | 'state';

export interface StorageFaultsComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly state: Pick<StateStore, 'divergedReason' | 'markDiverged'>;
  /** Aborted when the replica stops. Later faults are not reported. */
  readonly stopping: AbortSignal;
  /** Called after each change of `usable` or `failed`. */
  readonly onChange: () => void;
}

/**
 * The faults of the replica's disk. While there is one, the replica must not tick, answer or lead.
 * If the disk is full, the replica waits for space. After any other failure, the content of the
 * disk is unknown until the next start reads it.
 */
export class StorageFaults {
  readonly #c: StorageFaultsComponents;
  readonly #full = new Set<StorageSource>();
  #fatal: unknown;

  constructor(components: StorageFaultsComponents) {
    this.#c = components;
  }

  /** True if there is no fault and the replica does not stop. Then it may tick, answer and lead. */
  get usable(): boolean {
    return this.#fatal === undefined && this.#full.size === 0 && !this.#c.stopping.aborted;
  }

  get waitsForSpace(): boolean {
    return this.#full.size > 0;
  }

  /** True if the replica has stopped for good. Only a restart may help. */
  get failed(): boolean {
    return this.#fatal !== undefined;
  }

  /** The error that has stopped the replica. */
  get cause(): unknown {
    return this.#fatal;
  }

  health(): ReplicaHealth {
    if (this.#fatal instanceof StateDivergedError) return { status: 'degraded', detail: this.#fatal.message };
    if (this.#fatal !== undefined) {
      const why = this.#fatal instanceof Error ? this.#fatal.message : String(this.#fatal);
      return { status: 'degraded', detail: `stopped by an error: ${why}` };
    }
    if (this.#full.size > 0) {
      const detail =
        'no space left for the metadata: free space on its disk, and this server goes on by itself';
      return { status: 'degraded', detail };
    }
    return { status: 'ok', detail: '' };
  }

  /**
   * Runs `write`. While the disk is full, waits and runs `write` again. Rejects after any
   * other failure, and when the replica stops.
   */
  async writeUntilSpace(source: StorageSource, write: () => Promise<void>): Promise<void> {
    for (let failed = false; ; failed = true) {
      try {
        await write();
        if (failed) this.#spaceFound(source);
        return;
      } catch (error) {
        if (!(error instanceof FsError && error.code === 'ENOSPC')) throw error;
        this.#noSpace(source, error);
        await this.#c.timers.sleep(STORAGE_RETRY_MS, this.#c.stopping);
      }
    }
  }

  #noSpace(source: StorageSource, cause: unknown): void {
    if (this.#full.has(source)) return;
    this.#c.logger.fatal(
      { err: cause, source },
      'no space left for the metadata; the replica waits for space',
    );
    this.#full.add(source);
    this.#c.onChange();
  }

  #spaceFound(source: StorageSource): void {
    this.#full.delete(source);
    this.#c.logger.info({ source }, 'the metadata can be written again');
    this.#c.onChange();
  }

  /** Records a failure that only a restart can end. */
  fail(cause: unknown): void {
    const { logger, stopping, onChange } = this.#c;
    const diverged = cause instanceof StateDivergedError;
    if (diverged && !stopping.aborted) this.#markDiverged(cause.message);
    if (this.#fatal !== undefined) return;
    this.#fatal = cause ?? 'unknown';
    if (stopping.aborted) return;
    logger.fatal(
      { err: cause },
      diverged
        ? 'the metadata of this replica is wrong; the replica has stopped'
        : 'the metadata replica has stopped after an error',
    );
    onChange();
  }

  /**
   * Records the reason in the state, so that the replica does not take part after a restart either.
   */
  #markDiverged(reason: string): void {
    const { state, logger } = this.#c;
    if (state.divergedReason !== undefined) return;
    state.markDiverged(reason).catch((error: unknown) => {
      logger.error({ err: error }, 'could not record that the state must not be used');
    });
  }
}

import { hashText } from '../../../core/namespace/row-hash.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { STATE_AUDIT_PAGE_ROWS } from '../limits.ts';
import { StateDivergedError } from './errors.ts';
import type { StateCheckLimits } from './state-check-limits.ts';
import type { StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

/** Of a compressed row on disk, on average. */
const ROW_BYTES_MIN = 32;

export interface StateAuditComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly state: StateStore;
  readonly disk: { readonly stateBytes: number };
  readonly faults: StorageFaults;
  /** Tells an operator how to replace this replica after it has stopped. */
  readonly advice: string;
}

/**
 * Reads all rows from disk at long intervals, slowly, and compares their hash with the one in the
 * applied mark. So a lost or changed row is found even if no client reads it.
 */
export class StateAuditor {
  readonly #c: StateAuditComponents;
  readonly #options: Pick<StateCheckLimits, 'auditIntervalMs' | 'auditPauseMs'>;
  readonly #stopped = new AbortController();
  #nextMs: number;
  #running: Promise<void> | undefined;

  constructor(
    components: StateAuditComponents,
    options: Pick<StateCheckLimits, 'auditIntervalMs' | 'auditPauseMs'>,
  ) {
    this.#c = components;
    this.#options = options;
    this.#nextMs = components.timers.nowMs() + options.auditIntervalMs;
  }

  tick(): void {
    if (this.#running !== undefined || this.#c.timers.nowMs() < this.#nextMs) return;
    this.#running = this.#audit().finally(() => {
      this.#running = undefined;
      this.#nextMs = this.#c.timers.nowMs() + this.#options.auditIntervalMs;
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the replica stops'));
    await this.#running;
  }

  async #audit(): Promise<void> {
    const { state, timers, logger, faults, advice } = this.#c;
    const { signal } = this.#stopped;
    try {
      // The scan keeps replaced rows on the disk. So its pauses take half an interval at most.
      const { auditPauseMs, auditIntervalMs } = this.#options;
      const pages = this.#c.disk.stateBytes / ROW_BYTES_MIN / STATE_AUDIT_PAGE_ROWS;
      const pause = (): Promise<void> =>
        timers.sleep(Math.min(auditPauseMs, auditIntervalMs / 2 / pages), signal);
      const { index, rows, actualHash, expectedHash } = await state.hashRows(pause);
      if (expectedHash === undefined || actualHash === expectedHash) {
        logger.debug({ index, rows }, 'the rows on disk have the expected hash');
        return;
      }
      faults.fail(
        new StateDivergedError(
          `its disk does not have what was written to it: the ${rows} rows at log index ${index} have the hash ` +
            `${hashText(actualHash)} instead of ${hashText(expectedHash)}; ${advice}`,
        ),
      );
    } catch (error) {
      // The replica stops, a snapshot has replaced the state, or the disk has failed. If the disk
      // has failed, the next operation that needs the row reports the error.
      if (!signal.aborted) logger.warn({ err: error }, 'could not read all rows to check their hash');
    }
  }
}

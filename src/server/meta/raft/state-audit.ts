import { msOfInstant } from '../../../base/instant.ts';
import { hashText } from '../../../core/namespace/row-hash.ts';
import { Chore, UNTIL_WOKEN } from '../../../ports/chore.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { STATE_AUDIT_PAGE_ROWS } from '../limits.ts';
import { StateDivergedError } from './errors.ts';
import type { StateCheckLimits } from './state-check-limits.ts';
import type { StateAudit, StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

/** Of a compressed row on disk, on average. */
const ROW_BYTES_MIN = 32;

export interface StateAuditComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly state: StateStore;
  readonly disk: { readonly stateBytes: number };
  readonly faults: StorageFaults;
}

type Options = Pick<StateCheckLimits, 'auditIntervalMs' | 'auditPauseMs' | 'auditPageRows'>;

/** What is wrong with rows that were read, for operators. Undefined if they are right. */
export function auditFinding({
  index,
  actualHash,
  expectedHash,
}: Omit<StateAudit, 'rows'>): string | undefined {
  if (expectedHash === undefined || actualHash === expectedHash) return undefined;
  return `the rows at log index ${index} have the hash ${hashText(actualHash)} instead of ${hashText(expectedHash)}`;
}

/** The disk of a running replica has other content than was written to it. */
export const wrongDiskError = (finding: string): StateDivergedError =>
  new StateDivergedError(`its disk does not have what was written to it: ${finding}`);

/**
 * Reads all rows from disk at long intervals, slowly, and compares their hash with the one in the
 * applied mark. So a lost or changed row is found even if no client reads it. The state stores the
 * progress and the time of the last audit, so a restart postpones nothing.
 */
export class StateAuditor extends Chore {
  readonly #c: StateAuditComponents;
  readonly #options: Options;

  constructor(components: StateAuditComponents, options: Options) {
    const failure = (error: unknown): void => components.faults.fail(error);
    super(components, { intervalMs: UNTIL_WOKEN, failure, run: () => this.#audit() });
    this.#c = components;
    this.#options = options;
  }

  tick(): void {
    if (!this.isRunning && this.#isDue()) void this.wake();
  }

  readonly #nowMs = (): number => msOfInstant(this.#c.timers.wallTime());

  /** A clock that was set back must not postpone the audit. */
  #isDue(): boolean {
    const { isUnderWay, endedMs } = this.#c.state.audit;
    return isUnderWay || Math.abs(this.#nowMs() - endedMs) >= this.#options.auditIntervalMs;
  }

  async #audit(): Promise<void> {
    const { state, timers, logger, faults, disk } = this.#c;
    const { auditPauseMs, auditIntervalMs, auditPageRows = STATE_AUDIT_PAGE_ROWS } = this.#options;
    for (;;) {
      // The pauses of one audit take half an interval at most.
      const pages = disk.stateBytes / ROW_BYTES_MIN / auditPageRows;
      await timers.sleep(Math.min(auditPauseMs, auditIntervalMs / 2 / pages), this.signal);
      if (!faults.usable) return;
      const result = await state.auditPage(auditPageRows, this.#nowMs);
      if (result === undefined) continue;
      const finding = auditFinding(result);
      if (finding !== undefined) throw wrongDiskError(finding);
      logger.debug({ index: result.index }, 'the rows on disk have the expected hash');
      return;
    }
  }
}

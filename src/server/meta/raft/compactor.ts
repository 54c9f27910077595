import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { DiskBudget } from '../../../core/space/budget.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RAFT_LOG_BYTES_MAX, RAFT_LOG_ENTRIES_KEPT, RAFT_LOG_ENTRIES_MAX } from '../limits.ts';
import type { CatchUp } from './catch-up.ts';
import type { Failpoint } from './failpoint.ts';
import type { RaftLogStore } from './log-store.ts';
import type { StateStore } from './state-store.ts';

export interface LogLimits {
  readonly bytesMax: number;
  readonly entriesMax: number;
  readonly entriesKept: number;
}

export const LOG_LIMITS: LogLimits = {
  bytesMax: RAFT_LOG_BYTES_MAX,
  entriesMax: RAFT_LOG_ENTRIES_MAX,
  entriesKept: RAFT_LOG_ENTRIES_KEPT,
};

/** A small disk has a shorter log. */
export function logLimitsOf({ logBytesMax }: DiskBudget): LogLimits {
  return { ...LOG_LIMITS, bytesMax: Math.min(RAFT_LOG_BYTES_MAX, logBytesMax) };
}

export interface CompactorComponents {
  readonly core: RawNode;
  readonly catchUp: Pick<CatchUp, 'keepUpTo'>;
  readonly log: RaftLogStore;
  readonly state: StateStore;
  readonly logger: Logger;
  readonly failpoint: Failpoint;
  /** Runs `work` between two Readies, so that nothing else changes the log or the core. */
  readonly exclusive: (work: () => Promise<void>) => Promise<void>;
}

/**
 * Deletes the oldest log entries when the log is too long. First the state is synced, then the new
 * start of the log is recorded.
 */
export class LogCompactor {
  readonly #components: CompactorComponents;
  readonly #limits: LogLimits;
  #running: Promise<void> | undefined;

  constructor(components: CompactorComponents, limits: LogLimits) {
    this.#components = components;
    this.#limits = limits;
  }

  /** Starts a compaction if one is due. */
  consider(): void {
    if (this.#running !== undefined || !this.#due()) return;
    this.#run(this.#compact((applied) => this.#pointFor(applied)));
  }

  #run(work: Promise<void>): void {
    this.#running = work
      .catch((error: unknown) => {
        // No data is lost. The log stays as it is until the next attempt.
        this.#components.logger.warn({ err: error }, 'could not compact the log');
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** Deletes the entries up to `index`, which the state must have. Throws the stores' errors. */
  async compactUpTo(index: number): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    const work = this.#compact(() => index);
    this.#run(work);
    await work;
  }

  async idle(): Promise<void> {
    await this.#running;
  }

  #due(): boolean {
    const { log } = this.#components;
    return log.bytes > this.#limits.bytesMax || log.lastIndex - log.startIndex > this.#limits.entriesMax;
  }

  #pointFor(applied: number): number {
    const { entriesKept, bytesMax } = this.#limits;
    return this.#components.log.compactionPoint(applied, entriesKept, bytesMax / 2);
  }

  async #compact(pointFor: (applied: number) => number): Promise<void> {
    const { core, log, state, catchUp, logger, failpoint, exclusive } = this.#components;
    const { index: applied, confState } = state.applied;
    const point = pointFor(applied);
    if (point <= log.startIndex) return;
    // After the sync, the entries up to `applied` are not needed to restore the state.
    await state.sync();
    await catchUp.keepUpTo(point);
    await exclusive(async () => {
      // A snapshot may have replaced the log meanwhile.
      if (point <= log.startIndex) return;
      failpoint('compaction');
      await log.compact(core.snapshotMetaAt(point, confState));
      core.compact(point);
      failpoint('compacted');
    });
    await log.dropCompacted();
    logger.debug({ start: log.startIndex, bytes: log.bytes }, 'compacted the log');
  }
}

import { LEVEL_MIN } from '../../../core/namespace/level.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { DiskBudget } from '../../../core/space/budget.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RAFT_LOG_BYTES_MAX, RAFT_LOG_ENTRIES_KEPT, RAFT_LOG_ENTRIES_MAX } from '../limits.ts';
import type { CatchUp } from './catch-up.ts';
import type { Failpoint } from './failpoint.ts';
import type { RaftLogStore } from './log-store.ts';
import type { PeerGate } from './peer-gate.ts';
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

/** Calls of `consider` between two attempts to move the log: a minute. */
const MOVE_PAUSE_TICKS = 1200;

export interface CompactorComponents {
  readonly gate: Pick<PeerGate, 'level'>;
  readonly identity: Parameters<RaftLogStore['moveToFiles']>[0];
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
 * start of the log is recorded. It also moves the log to its files once the cluster level allows.
 */
export class LogCompactor {
  readonly #components: CompactorComponents;
  readonly #limits: LogLimits;
  #running: Promise<void> | undefined;
  /** Undefined: the log has moved, or cannot. */
  #ticksUntilMove: number | undefined;

  constructor(components: CompactorComponents, limits: LogLimits) {
    this.#components = components;
    this.#limits = limits;
    this.#ticksUntilMove = components.log.canMove ? 0 : undefined;
  }

  /** Starts a compaction if one is due. */
  consider(): void {
    if (this.#running !== undefined) return;
    if (this.#moveIsDue()) this.#run(this.#move(), 'could not move the log to its own files');
    else if (this.#due()) {
      this.#run(
        this.#compact((applied) => this.#pointFor(applied)),
        'could not compact the log',
      );
    }
  }

  #run(work: Promise<void>, failure: string): void {
    this.#running = work
      .catch((error: unknown) => {
        // No data is lost. The log stays as it is until the next attempt.
        this.#components.logger.warn({ err: error }, failure);
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** Deletes the entries up to `index`, which the state must have. Throws the stores' errors. */
  async compactUpTo(index: number): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    const work = this.#compact(() => index);
    this.#run(work, 'could not compact the log');
    await work;
  }

  async idle(): Promise<void> {
    await this.#running;
  }

  #moveIsDue(): boolean {
    if (this.#ticksUntilMove === undefined || this.#components.gate.level < LEVEL_MIN) return false;
    return this.#ticksUntilMove-- <= 0;
  }

  async #move(): Promise<void> {
    const { log, identity, exclusive } = this.#components;
    this.#ticksUntilMove = MOVE_PAUSE_TICKS;
    await exclusive(() => log.moveToFiles(identity));
    this.#ticksUntilMove = undefined;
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

import type { ChangeSet } from '../../../../core/namespace/types.ts';
import type { Timers } from '../../../../ports/clock.ts';

/** Delegated inodes, each with the sequence number of its last use. */
export type LastUses = ReadonlyMap<number, { readonly usedAt: number }>;

/** All that a policy can read. */
export interface HolderFacts {
  readonly timers: Pick<Timers, 'nowMs'>;
  /** `answerMs` is the duration of the last batch, and so an estimate for a commit. */
  readonly log: { readonly answerMs: number };
  readonly explicit: { readonly directories: LastUses; readonly files: LastUses };
}

/**
 * A grant has arrived, a commit is about to be queued, the timer for idle files has fired, or the
 * client has changed nothing for HOLDER_IDLE_MS.
 */
export type ReturnOccasion = 'grant' | 'commit' | 'timer' | 'idle';

/**
 * The heuristics of a holder of delegations. Every answer is safe, because the callers in `rights/`
 * make the safety checks. A unit is a directory, or a file with a delegation of its own.
 */
export interface HolderPolicy {
  /** A change of the unit was acknowledged locally. */
  changed(changes: ChangeSet, unit: number): void;
  /** A change has waited for an upgrade or a commit since `startMs`. */
  waited(startMs: number): void;
  /** A directory has moved. `isLocal`: both parents were delegated. */
  moved(source: number, target: number, isLocal: boolean): void;
  /** Whether to commit a change of a Shared unit without an upgrade. `isSynced`: fsync follows. */
  writesThrough(changes: ChangeSet, unit: number, isSynced: boolean): boolean;
  /** The units that should stay Exclusive at a flush callback. */
  busyUnits(): number[];
  /** The idle time that ends a time slice early, by the kind of client that waits for its end. */
  pauseMs(waiter: 'reader' | 'writer', sliceMs: number): number;
  /** Whether to request the delegation of a directory, or those of the tree that follows it. */
  requests(directory: number, scope: 'directory' | 'tree'): boolean;
  /** Whether new subdirectories will probably move away. They get no implicit delegation then. */
  isStaging(directory: number): boolean;
  /** The delegations to return without a recall. */
  surplus(occasion: ReturnOccasion): number[];
}

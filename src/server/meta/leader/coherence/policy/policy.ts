import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import type { Attr, Op } from '../../../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../../../ports/clock.ts';

type Inos = readonly number[];

/**
 * Advises the leader of one term. Any answer is safe, because each grant passes `admitGrant`. A bad
 * answer costs time. Durations are whole milliseconds, and well below MOUNT_PATIENCE_MS.
 *
 * A unit is a directory or a file whose delegation may pass from session to session in time slices.
 */
export interface CoherencePolicy {
  observe(event: PolicyEvent): void;

  /** The directories and files to delegate to the session now. */
  grants(session: number, occasion: GrantOccasion): Inos;
  /** Whether a commit of the session delegates the files that it makes. */
  delegatesNewFiles(session: number): boolean;
  /** Whether the holder keeps the directory when another session asks for it in advance. */
  isContended(directory: number): boolean;
  /** For how long a recall of the delegation is likely. The grant passes this hint on. */
  contendedMs(ino: number): number;
  /** Notes a lock request. Returns for how long requests of other sessions are likely. */
  lockRivalMs(session: number, file: number): number;

  /** The units of a commit. `inode` is set if the commit changes or locks only that inode. */
  unitsOf(session: number, ops: readonly Op[], inode: Attr | undefined): Inos;
  /** The sessions that get time slices in the unit. */
  members(unit: number): Inos;
  /** Whether a request of the session waits for a time slice in the unit. */
  wantsSlice(session: number, unit: number): boolean;
  /** Units to add to a time slice. Asked with `needed` at its request, and without at its start. */
  furtherUnits(session: number, needed?: Inos): Inos;
  /** For how long the present holder may keep the units. The last hand-over took `handOverMs`. */
  sliceMs(units: Inos, handOverMs: number): number;

  /** The advice for one stream of a holder. */
  downgradesOf(holder: number): DowngradePolicy;
  /** Whether readers keep their leases on the files of a directory that the holder gets. */
  keepsFilesShared(holder: number, directory: number, cause: SharedFilesCause): boolean;
}

/** The grant of a directory, its upgrade, or a later upgrade of single files in it. */
export type SharedFilesCause = 'grant' | 'upgrade' | 'file';

export type GrantOccasion =
  | { kind: 'commit'; changes: ChangeSet }
  | { kind: 'lock'; file: Attr }
  /** The client asks for one directory, or for the next directories of a traversal. */
  | { kind: 'request' | 'traversal'; directories: Inos };

export type PolicyEvent =
  /** A commit is about to be proposed. It may still fail. */
  | { kind: 'requested'; session: number; units: Inos }
  | { kind: 'applied'; session: number; changes: ChangeSet; isBatch: boolean }
  | { kind: 'answered'; session: number; units: Inos; ops: readonly Op[]; hasLostRace: boolean }
  /** The session has got a lock after a wait in its queue. */
  | { kind: 'lockGranted'; session: number; file: number }
  | { kind: 'lockedLocally'; session: number; requests: number }
  | { kind: 'sliceBegan'; session: number; units: Inos }
  /** A recall has begun, other than for a time slice or a traversal. */
  | { kind: 'recalled'; ino: number; isFile: boolean }
  /** A recall for a traversal has ended. */
  | { kind: 'handedOver'; directory: number };

/** The last read of a downgraded directory, and the number of reads in progress. */
export interface ReaderActivity {
  readonly usedMs: number;
  readonly readers: number;
}

/** Divides the time between a holder and the readers of its directories. Each wait must end. */
export interface DowngradePolicy {
  /** Resolves when the holder may be sent a flush callback. Undefined: now. */
  holdersSlice(): Promise<void> | undefined;
  /** The holder has answered a flush callback that was sent at `sentMs`. */
  flushed(sentMs: number): void;
  /** Resolves when the upgrade of these directories may begin. */
  readersSlice(directories: () => readonly ReaderActivity[]): Promise<void>;
  /**
   * Directories to upgrade beside the `named` ones. `shared` lists the downgraded directories,
   * oldest first. `consecutive` is the number of upgrades since the last downgrade.
   */
  alsoUpgraded(named: Inos, shared: () => Inos, consecutive: number): Inos;
  /** An upgrade that began at `startMs` ends. Returns for how long the holder reports a pause. */
  holderWaited(startMs: number): number | undefined;
  holderPaused(): void;
}

/** All that a policy can see of the leader. No member changes the state of the protocol. */
export interface LeaderView {
  readonly timers: Pick<Timers, 'nowMs' | 'sleep'>;
  readonly takesDelegations: (session: number) => boolean;
  readonly takesSlices: (session: number) => boolean;
  readonly holderOf: (ino: number) => number | undefined;
  /** Whether the inode is not delegated, and no grant of it is under way. */
  readonly isFree: (ino: number) => boolean;
  /** Whether a session waits for a time slice in the unit. */
  readonly isAwaited: (unit: number) => boolean;
  /** Counts the files of a directory that other sessions have leased or hold, up to `most`. */
  readonly sharedFiles: (directory: number, session: number, most: number) => number;
}

export type PolicyFactory = (view: LeaderView) => CoherencePolicy;

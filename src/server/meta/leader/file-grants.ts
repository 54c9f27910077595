import { LruMap } from '../../../base/lru-map.ts';
import { isRegular } from '../../../base/posix.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { nodeMadeBy } from '../../../core/namespace/operations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Commit } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { SessionTable } from './sessions.ts';

/**
 * A file is delegated after so many commits in a row of one session. Its directory is delegated
 * after two, if that is possible.
 */
const USES_MIN = 3;
/** The same after a recall. A grant and its recall cost about three commits. */
const USES_AFTER_RECALL_MIN = 16;
/** Commits that are further apart are not in a row. The mount would give the file back between. */
const USE_GAP_MS_MAX = 1_000;
/** How often the level of a cluster is read while it is too low. */
const LEVEL_CHECK_MS = 1_000;

export interface FileGrantsComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly sessions: Pick<SessionTable, 'get'>;
  readonly delegations: Pick<DelegationTable, 'accepts' | 'isFree' | 'propose'>;
  readonly readLevel: () => Promise<number>;
}

/** Commits of one session in a row. */
interface Run {
  readonly session: number;
  readonly uses: number;
  readonly lastMs: number;
}

/**
 * Guesses which files a session goes on changing: those that it makes, and those that it alone has
 * changed or locked several times. As in GrantPolicy, a wrong guess costs only time.
 */
export class FileGrants {
  readonly #c: FileGrantsComponents;
  readonly #runs = new LruMap<number, Run>(DELEGATION_MEMORY_MAX);
  readonly #recalled = new LruMap<number, true>(DELEGATION_MEMORY_MAX);
  #hasLevel = false;
  #levelDueMs = Number.NEGATIVE_INFINITY;

  constructor(components: FileGrantsComponents) {
    this.#c = components;
  }

  /** Whether the cluster level is known to allow delegations of files, and loans. */
  get hasLevel(): boolean {
    return this.#hasLevel;
  }

  /** Begins to read the cluster level, unless it is known to allow delegations of files. */
  checkLevel(): void {
    const { timers, logger, readLevel } = this.#c;
    if (this.#hasLevel || timers.nowMs() < this.#levelDueMs) return;
    this.#levelDueMs = timers.nowMs() + LEVEL_CHECK_MS;
    readLevel().then(
      (level) => {
        this.#hasLevel ||= level >= LEVEL.epochs;
      },
      (error: unknown) => logger.debug({ err: error }, 'the cluster level could not be read'),
    );
  }

  /** Whether the commit makes files that shall be delegated by its own log entry. */
  delegatesWith({ session, ops }: Commit): boolean {
    const makesFile = ops.map(nodeMadeBy).some((made) => made && isRegular(made) && !made.unnamed);
    return makesFile && this.accepts(session);
  }

  /** A commit of the session was applied. A change of names tells nothing about its files. */
  committed(session: number, { inodes, edits }: ChangeSet): void {
    if (edits.entries.length > 0) return;
    for (const { attr } of inodes) if (isRegular(attr) && attr.nlink > 0) this.used(session, attr.ino);
  }

  /** A commit of the session has changed or locked the file. */
  used(session: number, ino: number): void {
    const { timers, delegations } = this.#c;
    const lastMs = timers.nowMs();
    const before = this.#runs.peek(ino);
    const goesOn = before?.session === session && lastMs - before.lastMs < USE_GAP_MS_MAX;
    const uses = goesOn ? before.uses + 1 : 1;
    this.#runs.set(ino, { session, uses, lastMs });
    if (uses < (this.#recalled.has(ino) ? USES_AFTER_RECALL_MIN : USES_MIN)) return;
    this.#runs.delete(ino);
    if (delegations.isFree(ino) && this.accepts(session)) void delegations.propose(session, [ino]);
  }

  recalled(ino: number): void {
    this.#runs.delete(ino);
    this.#recalled.set(ino, true);
  }

  /** Whether the session may get the delegation of a file now. */
  accepts(session: number): boolean {
    const { sessions, delegations } = this.#c;
    this.checkLevel();
    return this.#hasLevel && sessions.get(session)?.takesFiles === true && delegations.accepts(session);
  }
}

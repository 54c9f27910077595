import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { hasNewData } from '../../../core/namespace/change-set.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { DELEGATION_MEMORY_MAX, DELEGATION_PAUSE_MS_MIN } from '../limits.ts';
import type { DelegationTable } from './delegation-table.ts';
import { nextPause, type Pause } from './pause.ts';
import type { RecallPrices } from './recall-prices.ts';

export interface GrantPolicyComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly delegations: Pick<DelegationTable, 'accepts' | 'isFree' | 'propose'>;
  readonly prices: Pick<RecallPrices, 'isPaid'>;
  /** The directory to which a session is restricted. It gets no delegation outside. */
  readonly rootOf: (session: number) => number | undefined;
  readonly isInside: (directory: Attr, root: number) => Promise<boolean>;
  /** Whether a session waits for its turn in the directory. */
  readonly isAwaited: (directory: number) => boolean;
  /** Whether sessions take turns in the file. They do not need its directory for that. */
  readonly hasTurns: (file: number) => boolean;
  /** Whether another session may have made the directory under a delegation that it still holds. */
  readonly hasCover: (session: number, directory: number) => Promise<boolean>;
  /** The directory whose delegation would cover the inode. */
  readonly readCovering: (ino: number) => Promise<Attr | undefined>;
}

/** Uses of a directory by one session, with none of another in between. */
interface Run {
  readonly session: number;
  readonly uses: number;
}

/**
 * A run of this length ends a pause, because it has cost more than a grant and its recall. A single
 * file is delegated by itself before that.
 */
const LONG_RUN_USES = 8;

/**
 * Guesses which directories a session changes next, and proposes to delegate them. A wrong guess
 * costs a recall or a round trip, and never correctness. DelegationTable keeps each grant safe.
 */
export class GrantPolicy {
  readonly #c: GrantPolicyComponents;
  /** Directories that were recalled lately, and are not delegated again before a pause is over. */
  readonly #pauses = new LruMap<number, Pause>(DELEGATION_MEMORY_MAX);
  readonly #runs = new LruMap<number, Run>(DELEGATION_MEMORY_MAX);

  constructor(components: GrantPolicyComponents) {
    this.#c = components;
  }

  /**
   * A commit of the session was applied. If it has changed no entries, it has only changed files or
   * attributes, as `chmod -R` does.
   */
  committed(session: number, { inodes }: ChangeSet): void {
    const changed = inodes.filter((inode) => isDirectory(inode.attr) && !inode.removed && hasNewData(inode));
    for (const { attr } of changed) {
      if (this.#runs.peek(attr.ino)?.session !== session) this.#runs.delete(attr.ino);
      this.proposeGrant(session, attr.ino);
    }
    for (const { attr } of inodes) {
      const covering = !isDirectory(attr) && this.#c.hasTurns(attr.ino) ? 0 : coveringDirectory(attr);
      // A hard link also needs the home of its file.
      const isHome = !isDirectory(attr) && !changed.some((each) => each.attr.ino === covering);
      if (covering !== 0 && (changed.length === 0 || isHome)) void this.used(session, covering);
    }
  }

  /** Proposes to delegate directories that no other session holds or covers, in spite of leases. */
  take(session: number, directories: readonly Pick<Attr, 'ino'>[]): void {
    const { delegations, prices } = this.#c;
    const free = directories
      .map(({ ino }) => ino)
      .filter((ino) => this.#isWorthTaking(ino) && prices.isPaid(ino, session));
    if (free.length === 0 || !delegations.accepts(session)) return;
    for (const ino of free) this.endPause(ino);
    void delegations.propose(session, free);
  }

  /** Whether the directory was recalled lately, or a session waits for its turn there. */
  isContended(directory: number): boolean {
    return this.pauseLeftMs(directory) > 0 || this.#c.isAwaited(directory);
  }

  /** The pause doubles if the directory is recalled again soon. */
  recalled(directory: number): void {
    this.#runs.delete(directory);
    this.#pauses.set(directory, nextPause(this.#pauses.peek(directory), this.#c.timers.nowMs()));
  }

  /** The next pause is longer all the same. */
  endPause(directory: number): void {
    const pause = this.#pauses.peek(directory);
    const nowMs = this.#c.timers.nowMs();
    if (pause === undefined || pause.untilMs <= nowMs) return;
    this.#pauses.set(directory, { ...pause, untilMs: nowMs });
  }

  pauseLeftMs(directory: number): number {
    return Math.max(0, (this.#pauses.peek(directory)?.untilMs ?? 0) - this.#c.timers.nowMs());
  }

  /** Proposes to delegate a directory to a session that has changed it. More changes are likely. */
  proposeGrant(session: number, directory: number): void {
    const { delegations, prices } = this.#c;
    if (!delegations.accepts(session) || !this.#isWorthGranting(directory)) return;
    if (prices.isPaid(directory, session)) void delegations.propose(session, [directory]);
  }

  /** A session has locked a file. That is a use of its directory. Never rejects. */
  async locked(session: number, file: number): Promise<void> {
    if (!this.#c.delegations.accepts(session) || this.#c.hasTurns(file)) return;
    const directory = await this.#c.readCovering(file).catch(() => undefined);
    if (directory !== undefined) await this.used(session, directory.ino);
  }

  /**
   * A session has changed something in a directory other than its entries. If it is the second time
   * in a row, more requests are likely to follow. The session can decide about them itself once it
   * has the directory. Never rejects.
   */
  async used(session: number, ino: number): Promise<void> {
    const run = this.#runs.peek(ino);
    const uses = run?.session === session ? run.uses + 1 : 1;
    this.#runs.set(ino, { session, uses });
    if (uses >= LONG_RUN_USES) this.endPause(ino);
    const { delegations } = this.#c;
    if (uses === 1 || !delegations.isFree(ino) || !delegations.accepts(session)) return;
    try {
      const directory = await this.#c.readCovering(ino);
      if (directory === undefined || (await this.#c.hasCover(session, directory.ino))) return;
      // The home of a file with several names may be outside.
      const root = this.#c.rootOf(session);
      if (root === undefined || (await this.#c.isInside(directory, root))) {
        this.proposeGrant(session, directory.ino);
      }
    } catch (error) {
      this.#c.logger.debug({ err: error, ino }, 'a directory could not be read, and is not delegated');
    }
  }

  #isWorthGranting(directory: number): boolean {
    return !this.isContended(directory) && this.#c.delegations.isFree(directory);
  }

  /** A long run of changes has probably caused a single recall itself. That is no contention. */
  #isWorthTaking(directory: number): boolean {
    const { delegations, isAwaited } = this.#c;
    const isFirstPause = this.#pauses.peek(directory)?.lengthMs === DELEGATION_PAUSE_MS_MIN;
    if (!isFirstPause) return this.#isWorthGranting(directory);
    return !isAwaited(directory) && delegations.isFree(directory);
  }
}

import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { hasNewData, renamedDirectories } from '../../../core/namespace/change-set.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import {
  DELEGATION_MEMORY_MAX,
  DELEGATION_PAUSE_MS_MIN,
  DELEGATION_STRIDE_MS,
  DELEGATION_WALK_MIN,
  DELEGATIONS_PER_RENAME_MAX,
  DELEGATIONS_PER_WALK_MAX,
} from '../limits.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { LeaseTable } from './leases.ts';
import { nextPause, type Pause } from './pause.ts';
import { RemovalWalks } from './removal-walks.ts';

export interface GrantPolicyComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly leases: Pick<LeaseTable, 'isReadByOthers'>;
  readonly delegations: Pick<DelegationTable, 'accepts' | 'heldByOthers' | 'isFree' | 'propose' | 'recall'>;
  /** See Loans.isBusy. */
  readonly isBusy: (session: number, directory: number) => boolean;
  /** The directory to which a session is restricted. It gets no delegation outside. */
  readonly rootOf: (session: number) => number | undefined;
  readonly isInside: (directory: Attr, root: number) => Promise<boolean>;
  /** Whether a session waits for its turn in the directory. */
  readonly isAwaited: (directory: number) => boolean;
  readonly listSubdirectories: (directory: number) => Promise<readonly number[]>;
  /** Those that no delegation of another session covers. */
  readonly listUncovered: (session: number, directory: number) => Promise<readonly number[]>;
  /** Whether another session may have made the directory under a delegation that it still holds. */
  readonly hasCover: (session: number, directory: number) => Promise<boolean>;
  /** The directory whose delegation would cover the inode. */
  readonly readCovering: (ino: number) => Promise<Attr | undefined>;
}

/** A session changes the subdirectories of one directory, one after another. */
interface Walk {
  readonly session: number;
  readonly changed: number;
}

/** The directories that are delegated together with another one. */
interface Around {
  /** Undefined if it is outside the path of the session. */
  readonly parent: number | undefined;
  readonly withSiblings: boolean;
  readonly withBelow: boolean;
}

/** A session changes one directory soon after another. */
interface Stride {
  readonly directories: number;
  readonly lastMs: number;
}

/** Uses of a file or directory by one session, with none of another in between. */
interface Run {
  readonly session: number;
  readonly uses: number;
}

/** A run of this length ends a first pause. A single file is delegated by itself before that. */
const LONG_RUN_USES = 8;

const NO_STRIDE: Stride = { directories: 0, lastMs: 0 };

/**
 * Guesses which directories a session changes next, and proposes to delegate them. A wrong guess
 * costs a recall or a round trip, and never correctness. DelegationTable keeps each grant safe.
 */
export class GrantPolicy {
  readonly #c: GrantPolicyComponents;
  /** Directories that were recalled lately, and are not delegated again before a pause is over. */
  readonly #pauses = new LruMap<number, Pause>(DELEGATION_MEMORY_MAX);
  /** The last walk below each directory. */
  readonly #walks = new LruMap<number, Walk>(DELEGATION_MEMORY_MAX);
  readonly #strides = new LruMap<number, Stride>(DELEGATION_MEMORY_MAX);
  /** The last session that has walked through grandchildren of each directory. */
  readonly #grandparents = new LruMap<number, number>(DELEGATION_MEMORY_MAX);
  /** The last session that renamed a subdirectory of each directory. */
  readonly #renamers = new LruMap<number, number>(DELEGATION_MEMORY_MAX);
  readonly #runs = new LruMap<number, Run>(DELEGATION_MEMORY_MAX);
  readonly #removals: RemovalWalks;

  constructor(components: GrantPolicyComponents) {
    this.#c = components;
    this.#removals = new RemovalWalks({
      ...components,
      readDirectory: components.readCovering,
      isHeldByOthers: (session, ino) => components.delegations.heldByOthers(session, [ino]).length > 0,
      recall: (inos) => components.delegations.recall(inos),
      isWorthGranting: (ino) => this.#isWorthTaking(ino),
    });
  }

  /**
   * A commit of the session was applied. If it has changed no entries, it has only changed files or
   * attributes, as `chmod -R` does.
   */
  committed(session: number, { inodes, edits }: ChangeSet): void {
    const changed = inodes.filter((inode) => isDirectory(inode.attr) && !inode.removed && hasNewData(inode));
    for (const { attr } of changed) this.proposeGrant(session, attr);
    const directory = changed[0]?.attr;
    if (directory !== undefined) {
      void this.#proposeRemoved(session, () => this.#removals.committed(session, directory, inodes));
    }
    for (const { ino, from } of renamedDirectories(edits)) void this.#renamed(session, ino, from);
    for (const { attr } of inodes) {
      const covering = coveringDirectory(attr);
      // A hard link also needs the home of its file.
      const isHome = !isDirectory(attr) && !changed.some((each) => each.attr.ino === covering);
      if (covering !== 0 && (changed.length === 0 || isHome)) void this.used(session, covering);
    }
  }

  /** A batch of the session was applied. Its directories are delegated already. */
  batchApplied(session: number, { inodes }: ChangeSet): void {
    const removed = inodes.filter((inode) => inode.removed);
    if (removed.length === 0) return;
    const directories = removed.filter(({ attr }) => isDirectory(attr)).length;
    void this.#proposeRemoved(session, () => this.#removals.removedAhead(session, directories));
  }

  /** Delegates the rest of a tree that the session removes. Never rejects. */
  async #proposeRemoved(session: number, find: () => Promise<number[]>): Promise<void> {
    const { delegations, logger } = this.#c;
    if (!delegations.accepts(session)) return;
    try {
      const free = (await find()).filter((ino) => this.#isWorthTaking(ino));
      if (free.length === 0 || !delegations.accepts(session)) return;
      for (const ino of free) this.#endPause(ino);
      await delegations.propose(session, free);
    } catch (error) {
      logger.debug({ err: error, session }, 'a tree could not be read, and is not delegated');
    }
  }

  /**
   * A rename needs the delegation of the directory that it moves. A session that has renamed two
   * subdirectories of one parent probably renames the others too. Never rejects.
   */
  async #renamed(session: number, directory: number, parent: number): Promise<void> {
    const { delegations } = this.#c;
    const again = this.#renamers.peek(parent) === session;
    if (again) this.#renamers.delete(parent);
    else this.#renamers.set(parent, session);
    if (!again || !delegations.accepts(session)) return;
    const siblings = await this.#subdirectories(session, directory, parent).catch(() => []);
    const inos = siblings.slice(0, DELEGATIONS_PER_RENAME_MAX);
    if (inos.length > 0 && delegations.accepts(session)) await delegations.propose(session, inos);
  }

  /** The pause doubles if the directory is recalled again soon. */
  recalled(directory: number): void {
    this.#pauses.set(directory, nextPause(this.#pauses.peek(directory), this.#c.timers.nowMs()));
  }

  /** The next pause is longer all the same. */
  #endPause(directory: number): void {
    const pause = this.#pauses.peek(directory);
    const nowMs = this.#c.timers.nowMs();
    if (pause === undefined || pause.untilMs <= nowMs) return;
    this.#pauses.set(directory, { ...pause, untilMs: nowMs });
  }

  pauseLeftMs(directory: number): number {
    return Math.max(0, (this.#pauses.peek(directory)?.untilMs ?? 0) - this.#c.timers.nowMs());
  }

  /**
   * Proposes to delegate a directory to a session that has changed its entries. More changes are
   * likely to follow.
   *
   * After DELEGATION_WALK_MIN subdirectories of one parent, the session probably changes the others
   * too, as `rm -r` and `tar` do. After as many directories anywhere, one soon after another, it
   * probably changes those below this one. They are delegated too, unless another
   * session has read them.
   */
  proposeGrant(session: number, { ino, parent }: Pick<Attr, 'ino' | 'parent'>): void {
    if (!this.#c.delegations.accepts(session) || !this.#isWorthGranting(ino)) return;
    const before = this.#walks.peek(parent);
    const changed = before?.session === session ? before.changed + 1 : 1;
    this.#walks.set(parent, { session, changed });
    const isWalking = this.#isWalking(session);
    const { directories, lastMs } = this.#strides.peek(session) ?? NO_STRIDE;
    const now = this.#c.timers.nowMs();
    const goesOn = now - lastMs < DELEGATION_STRIDE_MS;
    this.#strides.set(session, { directories: goesOn ? directories + 1 : 1, lastMs: now });
    void this.#propose(session, ino, {
      parent: ino === this.#c.rootOf(session) ? undefined : parent,
      withSiblings: changed > DELEGATION_WALK_MIN,
      withBelow: isWalking,
    });
  }

  /** Whether the session changes many directories, one soon after another. */
  #isWalking(session: number): boolean {
    const { directories, lastMs } = this.#strides.peek(session) ?? NO_STRIDE;
    return directories > DELEGATION_WALK_MIN && this.#c.timers.nowMs() - lastMs < DELEGATION_STRIDE_MS;
  }

  /**
   * A session has locked a file, or has changed something in a directory other than its entries. If
   * it is the second time in a row, or if the session walks through a tree, more requests are
   * likely to follow. The session can decide about them itself once it has the directory. Never
   * rejects.
   */
  async used(session: number, ino: number): Promise<void> {
    const run = this.#runs.peek(ino);
    const uses = run?.session === session ? run.uses + 1 : 1;
    this.#runs.set(ino, { session, uses });
    if (uses === LONG_RUN_USES && this.#isWorthTaking(ino)) this.#endPause(ino);
    const again = uses > 1 || this.#isWalking(session);
    const { delegations } = this.#c;
    if (!again || !delegations.isFree(ino) || !delegations.accepts(session)) return;
    try {
      const directory = await this.#c.readCovering(ino);
      if (directory === undefined || (await this.#c.hasCover(session, directory.ino))) return;
      // The home of a file with several names may be outside.
      const root = this.#c.rootOf(session);
      if (root === undefined || (await this.#c.isInside(directory, root))) {
        this.proposeGrant(session, directory);
      }
    } catch (error) {
      this.#c.logger.debug({ err: error, ino }, 'a directory could not be read, and is not delegated');
    }
  }

  #isWorthGranting(directory: number): boolean {
    const { delegations, isAwaited } = this.#c;
    return this.pauseLeftMs(directory) === 0 && !isAwaited(directory) && delegations.isFree(directory);
  }

  /** A removal or a long run has probably caused a single recall itself. That is no contention. */
  #isWorthTaking(directory: number): boolean {
    const { delegations, isAwaited } = this.#c;
    const isFirstPause = this.#pauses.peek(directory)?.lengthMs === DELEGATION_PAUSE_MS_MIN;
    if (!isFirstPause) return this.#isWorthGranting(directory);
    return !isAwaited(directory) && delegations.isFree(directory);
  }

  /** Never rejects. */
  async #propose(session: number, directory: number, around: Around): Promise<void> {
    const { delegations } = this.#c;
    // At once, because the next change is on its way.
    void delegations.propose(session, [directory]);
    const others = await this.#directoriesAround(session, directory, around);
    if (others.length > 0 && delegations.accepts(session)) await delegations.propose(session, others);
  }

  /**
   * Directories that the session probably changes after this one: those below it, the nearest
   * first, then its siblings and those below them. Never rejects.
   */
  async #directoriesAround(session: number, directory: number, around: Around): Promise<number[]> {
    const { withBelow } = around;
    const siblingsOf = await this.#walkedParent(session, around);
    const found = [directory];
    const add = async (parent: number): Promise<void> => {
      // The parent may have been removed. Then it has no subdirectories.
      const more = await this.#subdirectories(session, directory, parent).catch(() => []);
      found.push(...more.slice(0, DELEGATIONS_PER_WALK_MAX + 1 - found.length));
    };
    let next = 0;
    const descend = async (): Promise<void> => {
      while (next < found.length && found.length <= DELEGATIONS_PER_WALK_MAX) await add(found[next++]!);
    };
    if (withBelow) await descend();
    if (siblingsOf !== undefined) await add(siblingsOf);
    if (withBelow) await descend();
    return found.slice(1);
  }

  /**
   * The parent, if the session probably changes all its subdirectories. A walk through those of one
   * parent predicts the same for the next parent. Never rejects.
   */
  async #walkedParent(
    session: number,
    { parent, withSiblings, withBelow }: Around,
  ): Promise<number | undefined> {
    if (parent === undefined || !(withSiblings || withBelow)) return undefined;
    // The root is its own parent.
    const above = (await this.#c.readCovering(parent).catch(() => undefined))?.parent ?? parent;
    if (above === parent) return withSiblings ? parent : undefined;
    if (withSiblings) this.#grandparents.set(above, session);
    return this.#grandparents.peek(above) === session ? parent : undefined;
  }

  /** Subdirectories of `parent` that can be delegated, first those after `directory`. */
  async #subdirectories(session: number, directory: number, parent: number): Promise<readonly number[]> {
    const all = await this.#c.listUncovered(session, parent);
    const next = all.indexOf(directory) + 1;
    return [...all.slice(next), ...all.slice(0, next)].filter(
      (ino) => this.#isWorthGranting(ino) && !this.#c.leases.isReadByOthers(ino, session),
    );
  }
}

import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { hasNewData } from '../../../core/namespace/change-set.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import { BUSY_MS, MEMBERS_MAX, WRITER_MS } from './turn-units.ts';
import { TurnYield } from './turn-yield.ts';

/** A session roams after crossings in so many directories. With fewer, it is busy in each. */
const CROSSED_DIRECTORIES_MIN = 4;
/** So many new siblings bring the others. The parent of a single one may be outside the path. */
const CROSSED_SIBLINGS_MIN = 3;
/** An older change causes no crossing. A directory leaves its pool so long after its last one. */
export const CROSSING_MS = 10_000;
/** Caches mostly have 16 or 256 folders. It is well below the delegations of a session. */
export const POOL_DIRECTORIES_MAX = 320;
/** Members times directories. With more, commits side by side are faster than the hand-overs. */
const ROUND_GRANTS_MAX = 2 * POOL_DIRECTORIES_MAX;
/** Handing so many directories over costs about as much as a log entry. */
const DIRECTORIES_PER_ENTRY = 32;
/** So many turns of each member are judged together. The first ones gather the directories. */
const ROUNDS_JUDGED = 8;

export interface PoolsComponents {
  readonly timers: Pick<Clock, 'nowMs'>;
  readonly takesTurns: (session: number) => boolean;
  /** The directory to which a session is restricted. */
  readonly rootOf: (session: number) => number | undefined;
  /** See `poolableBelow`. Never rejects. */
  readonly poolableBelow: (parent: number, members: readonly number[]) => Promise<readonly number[]>;
}

type Directory = Pick<Attr, 'ino' | 'parent'>;

interface Pool {
  /** With the time at which each has last used the pool. */
  readonly members: Map<number, number>;
  /** With the time of the last crossing in each. */
  readonly directories: LruMap<number, number>;
  /** The subdirectories of each that crossings have added since it was last listed. */
  readonly parents: LruMap<number, Set<number>>;
  readonly yield: TurnYield;
}

/** What a session has done lately. */
interface Trail {
  changedMs: number;
  /** The directories of its last crossings in a row, other than with members of its pool. */
  readonly crossed: LruMap<number, Directory>;
  crossedMs: number;
}

/**
 * Finds directories that busy sessions change in no order, such as the folders of a cache. No
 * session is busy in any one of them. So they form a pool, and each turn brings all of it.
 *
 * A crossing is a change of a directory that another session has changed last. Sessions with many
 * crossings in a row roam, and become members. Each crossing between members adds its directory.
 * A wrong guess costs time, and never correctness.
 *
 * Invariants:
 *
 * - A session or a directory is in one pool at most.
 * - No delegation covers a pooled directory without a row. A crossing has ended such a cover.
 * - All members have the same path, so none gets a directory that only another one may reach.
 */
export class Pools {
  readonly #c: PoolsComponents;
  readonly #pools = new Set<Pool>();
  readonly #lastChanges = new LruMap<number, { session: number; atMs: number }>(DELEGATION_MEMORY_MAX);
  readonly #trails = new LruMap<number, Trail>(DELEGATION_MEMORY_MAX);

  constructor(components: PoolsComponents) {
    this.#c = components;
  }

  /** Whether the directory is in a pool that has turns now. */
  has(directory: number): boolean {
    return this.#turningPoolOf(directory) !== undefined;
  }

  /** Undefined unless `has`. */
  members(directory: number): number[] | undefined {
    const pool = this.#turningPoolOf(directory);
    return pool && [...pool.members.keys()];
  }

  /** When the session has last used the pool. Undefined unless `has`, and it is a member. */
  usedMs(session: number, directory: number): number | undefined {
    return this.#turningPoolOf(directory)?.members.get(session);
  }

  /** All directories of the pools of these units. */
  around(units: readonly number[]): number[] {
    return this.#turningPoolsOf(units).flatMap(({ directories }) => [...directories.keys()]);
  }

  /** A commit of the session is about to use the unit. */
  asked(session: number, unit: number): void {
    const now = this.#expire();
    const { changedMs, crossed, crossedMs } = this.#trailOf(session);
    if (now - changedMs > BUSY_MS || now - crossedMs > WRITER_MS) crossed.clear();
    const pool = this.#poolOfMember(session);
    if (pool?.directories.has(unit) === true) pool.members.set(session, now);
  }

  /** A log entry of the session has made these changes. `isBatch`: it has not waited for them. */
  applied(session: number, { inodes, edits }: ChangeSet, isBatch: boolean): void {
    const atMs = this.#expire();
    const trail = this.#trailOf(session);
    trail.changedMs = atMs;
    const pool = this.#poolOfMember(session);
    for (const inode of inodes) {
      if (!isDirectory(inode.attr)) continue;
      const { ino, parent } = inode.attr;
      const present = this.#poolOf(ino);
      // A stranger may have moved it out of the path of the members.
      if (present !== pool || inode.removed) present?.directories.delete(ino);
      if (inode.removed || !hasNewData(inode)) continue;
      const last = this.#lastChanges.peek(ino);
      this.#lastChanges.set(ino, { session, atMs });
      if (last === undefined || last.session === session || atMs - last.atMs > CROSSING_MS) continue;
      if (pool?.members.has(last.session) === true) this.#crossed(pool, { ino, parent });
      else if (!isBatch && this.#roams(trail, { ino, parent }, last.session)) {
        this.#unite(session, last.session);
      }
    }
    if (pool === undefined) return;
    const uses = edits.entries.filter(({ parent }) => pool.directories.has(parent)).length;
    if (uses > 0) pool.members.set(session, atMs);
    // Other members also wait while this one commits outside of the pool.
    if (uses > 0 || !isBatch) pool.yield.add(1, uses);
  }

  /** A turn of the session in these units begins. */
  turned(session: number, units: readonly number[]): void {
    const now = this.#c.timers.nowMs();
    for (const { members, yield: turns } of this.#turningPoolsOf(units)) {
      members.set(session, now);
      turns.turned(1 + units.length / DIRECTORIES_PER_ENTRY, ROUNDS_JUDGED * members.size);
    }
  }

  /** A recall outside of the turns. Its cause needs the directory, and the turns go on without. */
  recalled(directory: number): void {
    this.#turningPoolOf(directory)?.directories.delete(directory);
  }

  /** Notes a crossing. A rival that has stood still since the last one does not work beside it. */
  #roams(trail: Trail, directory: Directory, rival: number): boolean {
    if (this.#trailOf(rival).changedMs <= trail.crossedMs) return false;
    trail.crossed.set(directory.ino, directory);
    trail.crossedMs = trail.changedMs;
    return isRoaming(trail);
  }

  #unite(session: number, rival: number): void {
    const { timers, takesTurns, rootOf } = this.#c;
    if (!takesTurns(session) || !takesTurns(rival) || rootOf(session) !== rootOf(rival)) return;
    const [own, other] = [this.#poolOfMember(session), this.#poolOfMember(rival)];
    if (other === undefined && !isRoaming(this.#trailOf(rival))) return;
    const pool = other ?? own ?? newPool(timers);
    this.#pools.add(pool);
    if (own !== undefined && own !== pool) {
      this.#pools.delete(own);
      for (const [member, usedMs] of own.members) pool.members.set(member, usedMs);
      for (const directory of own.directories.keys()) this.#add(pool, directory);
    }
    pool.members.set(session, timers.nowMs()).set(rival, timers.nowMs());
    for (const { crossed } of [this.#trailOf(session), this.#trailOf(rival)]) {
      while (crossed.size > 0) this.#crossed(pool, crossed.takeOldest()!);
    }
  }

  /** Crossings in a few siblings add all. Each of the others would cost a recall and a commit. */
  #crossed(pool: Pool, { ino, parent }: Directory): void {
    if (pool.directories.has(ino)) pool.directories.set(ino, this.#c.timers.nowMs());
    if (!this.#add(pool, ino)) return;
    const siblings = (pool.parents.get(parent) ?? new Set<number>()).add(ino);
    pool.parents.set(parent, siblings);
    if (siblings.size < CROSSED_SIBLINGS_MIN) return;
    siblings.clear();
    void this.#c.poolableBelow(parent, [...pool.members.keys()]).then((found) => {
      for (const sibling of found) this.#add(pool, sibling);
    });
  }

  /** Returns false if the directory is in a pool already. */
  #add({ directories }: Pool, directory: number): boolean {
    if (this.#poolOf(directory) !== undefined) return false;
    directories.set(directory, this.#c.timers.nowMs());
    return true;
  }

  /** Forgets idle members and directories, and pools with a single member. Returns the time. */
  #expire(): number {
    const now = this.#c.timers.nowMs();
    for (const pool of this.#pools) {
      for (const [member, usedMs] of pool.members) if (now - usedMs > WRITER_MS) pool.members.delete(member);
      if (pool.members.size < 2) this.#pools.delete(pool);
      for (const oldest of pool.directories.keys()) {
        if (now - pool.directories.peek(oldest)! <= CROSSING_MS) break;
        pool.directories.delete(oldest);
      }
    }
    return now;
  }

  #trailOf(session: number): Trail {
    const known = this.#trails.get(session);
    if (known !== undefined) return known;
    const trail: Trail = { changedMs: 0, crossed: new LruMap(CROSSED_DIRECTORIES_MIN), crossedMs: 0 };
    this.#trails.set(session, trail);
    return trail;
  }

  #poolOfMember(session: number): Pool | undefined {
    for (const pool of this.#pools) if (pool.members.has(session)) return pool;
    return undefined;
  }

  #poolOf(directory: number): Pool | undefined {
    for (const pool of this.#pools) if (pool.directories.has(directory)) return pool;
    return undefined;
  }

  #turningPoolOf(directory: number): Pool | undefined {
    const pool = this.#poolOf(directory);
    return pool !== undefined && hasTurns(pool) ? pool : undefined;
  }

  #turningPoolsOf(units: readonly number[]): Pool[] {
    return [...new Set(units.flatMap((unit) => this.#turningPoolOf(unit) ?? []))];
  }
}

const newPool = (clock: PoolsComponents['timers']): Pool => ({
  members: new Map(),
  directories: new LruMap(POOL_DIRECTORIES_MAX),
  parents: new LruMap(POOL_DIRECTORIES_MAX),
  yield: new TurnYield(clock),
});

const hasTurns = ({ members, directories, yield: turns }: Pool): boolean =>
  !turns.isPaused && members.size <= MEMBERS_MAX && members.size * directories.size <= ROUND_GRANTS_MAX;

const isRoaming = ({ crossed }: Trail): boolean => crossed.size >= CROSSED_DIRECTORIES_MIN;

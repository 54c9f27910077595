import { assert } from '../../../../../base/assert.ts';
import { getOrInsert } from '../../../../../base/get-or-insert.ts';
import { LruMap } from '../../../../../base/lru-map.ts';
import { isDirectory } from '../../../../../base/posix.ts';
import { hasNewData } from '../../../../../core/namespace/change-set.ts';
import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import type { Attr } from '../../../../../gen/ringfs/v1/namespace.ts';
import { DELEGATION_MEMORY_MAX } from '../../../limits.ts';
import type { LeaderView } from './policy.ts';
import { ThrashingGuard } from './thrashing.ts';
import { BUSY_MS, MEMBERS_MAX, WRITER_MS } from './units.ts';

/** Number of crossed directories from which a session roams. With fewer, it is busy in each. */
const CROSSED_DIRECTORIES_MIN = 4;
/** Number of crossed subdirectories that bring all their siblings into the group. */
const CROSSED_SIBLINGS_MIN = 3;
/** An older change causes no crossing. A directory without one for this time leaves its group. */
export const CROSSING_MS = 10_000;
/** Caches mostly have 16 or 256 folders. The limit is well below the delegations of a session. */
export const GROUP_DIRECTORIES_MAX = 320;
/** Members times directories. With more, commits side by side are faster than the hand-overs. */
const ROUND_GRANTS_MAX = 2 * GROUP_DIRECTORIES_MAX;
/** Number of directories whose hand-over costs about as much as a log entry. */
const DIRECTORIES_PER_ENTRY = 32;
/** Time slices of each member that are judged together. The first ones gather the directories. */
const ROUNDS_JUDGED = 8;

type Directory = Pick<Attr, 'ino' | 'parent'>;

interface Change {
  readonly session: number;
  readonly atMs: number;
}

interface Group {
  /** The time of each member's last use of the group. */
  readonly members: Map<number, number>;
  /** The time of the last crossing in each directory. */
  readonly directories: LruMap<number, number>;
  /** For each parent, the subdirectories that crossings have added since it was last listed. */
  readonly parents: LruMap<number, Set<number>>;
  readonly thrashing: ThrashingGuard;
}

/** What a session has done lately. */
interface Trail {
  changedMs: number;
  /** The directories of its last consecutive crossings, other than with members of its group. */
  readonly crossed: LruMap<number, Directory>;
  crossedMs: number;
}

/**
 * Finds directories that busy sessions change in no order, such as the folders of a cache. No
 * session is busy in any one of them. So they form a contention group, and each time slice brings
 * the whole group.
 *
 * A crossing is a change of a directory that another session has changed last. Sessions with many
 * consecutive crossings roam, and become members. Each crossing between members adds its directory.
 *
 * Invariant: a session or a directory is in one group at most.
 */
export class ContentionGroups {
  readonly #view: LeaderView;
  readonly #groups = new Set<Group>();
  readonly #lastChanges = new LruMap<number, Change>(DELEGATION_MEMORY_MAX);
  /** The last change of each directory by a session that was in no group. */
  readonly #outsiders = new LruMap<number, Change>(DELEGATION_MEMORY_MAX);
  readonly #trails = new LruMap<number, Trail>(DELEGATION_MEMORY_MAX);

  constructor(view: LeaderView) {
    this.#view = view;
  }

  /** Whether the directory is in a group that has slices now. */
  has(directory: number): boolean {
    return this.#activeGroupOf(directory) !== undefined;
  }

  /** The members of the directory's group. Undefined unless `has` is true. */
  members(directory: number): number[] | undefined {
    const group = this.#activeGroupOf(directory);
    return group && [...group.members.keys()];
  }

  /** When the session has last used the group. Undefined unless it is among `members`. */
  usedMs(session: number, directory: number): number | undefined {
    return this.#activeGroupOf(directory)?.members.get(session);
  }

  /** All directories of the groups of these units. */
  around(units: readonly number[]): number[] {
    return this.#activeGroupsOf(units).flatMap(({ directories }) => [...directories.keys()]);
  }

  /** A commit of the session is about to use the unit. */
  requested(session: number, unit: number): void {
    const now = this.#expire();
    const { changedMs, crossed, crossedMs } = this.#trailOf(session);
    if (now - changedMs > BUSY_MS || now - crossedMs > WRITER_MS) crossed.clear();
    const group = this.#groupOfMember(session);
    if (group?.directories.has(unit) === true) group.members.set(session, now);
  }

  /** A log entry of the session has made these changes. ThrashingGuard defines a stall. */
  applied(session: number, { inodes, edits }: ChangeSet, isBatch: boolean, isStall = false): void {
    const atMs = this.#expire();
    const trail = this.#trailOf(session);
    trail.changedMs = atMs;
    const group = this.#groupOfMember(session);
    for (const inode of inodes) {
      if (!isDirectory(inode.attr)) continue;
      const { ino, parent } = inode.attr;
      const present = this.#groupOf(ino);
      // A session outside the group would recall the directory from each time slice.
      if (present !== group || inode.removed) present?.directories.delete(ino);
      if (inode.removed || !hasNewData(inode)) continue;
      const last = this.#lastChanges.peek(ino);
      this.#lastChanges.set(ino, { session, atMs });
      if (group === undefined && this.#groups.size > 0) this.#outsiders.set(ino, { session, atMs });
      if (last === undefined || last.session === session || atMs - last.atMs > CROSSING_MS) continue;
      if (group?.members.has(last.session) === true) {
        if (!this.#hasOutsider(group, ino)) this.#crossed(group, { ino, parent });
      } else if (!isBatch && this.#roams(trail, { ino, parent }, last.session)) {
        this.#unite(session, last.session);
      }
    }
    if (group === undefined) return;
    const uses = edits.entries.filter(({ parent }) => group.directories.has(parent)).length;
    if (uses > 0) group.members.set(session, atMs);
    // Other members also wait while this one commits outside of the group.
    if (uses > 0 && isStall) group.thrashing.addStall(group.members.size, uses);
    else if (uses > 0 || !isBatch) group.thrashing.add(1, uses);
  }

  /** A slice of the session in these units begins. */
  sliceBegan(session: number, units: readonly number[]): void {
    const now = this.#view.timers.nowMs();
    for (const { members, thrashing } of this.#activeGroupsOf(units)) {
      members.set(session, now);
      thrashing.sliceBegan(1 + units.length / DIRECTORIES_PER_ENTRY, ROUNDS_JUDGED * members.size);
    }
  }

  /** Another session needs the directory. The time slices go on without it. */
  recalled(directory: number): void {
    this.#activeGroupOf(directory)?.directories.delete(directory);
  }

  /** Whether another session is busy in the directory. It would recall it from each time slice. */
  #hasOutsider({ members }: Group, directory: number): boolean {
    const last = this.#outsiders.peek(directory);
    return (
      last !== undefined && !members.has(last.session) && this.#view.timers.nowMs() - last.atMs <= BUSY_MS
    );
  }

  /** Notes a crossing. A rival that has stood still since the last one does not work beside it. */
  #roams(trail: Trail, directory: Directory, rival: number): boolean {
    if (this.#trailOf(rival).changedMs <= trail.crossedMs) return false;
    trail.crossed.set(directory.ino, directory);
    trail.crossedMs = trail.changedMs;
    return isRoaming(trail);
  }

  #unite(session: number, rival: number): void {
    const { timers, takesSlices, rootOf } = this.#view;
    // Members with different subtrees would recall directories that they cannot get.
    if (!takesSlices(session) || !takesSlices(rival) || rootOf(session) !== rootOf(rival)) return;
    const [own, other] = [this.#groupOfMember(session), this.#groupOfMember(rival)];
    if (other === undefined && !isRoaming(this.#trailOf(rival))) return;
    const group = other ?? own ?? newGroup(timers);
    if (!this.#groups.has(group)) this.#view.counters.contentionGroups++;
    this.#groups.add(group);
    if (own !== undefined && own !== group) {
      this.#groups.delete(own);
      for (const [member, usedMs] of own.members) group.members.set(member, usedMs);
      for (const directory of own.directories.keys()) this.#add(group, directory);
    }
    group.members.set(session, timers.nowMs()).set(rival, timers.nowMs());
    assert(this.#groupOfMember(session) === this.#groupOfMember(rival), 'a session is in one group');
    for (const { crossed } of [this.#trailOf(session), this.#trailOf(rival)]) {
      while (crossed.size > 0) this.#crossed(group, crossed.takeOldest()!);
    }
  }

  /** Crossings in a few siblings add all. Each of the others would cost a recall and a commit. */
  #crossed(group: Group, { ino, parent }: Directory): void {
    if (group.directories.has(ino)) group.directories.set(ino, this.#view.timers.nowMs());
    if (!this.#add(group, ino)) return;
    const siblings = getOrInsert(group.parents, parent, () => new Set()).add(ino);
    if (siblings.size < CROSSED_SIBLINGS_MIN) return;
    siblings.clear();
    void this.#view.subdirectories(parent, GROUP_DIRECTORIES_MAX).then((found) => {
      for (const sibling of found) {
        const holder = this.#view.holderOf(sibling);
        if (holder === undefined || group.members.has(holder)) this.#add(group, sibling);
      }
    });
  }

  /** Returns false if the directory is in a group already. */
  #add({ directories }: Group, directory: number): boolean {
    if (this.#groupOf(directory) !== undefined) return false;
    directories.set(directory, this.#view.timers.nowMs());
    return true;
  }

  /** Forgets idle members and directories, and groups with a single member. Returns the time. */
  #expire(): number {
    const now = this.#view.timers.nowMs();
    for (const group of this.#groups) {
      for (const [member, usedMs] of group.members) {
        if (now - usedMs > WRITER_MS) group.members.delete(member);
      }
      if (group.members.size < 2) this.#groups.delete(group);
      for (const oldest of group.directories.keys()) {
        if (now - group.directories.peek(oldest)! <= CROSSING_MS) break;
        group.directories.delete(oldest);
      }
    }
    return now;
  }

  #trailOf(session: number): Trail {
    const blank = (): Trail => ({ changedMs: 0, crossed: new LruMap(CROSSED_DIRECTORIES_MIN), crossedMs: 0 });
    return getOrInsert(this.#trails, session, blank);
  }

  #groupOfMember(session: number): Group | undefined {
    for (const group of this.#groups) if (group.members.has(session)) return group;
    return undefined;
  }

  #groupOf(directory: number): Group | undefined {
    for (const group of this.#groups) if (group.directories.has(directory)) return group;
    return undefined;
  }

  #activeGroupOf(directory: number): Group | undefined {
    const group = this.#groupOf(directory);
    return group !== undefined && hasSlices(group) ? group : undefined;
  }

  #activeGroupsOf(units: readonly number[]): Group[] {
    return [...new Set(units.flatMap((unit) => this.#activeGroupOf(unit) ?? []))];
  }
}

const newGroup = (clock: LeaderView['timers']): Group => ({
  members: new Map(),
  directories: new LruMap(GROUP_DIRECTORIES_MAX),
  parents: new LruMap(GROUP_DIRECTORIES_MAX),
  thrashing: new ThrashingGuard(clock),
});

const hasSlices = ({ members, directories, thrashing }: Group): boolean =>
  !thrashing.isPaused && members.size <= MEMBERS_MAX && members.size * directories.size <= ROUND_GRANTS_MAX;

const isRoaming = ({ crossed }: Trail): boolean => crossed.size >= CROSSED_DIRECTORIES_MIN;

import { LruMap } from '../../../base/lru-map.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import { Pools, type PoolsComponents } from './pools.ts';
import { BUSY_MS, MEMBERS_MAX, usesIn, WRITER_MS } from './turn-units.ts';
import { TurnYield } from './turn-yield.ts';

/** A writer is busy after so many changes in a row. An atomic save has fewer. */
export const BUSY_CHANGES_MIN = 6;
/** Changes are in a row if each comes within this time after the one before. */
const ROW_GAP_MS_MAX = 50;
/** Or within so many times the wait for a commit. On a slow link, lookups fill the gap. */
const ROW_GAP_COMMITS_MAX = 4;
/** Some commits wait for no recall, and tell nothing about the link. So a wait fades slowly. */
const COMMIT_MS_DECAY = 0.75;
/**
 * A writer that is not busy prevents turns until others have waited for so many commits there. That
 * costs them about as much as the recall before its next change.
 */
export const WRITER_COMMITS = 8;
/** The units that one turn brings, beside those of a pool. */
const UNITS_PER_TURN_MAX = 8;
/**
 * With more writers, a log entry counts against turns once for each of its units. So many
 * are faster side by side if they sync each file.
 */
const FEW_WRITERS_MAX = 4;

export interface SharingComponents extends PoolsComponents {
  /** For how long GrantPolicy does not delegate a directory. */
  readonly pauseLeftMs: (directory: number) => number;
}

interface Writer {
  /** In a row. */
  changes: number;
  lastMs: number;
  askedMs: number;
  /** The value of `commits` of the unit at its last change. */
  lastCommit: number;
  /** When its last turn began, or it got a lock. The wait for that was no pause of the program. */
  resumedMs: number;
  /** How long its commits have lately waited for their answers. */
  commitMs: number;
}

interface Unit {
  readonly writers: Map<number, Writer>;
  /** The number of calls of `asked`. */
  commits: number;
  /** The session that has got the last turn. */
  lastTurn: number | undefined;
  /** Only turns between several writers pause. */
  readonly yield: TurnYield;
  /** That of another unit of its turns. It replaces `yield` until all writers have left. */
  jointYield?: TurnYield | undefined;
}

const yieldOf = (unit: Unit): TurnYield => unit.jointYield ?? unit.yield;

/** The units of a turn pause together. Turns in only one end of a rename would be poor. */
function joinYields([first, ...others]: readonly Unit[]): void {
  if (first === undefined) return;
  const joint = yieldOf(first);
  if (others.some((unit) => yieldOf(unit) !== joint)) joint.restart();
  for (const unit of others) unit.jointYield = joint;
}

/** Whether a writer has probably made its last change for a while. */
function hasLeft({ writers, commits }: Unit, session: number): boolean {
  const { changes, lastCommit } = writers.get(session)!;
  return changes < BUSY_CHANGES_MIN && commits - lastCommit >= WRITER_COMMITS;
}

/**
 * Guesses whether the writers of a unit are faster if they take turns. A writer is a session that
 * has used the unit lately, as `turn-units.ts` defines it. A member is a writer that gets turns.
 *
 * Only busy writers are members. A session that makes a change now and then recalls the unit. The
 * turns stop for a few commits, unless it has `raced`. A wrong guess costs time, and never
 * correctness.
 *
 * While a directory is in a pool with turns, Pools decides about it.
 */
export class Sharing {
  readonly #c: SharingComponents;
  readonly #pools: Pools;
  readonly #units = new LruMap<number, Unit>(DELEGATION_MEMORY_MAX);
  /** The last units in which each session was busy. */
  readonly #recent = new LruMap<number, LruMap<number, true>>(DELEGATION_MEMORY_MAX);
  /** The last commit of each session that has changed entries. */
  readonly #lastCommits = new LruMap<number, { directories: readonly number[]; atMs: number }>(
    DELEGATION_MEMORY_MAX,
  );

  constructor(components: SharingComponents) {
    this.#c = components;
    this.#pools = new Pools(components);
  }

  /** A commit of the session is about to use the unit. The commit may still fail. */
  asked(session: number, ino: number): void {
    this.#pools.asked(session, ino);
    if (this.#pools.has(ino)) return;
    const unit = this.#units.get(ino) ?? this.#add(ino);
    const writer = this.#writer(unit, session);
    const rowGapMs = Math.min(Math.max(ROW_GAP_MS_MAX, ROW_GAP_COMMITS_MAX * writer.commitMs), BUSY_MS);
    const gapMs = writer.changes < BUSY_CHANGES_MIN ? rowGapMs : BUSY_MS;
    const now = this.#c.timers.nowMs();
    const returns = writer.changes > 0 && now - writer.lastMs <= BUSY_MS;
    writer.changes = now - Math.max(writer.lastMs, writer.resumedMs) <= gapMs ? writer.changes + 1 : 1;
    // In a further unit, the commits of members never meet, and each wait would end their row.
    if (returns && writer.changes < BUSY_CHANGES_MIN && this.#isInTurn(session)) {
      writer.changes = BUSY_CHANGES_MIN;
    }
    writer.lastMs = now;
    writer.askedMs = now;
    writer.lastCommit = ++unit.commits;
    if (writer.changes >= BUSY_CHANGES_MIN) this.#recentOf(session).set(ino, true);
  }

  #isInTurn(session: number): boolean {
    return this.#lastTurnsOf(session).some((ino) => this.hasTurns(ino));
  }

  /** The commit that the session has `asked` for is answered. Its wait was no pause. */
  answered(session: number, ino: number): void {
    const writer = this.#unpooled(ino)?.writers.get(session);
    if (writer === undefined) return;
    writer.lastMs = this.#c.timers.nowMs();
    writer.commitMs = Math.max(writer.lastMs - writer.askedMs, COMMIT_MS_DECAY * writer.commitMs);
  }

  /** The session has waited in the queue of a lock. A longer wait means long locks. */
  lockGranted(session: number, file: number): void {
    const writer = this.#units.peek(file)?.writers.get(session);
    const now = this.#c.timers.nowMs();
    if (writer !== undefined && now - writer.lastMs <= BUSY_MS) writer.resumedMs = now;
  }

  /**
   * A commit of the session in these directories is answered. Returns whether it has met that of
   * another writer. A session that comes straight from other directories does so only by chance.
   */
  noteCommit(session: number, directories: readonly number[]): boolean {
    if (directories.length === 0) return false;
    const last = this.#lastCommits.peek(session);
    const atMs = this.#c.timers.nowMs();
    this.#lastCommits.set(session, { directories, atMs });
    const isFirst = last === undefined || atMs - last.atMs > BUSY_MS;
    const stays = isFirst || directories.some((ino) => last.directories.includes(ino));
    return stays && directories.some((ino) => this.#isFollowed(session, ino));
  }

  /** Whether another writer has `asked` since the session did. False among too many for turns. */
  #isFollowed(session: number, ino: number): boolean {
    const writers = this.#unpooled(ino)?.writers;
    const own = writers?.get(session);
    if (writers === undefined || own === undefined || writers.size > MEMBERS_MAX) return false;
    return [...writers.values()].some((writer) => writer !== own && writer.askedMs >= own.askedMs);
  }

  /**
   * The commit of the session has met that of another writer, so both are busy. Each would need
   * long for enough changes in a row, and the loser of a race for names would hardly have them.
   */
  raced(session: number, ino: number): void {
    const writers = this.#unpooled(ino)?.writers;
    const loser = writers?.get(session);
    if (writers === undefined || loser === undefined) return;
    const rivals = [...writers].filter(([, { lastMs }]) => loser.askedMs - lastMs <= ROW_GAP_MS_MAX);
    if (rivals.length < 2) return;
    for (const [rival, writer] of rivals) {
      writer.changes = Math.max(writer.changes, BUSY_CHANGES_MIN);
      this.#recentOf(rival).set(ino, true);
    }
  }

  /** A log entry of the session has made these changes. `isBatch`: it has not `asked` for them. */
  applied(session: number, changes: ChangeSet, isBatch: boolean): void {
    this.#pools.applied(session, changes, isBatch);
    const isVisit = (file: number, directory: number): boolean => {
      if (this.#units.peek(directory)?.lastTurn !== session || this.isWriter(session, file)) return false;
      // The session becomes a writer of the file, so its next change there is no visit.
      if (!this.#units.has(file)) this.#add(file);
      return true;
    };
    const charged = new Set<TurnYield>();
    for (const [ino, made] of usesIn(changes, isVisit)) {
      const unit = this.#unpooled(ino);
      if (unit === undefined) continue;
      const isCharged = charged.has(yieldOf(unit)) && unit.writers.size <= FEW_WRITERS_MAX;
      yieldOf(unit).add(isCharged ? 0 : 1, made);
      charged.add(yieldOf(unit));
      const writer = this.#used(unit, session);
      if (isBatch) writer.changes += made;
    }
  }

  /** The session has decided so many lock requests itself, in its turns. */
  locked(session: number, requests: number): void {
    const units = this.#lastTurnsOf(session).map((ino) => this.#units.peek(ino)!);
    for (const unit of units) this.#used(unit, session).changes += requests;
    for (const each of new Set(units.map(yieldOf))) each.add(0, requests);
  }

  /** The units whose last turn the session has got. */
  #lastTurnsOf(session: number): number[] {
    const recent = [...(this.#recent.peek(session)?.keys() ?? [])];
    return recent.filter((ino) => this.#units.peek(ino)?.lastTurn === session);
  }

  #used(unit: Unit, session: number): Writer {
    const writer = this.#writer(unit, session);
    writer.lastCommit = unit.commits;
    writer.lastMs = this.#c.timers.nowMs();
    return writer;
  }

  /** A recall outside of the turns. They stop, so that its cause can use the unit. */
  recalled(ino: number): void {
    this.#pools.recalled(ino);
    for (const writer of this.#units.peek(ino)?.writers.values() ?? []) {
      writer.changes = Math.min(writer.changes, 1);
    }
  }

  /** A turn of the session in these units begins. Its grant is a log entry. */
  turned(session: number, inos: readonly number[]): void {
    const units = inos.flatMap((ino) => this.#unpooled(ino) ?? []);
    for (const unit of units) {
      this.#writer(unit, session).resumedMs = this.#c.timers.nowMs();
      unit.lastTurn = session;
    }
    joinYields(units.filter(({ writers }) => writers.size > 1));
    for (const each of new Set(units.map(yieldOf))) each.turned();
    this.#pools.turned(session, inos);
  }

  /** Whether the session has used the unit within WRITER_MS. */
  isWriter(session: number, ino: number): boolean {
    const unit = this.#units.peek(ino);
    return unit !== undefined && this.#writersOf(unit).includes(session);
  }

  /** Whether the session is a member, and has used the unit a moment ago. */
  wantsTurn(session: number, ino: number): boolean {
    const lastMs = this.#pools.usedMs(session, ino) ?? this.#units.peek(ino)?.writers.get(session)?.lastMs;
    const isRecent = lastMs !== undefined && this.#c.timers.nowMs() - lastMs <= BUSY_MS;
    return isRecent && this.members(ino).includes(session);
  }

  /** Whether several sessions take turns there. */
  hasTurns(ino: number): boolean {
    return this.members(ino).length > 1;
  }

  /** One busy writer is a member only while GrantPolicy would not delegate the directory to it. */
  members(ino: number): number[] {
    const pooled = this.#pools.members(ino);
    if (pooled !== undefined) return pooled;
    const unit = this.#units.peek(ino);
    if (unit === undefined) return [];
    const sessions = this.#writersOf(unit).filter((session) => !hasLeft(unit, session));
    const needsNone = sessions.length === 1 ? this.#c.pauseLeftMs(ino) === 0 : yieldOf(unit).isPaused;
    if (needsNone || sessions.length > MEMBERS_MAX) return [];
    const isMember = (session: number): boolean =>
      unit.writers.get(session)!.changes >= BUSY_CHANGES_MIN && this.#c.takesTurns(session);
    return sessions.every(isMember) ? sessions : [];
  }

  /**
   * `needed`, and the other units in which the session wants a turn. A queue of jobs has
   * several, and two members that hold one each would both stand still.
   */
  unitsOfTurn(session: number, needed: readonly number[]): number[] {
    const recent = this.#recentOf(session);
    for (const ino of needed) recent.set(ino, true);
    const others = this.wantedUnits(session);
    return [...new Set([...needed, ...others, ...this.#pools.around([...needed, ...others])])];
  }

  /** Those of the session's last units in which it wants a turn. */
  wantedUnits(session: number): number[] {
    return [...this.#recentOf(session).keys()].filter((ino) => this.wantsTurn(session, ino));
  }

  /** For how long a recall of the unit is likely. 0: it is not. */
  sharedMs(ino: number): number {
    const unit = this.#units.peek(ino);
    const isShared = this.#pools.has(ino) || (unit !== undefined && this.#writersOf(unit).length > 1);
    return Math.ceil(Math.max(isShared ? WRITER_MS : 0, this.#c.pauseLeftMs(ino)));
  }

  #unpooled(ino: number): Unit | undefined {
    return this.#pools.has(ino) ? undefined : this.#units.peek(ino);
  }

  #recentOf(session: number): LruMap<number, true> {
    const recent = this.#recent.get(session) ?? new LruMap<number, true>(UNITS_PER_TURN_MAX);
    this.#recent.set(session, recent);
    return recent;
  }

  #add(ino: number): Unit {
    const unit = {
      writers: new Map(),
      commits: 0,
      lastTurn: undefined,
      yield: new TurnYield(this.#c.timers),
    };
    this.#units.set(ino, unit);
    return unit;
  }

  #writer(unit: Unit, session: number): Writer {
    const known = unit.writers.get(session);
    if (known !== undefined) return known;
    if (this.#writersOf(unit).length === 0) unit.jointYield = undefined;
    const now = this.#c.timers.nowMs();
    const writer = {
      changes: 0,
      lastMs: now,
      askedMs: now,
      resumedMs: now,
      commitMs: 0,
      lastCommit: unit.commits,
    };
    unit.writers.set(session, writer);
    return writer;
  }

  /** Forgets the sessions that are no writers any more, and returns the others. */
  #writersOf({ writers }: Unit): number[] {
    const now = this.#c.timers.nowMs();
    for (const [session, { lastMs }] of writers) if (now - lastMs > WRITER_MS) writers.delete(session);
    return [...writers.keys()];
  }
}

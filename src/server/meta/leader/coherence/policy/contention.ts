import { getOrInsert } from '../../../../../base/get-or-insert.ts';
import { LruMap } from '../../../../../base/lru-map.ts';
import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import { DELEGATION_MEMORY_MAX } from '../../../limits.ts';
import type { LeaderView, PolicyEvent } from './policy.ts';
import { ThrashingGuard } from './thrashing.ts';
import { BUSY_MS, directoriesUsedBy, MEMBERS_MAX, usesIn, WRITER_MS, writesOneFile } from './units.ts';

/** Number of consecutive changes that make a writer busy. An atomic save has fewer. */
export const BUSY_CHANGES_MIN = 6;
/** Changes are consecutive if each comes within this time after the one before. */
const CHANGE_GAP_MS_MAX = 50;
/** The gap may also last as long as this number of commits. On a slow link, lookups fill it. */
const CHANGE_GAP_COMMITS_MAX = 4;
/** Some commits wait for no recall, and tell nothing about the link. So a wait fades slowly. */
const COMMIT_MS_DECAY = 0.75;
/**
 * Number of commits of other writers for which a writer that is not busy prevents time slices.
 * These commits cost about as much as the recall before its next change.
 */
export const WRITER_COMMITS = 8;
/** Number of units that one slice brings. */
const UNITS_PER_SLICE_MAX = 8;

interface Writer {
  /** Number of consecutive changes. */
  changes: number;
  lastMs: number;
  askedMs: number;
  /** The value of `commits` of the unit at its last change. */
  lastCommit: number;
  /** When the writer last got a slice or a lock. The wait for that was no pause of the program. */
  resumedMs: number;
  /** How long its commits have lately waited for their answers. */
  commitMs: number;
  /** It has taken locks in a slice. */
  hasLocked: boolean;
}

interface Unit {
  readonly writers: Map<number, Writer>;
  /** Number of commits that were requested in the unit. */
  commits: number;
  /** The session that has got the last slice. */
  lastSlice: number | undefined;
  /** Entries of the unit have changed, so it is a directory. */
  hasEntries?: true;
  /** Only slices between several writers pause. */
  readonly guard: ThrashingGuard;
  /** The guard of another unit of its time slices. It applies until all writers have left. */
  jointGuard?: ThrashingGuard | undefined;
}

const guardOf = (unit: Unit): ThrashingGuard => unit.jointGuard ?? unit.guard;

/** The units of a slice pause together. Slices in only one end of a rename would thrash. */
function joinGuards(units: readonly Unit[]): void {
  const shared = units.filter(({ writers }) => writers.size > 1);
  if (shared.length < 2) return;
  const joint = guardOf(shared.find(({ jointGuard }) => jointGuard !== undefined) ?? shared[0]!);
  if (shared.some((unit) => guardOf(unit) !== joint)) joint.restart();
  for (const unit of shared) unit.jointGuard = joint;
  joint.isMixed = shared.some(({ writers }) => writers.size !== shared[0]!.writers.size);
}

/** Whether a writer has probably made its last change for a while. */
function hasLeft({ writers, commits }: Unit, session: number): boolean {
  const { changes, lastCommit } = writers.get(session)!;
  return changes < BUSY_CHANGES_MIN && commits - lastCommit >= WRITER_COMMITS;
}

/**
 * Predicts whether the writers of a unit are faster with time slices. A writer is a session that
 * has used the unit lately, as `units.ts` defines it. A member is a writer that gets slices.
 *
 * Only busy writers are members. A session that makes a change now and then recalls the unit. The
 * slices stop for a few commits, unless it has raced with a member.
 */
export class Contention {
  readonly #view: LeaderView;
  /** For how long GrantChoice does not delegate a directory. */
  readonly #pauseLeftMs: (directory: number) => number;
  readonly #units = new LruMap<number, Unit>(DELEGATION_MEMORY_MAX);
  /** The last units in which each session was busy. */
  readonly #recent = new LruMap<number, LruMap<number, true>>(DELEGATION_MEMORY_MAX);
  /** The last commit of each session that has changed entries. */
  readonly #lastCommits = new LruMap<number, { directories: readonly number[]; atMs: number }>(
    DELEGATION_MEMORY_MAX,
  );

  constructor(view: LeaderView, pauseLeftMs: (directory: number) => number) {
    this.#view = view;
    this.#pauseLeftMs = pauseLeftMs;
  }

  observe(event: PolicyEvent): void {
    const { kind } = event;
    if (kind === 'requested') this.#commitRequested(event.session, event.units);
    else if (kind === 'applied') this.#applied(event.session, event.changes, event.isBatch);
    else if (kind === 'lockGranted') this.#lockGranted(event.session, event.file);
    else if (kind === 'lockedLocally') this.#locked(event.session, event.requests);
    else if (kind === 'sliceBegan') this.#sliceBegan(event.session, event.units);
    else if (kind === 'recalled') this.#recalled(event.ino);
    else if (kind === 'answered') {
      const { session, units, ops, hasLostRace } = event;
      for (const ino of units) this.#answered(session, ino);
      const hasMet = this.#noteCommit(session, directoriesUsedBy(ops));
      if (hasMet || hasLostRace) for (const ino of units) this.#raced(session, ino);
    }
  }

  /** A writer that is busy in one end of a rename is busy in both. Its slices need both. */
  #commitRequested(session: number, inos: readonly number[]): void {
    for (const ino of inos) this.#requested(session, ino);
    const used = inos.filter((ino) => this.#units.peek(ino)?.hasEntries === true);
    if (used.length < 2) return;
    const units = used.map((ino) => this.#units.peek(ino)!);
    const writers = units.map((unit) => this.#writer(unit, session));
    if (writers.every(({ changes }) => changes < BUSY_CHANGES_MIN)) return;
    for (const writer of writers) writer.changes = Math.max(writer.changes, BUSY_CHANGES_MIN);
    for (const ino of used) this.#recentOf(session).set(ino, true);
    joinGuards(units);
  }

  #requested(session: number, ino: number): void {
    const unit = this.#units.get(ino) ?? this.#add(ino);
    const writer = this.#writer(unit, session);
    const firstGapMs = Math.min(
      Math.max(CHANGE_GAP_MS_MAX, CHANGE_GAP_COMMITS_MAX * writer.commitMs),
      BUSY_MS,
    );
    const gapMs = writer.changes < BUSY_CHANGES_MIN ? firstGapMs : BUSY_MS;
    const now = this.#view.timers.nowMs();
    const returns = writer.changes > 0 && now - writer.lastMs <= BUSY_MS;
    writer.changes = now - Math.max(writer.lastMs, writer.resumedMs) <= gapMs ? writer.changes + 1 : 1;
    // In a further unit, the commits of members never meet, and each wait would end the sequence.
    if (returns && writer.changes < BUSY_CHANGES_MIN && this.#isInSlice(session)) {
      writer.changes = BUSY_CHANGES_MIN;
    }
    writer.lastMs = now;
    writer.askedMs = now;
    writer.lastCommit = ++unit.commits;
    if (writer.changes >= BUSY_CHANGES_MIN) this.#recentOf(session).set(ino, true);
  }

  #isInSlice(session: number): boolean {
    return this.#lastSlicesOf(session).some((ino) => this.hasSlices(ino));
  }

  /** The wait for the answer to a commit was no pause of the program. */
  #answered(session: number, ino: number): void {
    const writer = this.#units.peek(ino)?.writers.get(session);
    if (writer === undefined) return;
    writer.lastMs = this.#view.timers.nowMs();
    writer.commitMs = Math.max(writer.lastMs - writer.askedMs, COMMIT_MS_DECAY * writer.commitMs);
  }

  /** The session has waited in the queue of a lock. A longer wait means long locks. */
  #lockGranted(session: number, file: number): void {
    const writer = this.#units.peek(file)?.writers.get(session);
    const now = this.#view.timers.nowMs();
    if (writer !== undefined && now - writer.lastMs <= BUSY_MS) writer.resumedMs = now;
  }

  /**
   * A commit of the session in these directories is answered. Returns whether it has met that of
   * another writer. A session that comes straight from other directories does so only by chance.
   */
  #noteCommit(session: number, directories: readonly number[]): boolean {
    if (directories.length === 0) return false;
    const last = this.#lastCommits.peek(session);
    const atMs = this.#view.timers.nowMs();
    this.#lastCommits.set(session, { directories, atMs });
    const isFirst = last === undefined || atMs - last.atMs > BUSY_MS;
    const stays = isFirst || directories.some((ino) => last.directories.includes(ino));
    return stays && directories.some((ino) => this.#isFollowed(session, ino));
  }

  /** Whether another writer has requested a commit since. False above MEMBERS_MAX writers. */
  #isFollowed(session: number, ino: number): boolean {
    const writers = this.#units.peek(ino)?.writers;
    const own = writers?.get(session);
    if (writers === undefined || own === undefined || writers.size > MEMBERS_MAX) return false;
    return [...writers.values()].some((writer) => writer !== own && writer.askedMs >= own.askedMs);
  }

  /**
   * The commit of the session has met that of another writer, so both are busy. Each would need
   * long for enough consecutive changes. The loser of a race for names would hardly get them.
   */
  #raced(session: number, ino: number): void {
    const writers = this.#units.peek(ino)?.writers;
    const loser = writers?.get(session);
    if (writers === undefined || loser === undefined) return;
    const rivals = [...writers].filter(([, { lastMs }]) => loser.askedMs - lastMs <= CHANGE_GAP_MS_MAX);
    if (rivals.length < 2) return;
    for (const [rival, writer] of rivals) {
      writer.changes = Math.max(writer.changes, BUSY_CHANGES_MIN);
      this.#recentOf(rival).set(ino, true);
    }
  }

  #applied(session: number, changes: ChangeSet, isBatch: boolean): void {
    const isVisit = (file: number, directory: number): boolean => {
      if (this.#units.peek(directory)?.lastSlice !== session || this.isWriter(session, file)) return false;
      // The session becomes a writer of the file, so its next change there is no visit.
      if (!this.#units.has(file)) this.#add(file);
      return true;
    };
    const uses = usesIn(changes, isVisit);
    // A slice may have got its units one by one.
    if (isBatch) {
      joinGuards(
        [...uses.keys()]
          .flatMap((ino) => this.#units.peek(ino) ?? [])
          .filter(({ lastSlice }) => lastSlice === session),
      );
    } else {
      for (const ino of this.#lastSlicesOf(session)) guardOf(this.#units.peek(ino)!).committedOutside();
    }
    const charges = new Map<ThrashingGuard, number>();
    const blocked = new Set<ThrashingGuard>();
    for (const [ino, made] of uses) {
      const unit = this.#units.peek(ino);
      if (unit === undefined) continue;
      const writer = this.#used(unit, session);
      if (isBatch) writer.changes += made;
      if (changes.edits.entries.some(({ parent }) => parent === ino)) unit.hasEntries = true;
      charges.set(guardOf(unit), (charges.get(guardOf(unit)) ?? 0) + made);
      // Writers that take locks wait for each other without slices too.
      if (!writer.hasLocked && this.#writersOf(unit).length > 1) blocked.add(guardOf(unit));
    }
    for (const [guard, made] of charges) guard.add(1, made);
    if (isBatch && writesOneFile(changes)) for (const guard of blocked) guard.synced();
  }

  #locked(session: number, requests: number): void {
    const units = this.#lastSlicesOf(session).map((ino) => this.#units.peek(ino)!);
    for (const unit of units) {
      const writer = this.#used(unit, session);
      writer.changes += requests;
      writer.hasLocked = true;
    }
    for (const each of new Set(units.map(guardOf))) each.add(0, requests);
  }

  /** The units whose last slice the session has got. */
  #lastSlicesOf(session: number): number[] {
    const recent = [...(this.#recent.peek(session)?.keys() ?? [])];
    return recent.filter((ino) => this.#units.peek(ino)?.lastSlice === session);
  }

  #used(unit: Unit, session: number): Writer {
    const writer = this.#writer(unit, session);
    writer.lastCommit = unit.commits;
    writer.lastMs = this.#view.timers.nowMs();
    return writer;
  }

  /** A recall outside of the slices. They stop, so that its cause can use the unit. */
  #recalled(ino: number): void {
    for (const writer of this.#units.peek(ino)?.writers.values() ?? []) {
      writer.changes = Math.min(writer.changes, 1);
    }
  }

  #sliceBegan(session: number, inos: readonly number[]): void {
    const units = inos.flatMap((ino) => this.#units.peek(ino) ?? []);
    for (const unit of units) {
      this.#writer(unit, session).resumedMs = this.#view.timers.nowMs();
      unit.lastSlice = session;
    }
    joinGuards(units);
    for (const each of new Set(units.map(guardOf))) each.sliceBegan();
  }

  /** Whether the session has used the unit within WRITER_MS. */
  isWriter(session: number, ino: number): boolean {
    const unit = this.#units.peek(ino);
    return unit !== undefined && this.#writersOf(unit).includes(session);
  }

  /** Whether the session is a member, and has used the unit a moment ago. */
  wantsSlice(session: number, ino: number): boolean {
    const lastMs = this.#units.peek(ino)?.writers.get(session)?.lastMs;
    const isRecent = lastMs !== undefined && this.#view.timers.nowMs() - lastMs <= BUSY_MS;
    return isRecent && this.members(ino).includes(session);
  }

  /** Whether the slices of the unit pause, and several writers still use it. */
  isPaused(ino: number): boolean {
    const unit = this.#units.peek(ino);
    return unit !== undefined && guardOf(unit).isPaused && this.#writersOf(unit).length > 1;
  }

  /** Whether several sessions take slices there. */
  hasSlices(ino: number): boolean {
    return this.members(ino).length > 1;
  }

  /** One busy writer is a member only while GrantChoice would not delegate the directory to it. */
  members(ino: number): number[] {
    const unit = this.#units.peek(ino);
    if (unit === undefined) return [];
    const sessions = this.#writersOf(unit).filter((session) => !hasLeft(unit, session));
    const needsNone = sessions.length === 1 ? this.#pauseLeftMs(ino) === 0 : guardOf(unit).isPaused;
    if (needsNone || sessions.length > MEMBERS_MAX) return [];
    const isMember = (session: number): boolean =>
      unit.writers.get(session)!.changes >= BUSY_CHANGES_MIN && this.#view.takesSlices(session);
    return sessions.every(isMember) ? sessions : [];
  }

  /**
   * The last units in which the session wants a time slice. A queue of jobs has several units, and
   * two members that hold one each would both stand still.
   */
  furtherUnits(session: number, needed: readonly number[] = []): number[] {
    const recent = this.#recentOf(session);
    for (const ino of needed) recent.set(ino, true);
    return [...recent.keys()].filter((ino) => this.wantsSlice(session, ino));
  }

  contendedMs(ino: number): number {
    const unit = this.#units.peek(ino);
    const isShared = unit !== undefined && this.#writersOf(unit).length > 1;
    return Math.ceil(Math.max(isShared ? WRITER_MS : 0, this.#pauseLeftMs(ino)));
  }

  #recentOf(session: number): LruMap<number, true> {
    return getOrInsert(this.#recent, session, () => new LruMap(UNITS_PER_SLICE_MAX));
  }

  #add(ino: number): Unit {
    const unit = {
      writers: new Map(),
      commits: 0,
      lastSlice: undefined,
      guard: new ThrashingGuard(this.#view.timers),
    };
    this.#units.set(ino, unit);
    return unit;
  }

  #writer(unit: Unit, session: number): Writer {
    const known = unit.writers.get(session);
    if (known !== undefined) return known;
    if (this.#writersOf(unit).length === 0) unit.jointGuard = undefined;
    const now = this.#view.timers.nowMs();
    const writer = {
      changes: 0,
      lastMs: now,
      askedMs: now,
      resumedMs: now,
      commitMs: 0,
      hasLocked: false,
      lastCommit: unit.commits,
    };
    unit.writers.set(session, writer);
    return writer;
  }

  /** Forgets the sessions that are no writers any more, and returns the others. */
  #writersOf({ writers }: Unit): number[] {
    const now = this.#view.timers.nowMs();
    for (const [session, { lastMs }] of writers) if (now - lastMs > WRITER_MS) writers.delete(session);
    return [...writers.keys()];
  }
}

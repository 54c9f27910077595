import { count } from '../../../base/counts.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { EntryEdit } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import { nextPause, type Pause } from './pause.ts';

/** A writer is busy after so many changes in a row. An atomic save has fewer. */
export const BUSY_CHANGES_MIN = 6;
/** Changes are in a row if each comes within this time after the one before. */
const ROW_GAP_MS_MAX = 50;
/** Or within so many times the wait for a commit. On a slow link, lookups fill the gap. */
const ROW_GAP_COMMITS_MAX = 4;
/** Some commits wait for no recall, and tell nothing about the link. So a wait fades slowly. */
const COMMIT_MS_DECAY = 0.75;
/** A busy writer stays busy for so long without a change. It may be waiting for its turn. */
const BUSY_MS = 250;
/** A session counts as a writer of a directory for so long after its last change there. */
export const WRITER_MS = 1_000;
/**
 * A writer that is not busy prevents turns until others have waited for so many commits there. That
 * costs them about as much as the recall before its next change.
 */
export const WRITER_COMMITS = 8;
/** More writers would wait too long for their turns. Their commits share the log's writes. */
const MEMBERS_MAX = 8;
/** The directories that one turn brings. */
const DIRECTORIES_PER_TURN_MAX = 8;
/** So many turns are judged together. */
export const TURNS_JUDGED = 8;
/** Turns go on if each log entry has brought so many edits. A commit without turns brings one. */
const EDITS_PER_ENTRY_MIN = 2;

export interface SharingComponents {
  readonly timers: Timers;
  readonly takesTurns: (session: number) => boolean;
  /** For how long GrantPolicy does not delegate a directory. */
  readonly pauseLeftMs: (directory: number) => number;
}

interface Writer {
  /** In a row. */
  changes: number;
  lastMs: number;
  askedMs: number;
  /** The value of `commits` of the directory at its last change. */
  lastCommit: number;
  /** When its last turn began. The wait for that was no pause of the program. */
  turnMs: number;
  /** How long its commits have lately waited for their answers. */
  commitMs: number;
}

interface Directory {
  readonly writers: Map<number, Writer>;
  /** The number of calls of `asked`. */
  commits: number;
  /** Since the last judgement. */
  yield: { turns: number; entries: number; edits: number };
  /** A time without turns between several writers. */
  pause: Pause | undefined;
}

/** Whether a writer has probably made its last change for a while. */
function hasLeft({ writers, commits }: Directory, session: number): boolean {
  const { changes, lastCommit } = writers.get(session)!;
  return changes < BUSY_CHANGES_MIN && commits - lastCommit >= WRITER_COMMITS;
}

/**
 * Guesses whether the writers of a directory are faster if they take turns. A writer is a session
 * that has changed the entries lately. A member is a writer that gets turns.
 *
 * Only busy writers are members. A session that makes a change now and then gets no turn. It
 * recalls the directory, and the turns stop for a few commits. A wrong guess costs time, and never
 * correctness.
 */
export class Sharing {
  readonly #c: SharingComponents;
  readonly #directories = new LruMap<number, Directory>(DELEGATION_MEMORY_MAX);
  /** The last directories in which each session was busy. */
  readonly #recent = new LruMap<number, LruMap<number, true>>(DELEGATION_MEMORY_MAX);

  constructor(components: SharingComponents) {
    this.#c = components;
  }

  /** A commit of the session is about to change the entries. The commit may still fail. */
  asked(session: number, ino: number): void {
    const directory = this.#directories.get(ino) ?? this.#add(ino);
    const writer = this.#writer(directory, session);
    const rowGapMs = Math.min(Math.max(ROW_GAP_MS_MAX, ROW_GAP_COMMITS_MAX * writer.commitMs), BUSY_MS);
    const gapMs = writer.changes < BUSY_CHANGES_MIN ? rowGapMs : BUSY_MS;
    const now = this.#c.timers.nowMs();
    writer.changes = now - Math.max(writer.lastMs, writer.turnMs) <= gapMs ? writer.changes + 1 : 1;
    writer.lastMs = now;
    writer.askedMs = now;
    writer.lastCommit = ++directory.commits;
    if (writer.changes >= BUSY_CHANGES_MIN) this.#recentOf(session).set(ino, true);
  }

  /** The commit that the session has `asked` for is answered. Its wait was no pause. */
  answered(session: number, ino: number): void {
    const writer = this.#directories.peek(ino)?.writers.get(session);
    if (writer === undefined) return;
    writer.lastMs = this.#c.timers.nowMs();
    writer.commitMs = Math.max(writer.lastMs - writer.askedMs, COMMIT_MS_DECAY * writer.commitMs);
  }

  /** A log entry of the session has made these edits. `isBatch`: it has not `asked` for them. */
  applied(session: number, edits: readonly EntryEdit[], isBatch: boolean): void {
    const byDirectory = new Map<number, number>();
    for (const { parent } of edits) count(byDirectory, parent, 1);
    for (const [ino, made] of byDirectory) {
      const directory = this.#directories.peek(ino);
      if (directory === undefined) continue;
      if (directory.yield.turns > 0) {
        directory.yield.entries++;
        directory.yield.edits += made;
      }
      const writer = this.#writer(directory, session);
      if (isBatch) writer.changes += made;
      writer.lastCommit = directory.commits;
      writer.lastMs = this.#c.timers.nowMs();
    }
  }

  /** A recall outside of the turns. They stop, so that its cause can use the directory. */
  recalled(ino: number): void {
    for (const writer of this.#directories.peek(ino)?.writers.values() ?? []) {
      writer.changes = Math.min(writer.changes, 1);
    }
  }

  /** A turn of the session begins. Its grant is a log entry. */
  turned(session: number, ino: number): void {
    const directory = this.#directories.peek(ino);
    if (directory === undefined) return;
    this.#writer(directory, session).turnMs = this.#c.timers.nowMs();
    const { turns, entries, edits } = directory.yield;
    const isJudged = turns >= TURNS_JUDGED;
    if (isJudged && edits < entries * EDITS_PER_ENTRY_MIN) {
      directory.pause = nextPause(directory.pause, this.#c.timers.nowMs());
      directory.yield = { turns: 0, entries: 0, edits: 0 };
    } else if (isJudged) directory.yield = { turns: 1, entries: 1, edits: 0 };
    else directory.yield = { turns: turns + 1, entries: entries + 1, edits };
  }

  /** Whether the session is a member, and has changed the entries a moment ago. */
  wantsTurn(session: number, ino: number): boolean {
    const lastMs = this.#directories.peek(ino)?.writers.get(session)?.lastMs;
    const isRecent = lastMs !== undefined && this.#c.timers.nowMs() - lastMs <= BUSY_MS;
    return isRecent && this.members(ino).includes(session);
  }

  /** One busy writer is a member only while GrantPolicy would not delegate the directory to it. */
  members(ino: number): number[] {
    const directory = this.#directories.peek(ino);
    if (directory === undefined) return [];
    const sessions = this.#writersOf(directory).filter((session) => !hasLeft(directory, session));
    const isPaused = this.#c.timers.nowMs() < (directory.pause?.untilMs ?? 0);
    const needsNone = sessions.length === 1 ? this.#c.pauseLeftMs(ino) === 0 : isPaused;
    if (needsNone || sessions.length > MEMBERS_MAX) return [];
    const isMember = (session: number): boolean =>
      directory.writers.get(session)!.changes >= BUSY_CHANGES_MIN && this.#c.takesTurns(session);
    return sessions.every(isMember) ? sessions : [];
  }

  /**
   * `needed`, and the other directories in which the session wants a turn. A queue of jobs has
   * several, and two members that hold one each would both stand still.
   */
  directoriesOfTurn(session: number, needed: readonly number[]): number[] {
    const recent = this.#recentOf(session);
    for (const ino of needed) recent.set(ino, true);
    const others = [...recent.keys()].filter((ino) => this.wantsTurn(session, ino));
    return [...new Set([...needed, ...others])];
  }

  /** For how long a recall of the directory is likely. 0: it is not. */
  sharedMs(ino: number): number {
    const directory = this.#directories.peek(ino);
    const isShared = directory !== undefined && this.#writersOf(directory).length > 1;
    return Math.ceil(Math.max(isShared ? WRITER_MS : 0, this.#c.pauseLeftMs(ino)));
  }

  #recentOf(session: number): LruMap<number, true> {
    const recent = this.#recent.get(session) ?? new LruMap<number, true>(DIRECTORIES_PER_TURN_MAX);
    this.#recent.set(session, recent);
    return recent;
  }

  #add(ino: number): Directory {
    const directory = {
      writers: new Map(),
      commits: 0,
      yield: { turns: 0, entries: 0, edits: 0 },
      pause: undefined,
    };
    this.#directories.set(ino, directory);
    return directory;
  }

  #writer(directory: Directory, session: number): Writer {
    const known = directory.writers.get(session);
    if (known !== undefined) return known;
    this.#writersOf(directory);
    const now = this.#c.timers.nowMs();
    const writer = {
      changes: 0,
      lastMs: now,
      askedMs: now,
      turnMs: now,
      commitMs: 0,
      lastCommit: directory.commits,
    };
    directory.writers.set(session, writer);
    return writer;
  }

  /** Forgets the sessions that are no writers any more, and returns the others. */
  #writersOf({ writers }: Directory): number[] {
    const now = this.#c.timers.nowMs();
    for (const [session, { lastMs }] of writers) if (now - lastMs > WRITER_MS) writers.delete(session);
    return [...writers.keys()];
  }
}

import { assert } from '../../../../base/assert.ts';
import { type Deferred, deferred, settlesWithin } from '../../../../base/async.ts';
import { SetMap } from '../../../../base/set-map.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { ORPHAN_QUERIES_MAX, ORPHAN_QUERY_TIMEOUT_MS } from '../../limits.ts';
import type { Session } from '../sessions/sessions.ts';

/** All sessions have answered, or have ended. */
export interface Answer {
  readonly inos: readonly number[];
  /** Those that a client may have open. */
  readonly open: ReadonlySet<number>;
}

/** When a session was last asked, and on which connection. */
interface Asked {
  readonly link: Session['link'];
  readonly atMs: number;
}

interface Query extends Answer {
  readonly id: number;
  readonly open: Set<number>;
  /** Sessions that have not answered. */
  readonly missing: Map<Session, Asked>;
}

/** The newest query, while `ask` waits for the sessions that are likely to answer soon. */
interface Wait {
  readonly sessions: Set<Session>;
  readonly query: Query;
  readonly ended: Deferred<void>;
}

/**
 * A client rests only with nothing open. By its second such ping it has no lease, so it must ask
 * before it opens a file, and a ping that ends the rest comes first.
 */
const mayHaveOpen = ({ restingPings }: Session): boolean => restingPings < 2;

/**
 * Asks all sessions which unlinked inodes they have open. An answer stays true, because an inode
 * without a name cannot be opened. So a query outlasts the absence of a session, and no moment is
 * needed at which all sessions are connected.
 *
 * An absent mount is not asked. It keeps the inodes that it had open by its last answers, such as
 * the temporary files of its programs.
 */
export class OpenQueries {
  readonly #timers: Timers;
  readonly #queries = new Map<number, Query>();
  readonly #byIno = new Map<number, Query>();
  /** For each inode, the sessions whose last answer has named it. */
  readonly #holders = new SetMap<number, Session>();
  #wait: Wait | undefined;
  #nextId = 1;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get full(): boolean {
    return this.#queries.size >= ORPHAN_QUERIES_MAX;
  }

  /** Resolves when all have answered, but for sessions that are absent or late. */
  async ask(present: Iterable<Session>, inos: readonly number[]): Promise<void> {
    assert(this.#wait === undefined, 'one query is waited for at a time');
    const sessions = [...present].filter(mayHaveOpen);
    const earlier = [...this.#queries.values()];
    const isPrompt = (session: Session): boolean =>
      session.link !== undefined && !earlier.some(({ missing }) => missing.has(session));
    const query: Query = { id: this.#nextId++, inos, open: new Set(), missing: new Map() };
    const wait: Wait = { sessions: new Set(sessions.filter(isPrompt)), query, ended: deferred() };
    this.#queries.set(query.id, query);
    for (const ino of inos) this.#byIno.set(ino, query);
    this.#wait = wait;
    for (const session of sessions) this.#send(query, session);
    if (wait.sessions.size > 0) {
      await settlesWithin(wait.ended.promise, ORPHAN_QUERY_TIMEOUT_MS, this.#timers);
    }
    this.#wait = undefined;
  }

  /** Repeats the queries for sessions that have a new connection, or have not answered in time. */
  repeat(): void {
    const lateMs = this.#timers.nowMs() - ORPHAN_QUERY_TIMEOUT_MS;
    for (const query of this.#queries.values()) {
      for (const [session, { link, atMs }] of query.missing) {
        if (session.link !== link || atMs <= lateMs) this.#send(query, session);
      }
    }
  }

  /** Removes and returns a query that has all its answers. */
  take(): Answer | undefined {
    for (const query of this.#queries.values()) {
      if (query.missing.size > 0) continue;
      this.#queries.delete(query.id);
      for (const ino of query.inos) {
        this.#byIno.delete(ino);
        if (this.#isKept(ino)) query.open.add(ino);
      }
      return query;
    }
    return undefined;
  }

  /** A mount that has rested is not asked either, and has nothing open. */
  #isKept(ino: number): boolean {
    for (const session of this.#holders.get(ino) ?? []) {
      if (session.expired || !mayHaveOpen(session)) this.#holders.remove(ino, session);
    }
    return this.#holders.has(ino);
  }

  onNamed(ino: number): void {
    this.#holders.delete(ino);
  }

  /** The inode has lost a name. Clients may have opened it by that name after their answers. */
  onUnlinked(ino: number): void {
    this.#byIno.get(ino)?.open.add(ino);
  }

  onReply(session: Session, queryId: number, open: readonly number[]): void {
    const query = this.#queries.get(queryId);
    if (query?.missing.delete(session) !== true) return;
    if (this.#holders.size > 0) for (const ino of query.inos) this.#holders.remove(ino, session);
    for (const ino of open) {
      if (this.#byIno.get(ino) !== query) continue;
      query.open.add(ino);
      this.#holders.add(ino, session);
    }
    if (this.#wait?.query === query) this.onDetached(session);
  }

  /** The session will not answer soon. */
  onDetached(session: Session): void {
    const wait = this.#wait;
    if (wait?.sessions.delete(session) && wait.sessions.size === 0) wait.ended.resolve();
  }

  /** The mount is absent, or its session has ended. No query waits for it any more. */
  onGone(session: Session): void {
    for (const { missing } of this.#queries.values()) missing.delete(session);
    this.onDetached(session);
  }

  close(): void {
    this.#wait?.ended.resolve();
  }

  #send({ id, inos, missing }: Query, session: Session): void {
    const { link } = session;
    missing.set(session, { link, atMs: this.#timers.nowMs() });
    link?.query({ queryId: id, inos: [...inos] });
  }
}

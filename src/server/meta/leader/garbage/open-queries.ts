import { assert } from '../../../../base/assert.ts';
import { type Deferred, deferred, settlesWithin } from '../../../../base/async.ts';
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
 * Asks all sessions which unlinked inodes they have open. An answer stays true, because an inode
 * without a name cannot be opened. So a query outlasts the absence of a session, and no moment is
 * needed at which all sessions are connected.
 */
export class OpenQueries {
  readonly #timers: Timers;
  readonly #queries = new Map<number, Query>();
  readonly #byIno = new Map<number, Query>();
  #wait: Wait | undefined;
  #nextId = 1;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get full(): boolean {
    return this.#queries.size >= ORPHAN_QUERIES_MAX;
  }

  /** Resolves when all have answered, but for sessions that are absent or late. */
  async ask(sessions: readonly Session[], inos: readonly number[]): Promise<void> {
    assert(this.#wait === undefined, 'one query is waited for at a time');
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
      for (const ino of query.inos) this.#byIno.delete(ino);
      return query;
    }
    return undefined;
  }

  /** The inode has lost a name. Clients may have opened it by that name after their answers. */
  onUnlinked(ino: number): void {
    this.#byIno.get(ino)?.open.add(ino);
  }

  onReply(session: Session, queryId: number, open: readonly number[]): void {
    const query = this.#queries.get(queryId);
    if (query?.missing.delete(session) !== true) return;
    for (const ino of open) if (this.#byIno.get(ino) === query) query.open.add(ino);
    if (this.#wait?.query === query) this.onDetached(session);
  }

  /** The session will not answer soon. */
  onDetached(session: Session): void {
    const wait = this.#wait;
    if (wait?.sessions.delete(session) && wait.sessions.size === 0) wait.ended.resolve();
  }

  /** A session has ended, so it has no inode open. */
  onExpired(session: Session): void {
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

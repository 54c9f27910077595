import { LruMap } from '../../../../../base/lru-map.ts';
import type { Clock } from '../../../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../../../limits.ts';

/** A session that has asked for a lock will probably ask again within this time. */
export const RIVAL_MS = 60_000;

interface Lockers {
  readonly last: number;
  readonly lastMs: number;
  /** When a session other than `last` has asked. */
  readonly otherMs: number;
}

/** Remembers the files that several sessions have asked to lock. Mounts escalate locks there. */
export class LockRivals {
  readonly #timers: Pick<Clock, 'nowMs'>;
  readonly #files = new LruMap<number, Lockers>(DELEGATION_MEMORY_MAX);

  constructor(timers: Pick<Clock, 'nowMs'>) {
    this.#timers = timers;
  }

  /** Returns for how long the session has a rival in the file. 0: it has none. */
  asked(session: number, ino: number): number {
    const nowMs = this.#timers.nowMs();
    const before = this.#files.peek(ino);
    const otherMs = (before?.last === session ? before.otherMs : before?.lastMs) ?? Number.NEGATIVE_INFINITY;
    this.#files.set(ino, { last: session, lastMs: nowMs, otherMs });
    return Math.max(0, Math.ceil(otherMs + RIVAL_MS - nowMs));
  }
}

import { type Deferred, deferred, settlesWithin } from '../../../../base/async.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { LOCK_HOLDER_WAIT_MS } from '../../limits.ts';
import type { Session } from './sessions.ts';
import { silenceOf } from './silent-clients.ts';

interface Question {
  readonly session: Session;
  readonly ino: number;
  readonly answered: Deferred<void>;
}

/**
 * Asks the holders of locks to finish their releases. The kernel tells a mount of the last close(2)
 * of a file only after that call has returned. So the cluster can have a lock that its program has
 * given up, and only the holder knows.
 *
 * No wait is longer than LOCK_HOLDER_WAIT_MS. The locks of a silent holder count as held.
 */
export class LockHolders {
  readonly #timers: Timers;
  /** Each belongs to a request in flight, so their number has the limit of those. */
  readonly #questions = new Map<number, Question>();
  /** Sessions that have let a question lapse, and have answered none since. */
  readonly #late = new WeakSet<Session>();
  #nextId = 1;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves when the session has finished the releases that were due, or has had its time. */
  async ask(session: Session, ino: number): Promise<void> {
    const id = this.#nextId++;
    session.link?.finishReleases({ id, ino });
    const leftMs = LOCK_HOLDER_WAIT_MS - silenceOf(session, this.#timers.nowMs());
    if (leftMs <= 0 || this.#late.has(session)) return;
    const answered = deferred<void>();
    this.#questions.set(id, { session, ino, answered });
    if (!(await settlesWithin(answered.promise, leftMs, this.#timers))) this.#late.add(session);
    this.#questions.delete(id);
  }

  answered(session: Session, id: number): void {
    this.#late.delete(session);
    const question = this.#questions.get(id);
    if (question?.session === session) question.answered.resolve();
  }

  /** The stream may be that of a new worker, which inherits the releases of the old one. */
  attached(session: Session): void {
    this.#late.delete(session);
    for (const [id, { session: asked, ino }] of this.#questions) {
      if (asked === session) session.link?.finishReleases({ id, ino });
    }
  }

  expired(session: Session): void {
    for (const question of this.#questions.values()) {
      if (question.session === session) question.answered.resolve();
    }
  }

  close(): void {
    for (const { answered } of this.#questions.values()) answered.resolve();
  }
}

import { type Deferred, deferred } from '../../../base/async.ts';
import type { Ino } from '../../../base/ids.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { LockEvent, MetaService } from '../../../ports/meta-service.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import { LOCK_POLL_MS } from '../limits.ts';

/** How the wait for a lock ended. `lost`: the session has ended, or the file was displaced. */
export type WaitEnd = 'granted' | 'lost' | 'cancelled';

interface Waiter {
  readonly ino: Ino;
  readonly ticket: number;
  readonly end: (how: WaitEnd) => void;
  /** The servers have queued the request. If they do not have it any more, the lock was granted. */
  queued: boolean;
  /** Resolves when the request is queued, or the wait has ended. */
  readonly answered: Deferred<void>;
  pollTimer: TimerHandle | undefined;
}

export interface LockWaitersComponents {
  readonly meta: Pick<MetaService, 'lockWaits'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly intents?: IntentLog | undefined;
}

/**
 * Lock requests that may have to wait, by ticket. The servers push a message for each grant. Such a
 * message can get lost with its stream. So the client also asks after each reconnection, and every
 * LOCK_POLL_MS.
 */
export class LockWaiters {
  readonly #c: LockWaitersComponents;
  readonly #waiters = new Map<number, Waiter>();
  #lastTicket: number;
  #reconnections = 0;

  constructor(components: LockWaitersComponents) {
    this.#c = components;
    this.#lastTicket = components.intents?.nextId ?? 0;
  }

  newTicket(): number {
    return ++this.#lastTicket;
  }

  /**
   * Must be called before the request is sent, because the grant may arrive before the answer.
   * `queued` must be called when the answer says that the request has to wait.
   */
  add(ino: Ino, ticket: number): { readonly ended: Promise<WaitEnd>; readonly queued: () => void } {
    const { promise: ended, resolve: end } = deferred<WaitEnd>();
    const waiter: Waiter = { ino, ticket, end, queued: false, answered: deferred(), pollTimer: undefined };
    this.#waiters.set(ticket, waiter);
    const since = this.#reconnections;
    const queued = (): void => {
      if (this.#waiters.get(ticket) !== waiter) return;
      waiter.queued = true;
      waiter.answered.resolve();
      // After a reconnection, the message about the grant may have been lost with the old stream.
      if (this.#reconnections !== since) this.#poll(waiter);
      else this.#arm(waiter);
    };
    return { ended, queued };
  }

  end(ticket: number, how: WaitEnd): void {
    const waiter = this.#waiters.get(ticket);
    if (waiter === undefined) return;
    this.#waiters.delete(ticket);
    waiter.pollTimer?.cancel();
    waiter.answered.resolve();
    waiter.end(how);
  }

  /** Waits for the answer to the request, and tells whether it has to wait then. Never rejects. */
  async isQueued(ticket: number): Promise<boolean> {
    await this.#waiters.get(ticket)?.answered.promise;
    return this.#waiters.has(ticket);
  }

  onEvent(event: LockEvent): void {
    if (event.type === 'granted') this.end(event.ticket, 'granted');
    else if (event.type === 'lost') this.endAll();
    else if (event.type === 'reconnected') {
      this.#reconnections++;
      for (const waiter of this.#waiters.values()) if (waiter.queued) this.#poll(waiter);
    }
  }

  /** Ends the waits in one inode, and returns their tickets. */
  endIn(ino: Ino): number[] {
    const tickets = [...this.#waiters.values()]
      .filter((each) => each.ino === ino)
      .map(({ ticket }) => ticket);
    for (const ticket of tickets) this.end(ticket, 'lost');
    return tickets;
  }

  endAll(): void {
    for (const ticket of [...this.#waiters.keys()]) this.end(ticket, 'lost');
  }

  #arm(waiter: Waiter): void {
    waiter.pollTimer?.cancel();
    waiter.pollTimer = this.#c.timers.after(LOCK_POLL_MS, () => this.#poll(waiter));
  }

  #poll(waiter: Waiter): void {
    waiter.pollTimer?.cancel();
    const isCurrent = (): boolean => this.#waiters.get(waiter.ticket) === waiter;
    this.#c.meta.lockWaits(waiter.ino, waiter.ticket).then(
      (waits) => {
        if (!isCurrent()) return;
        if (waits) this.#arm(waiter);
        else this.end(waiter.ticket, 'granted');
      },
      (error: unknown) => {
        this.#c.logger.debug({ err: error, ino: waiter.ino }, 'cannot find out whether a lock was granted');
        if (isCurrent()) this.#arm(waiter);
      },
    );
  }
}

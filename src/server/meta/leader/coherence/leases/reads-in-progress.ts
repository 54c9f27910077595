import { assert } from '../../../../../base/assert.ts';
import { SetMap } from '../../../../../base/set-map.ts';
import type { TimerHandle, Timers } from '../../../../../ports/clock.ts';
import type { LeaseHolder } from './lease-holder.ts';

/** A finished reply is on its stream by then, because only microtasks lie between. */
const LINGER_MS = 1;

/** Part of each reply that can carry a lease. */
export interface LeasedReply {
  leased: boolean;
}

/** A read in progress. A change of one of its inodes invalidates it. */
export class ReadTicket {
  readonly inos = new Set<number>();
  readonly holder: LeaseHolder | undefined;
  invalidated = false;
  reply: LeasedReply | undefined;

  constructor(holder: LeaseHolder | undefined) {
    this.holder = holder;
  }

  invalidate(): void {
    this.invalidated = true;
    if (this.reply !== undefined) this.reply.leased = false;
  }
}

/**
 * The reads that a change would make wrong, by inode.
 *
 * A ticket stays until its reply is on the stream. Before that, other promises may run, and one of
 * them may send a recall. That recall would overtake the reply, so the reply loses its `leased`
 * flag.
 */
export class ReadsInProgress {
  readonly #timers: Timers;
  readonly #byIno = new SetMap<number, ReadTicket>();
  #lingering: ReadTicket[] = [];
  #timer: TimerHandle | undefined;
  #closed = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Adds inodes to a read. Returns true if some of them are new. */
  add(ticket: ReadTicket, inos: Iterable<number>): boolean {
    assert(ticket.reply === undefined, 'a read names its inodes before its reply');
    const before = ticket.inos.size;
    for (const ino of inos) {
      ticket.inos.add(ino);
      this.#byIno.add(ino, ticket);
    }
    return ticket.inos.size > before;
  }

  /** The inode has changed. `holder`: only the reads of this client. */
  invalidate(ino: number, holder?: LeaseHolder): void {
    for (const ticket of this.#byIno.get(ino) ?? []) {
      if (holder === undefined || ticket.holder === holder) ticket.invalidate();
    }
  }

  /** The reply is about to be sent. */
  end(ticket: ReadTicket): void {
    this.#lingering.push(ticket);
    if (this.#closed) this.#forgetLingering();
    else this.#timer ??= this.#timers.after(LINGER_MS, () => this.#forgetLingering());
  }

  /** Invalidates all reads. */
  close(): void {
    this.#closed = true;
    for (const ino of this.#byIno.keys()) this.invalidate(ino);
    this.#byIno.clear();
    this.#forgetLingering();
  }

  #forgetLingering(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const ticket of this.#lingering) for (const ino of ticket.inos) this.#byIno.remove(ino, ticket);
    this.#lingering = [];
  }
}

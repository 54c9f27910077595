import { offAbort, onAbort } from '../../base/abort.ts';
import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { GatewayError } from './errors.ts';
import { GATEWAY_WAITING_PER_PARTY_MAX } from './limits.ts';

/** A taken slot. Only its first disposal frees it. */
export type Slot = Disposable;

/**
 * A limit on simultaneous requests. Further ones wait, because file managers take a refusal for a
 * missing file.
 *
 * A party is the sender of requests, such as a person. It chooses how long it keeps a slot, so no
 * party gets all: the last quarter goes only to parties that hold few. A free slot goes to the
 * waiting party that holds the fewest.
 */
export class Slots {
  readonly #max: number;
  readonly #what: string;
  readonly #held = new Map<string, number>();
  /** Oldest first. Parties with equally many slots take turns in the order of this map. */
  readonly #waiters = new Map<string, Set<(slot: Slot) => void>>();
  #used = 0;

  constructor(max: number, what: string) {
    assert(max > 0, 'a request can get a slot');
    this.#max = max;
    this.#what = what;
  }

  get used(): number {
    return this.#used;
  }

  get waiting(): number {
    return [...this.#waiters.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Undefined if the party would have to wait. */
  tryTake(party: string): Slot | undefined {
    // Each waiter that may take a slot has got one, so this passes none.
    return this.#mayTake(party) ? this.#take(party) : undefined;
  }

  /** Waits for a slot. Throws EINTR if `signal` is aborted first, and BUSY. */
  async take(party: string, signal: AbortSignal | undefined): Promise<Slot> {
    return this.tryTake(party) ?? (await this.#wait(party, signal));
  }

  #wait(party: string, signal: AbortSignal | undefined): Promise<Slot> {
    if (signal?.aborted === true) throw new FsError('EINTR');
    const queue = this.#waiters.get(party) ?? new Set();
    if (queue.size >= GATEWAY_WAITING_PER_PARTY_MAX) {
      const reason = `${queue.size} ${this.#what} of this client are waiting already`;
      throw new GatewayError('BUSY', reason, { 'retry-after': '1' });
    }
    return new Promise((resolve, reject) => {
      const grant = (slot: Slot): void => {
        offAbort(signal, leave);
        resolve(slot);
      };
      const leave = (): void => {
        queue.delete(grant);
        if (queue.size === 0) this.#waiters.delete(party);
        reject(new FsError('EINTR'));
      };
      this.#waiters.set(party, queue.add(grant));
      onAbort(signal, leave);
    });
  }

  #heldBy(party: string): number {
    return this.#held.get(party) ?? 0;
  }

  #mayTake(party: string): boolean {
    const free = this.#max - this.#used;
    return free > Math.floor(this.#max / 4) || free > 2 * this.#heldBy(party);
  }

  #take(party: string): Slot {
    this.#count(party, 1);
    let isTaken = true;
    return {
      [Symbol.dispose]: () => {
        if (!isTaken) return;
        isTaken = false;
        this.#count(party, -1);
        this.#grant();
      },
    };
  }

  #count(party: string, change: number): void {
    const held = this.#heldBy(party) + change;
    this.#used += change;
    if (held === 0) this.#held.delete(party);
    else this.#held.set(party, held);
  }

  #grant(): void {
    for (let party = this.#nextParty(); party !== undefined; party = this.#nextParty()) {
      const queue = this.#waiters.get(party)!;
      const [grant] = queue;
      queue.delete(grant!);
      this.#waiters.delete(party);
      if (queue.size > 0) this.#waiters.set(party, queue);
      grant!(this.#take(party));
    }
  }

  /** Undefined if no waiter may take a slot. */
  #nextParty(): string | undefined {
    let next: string | undefined;
    for (const party of this.#waiters.keys()) {
      if (next === undefined || this.#heldBy(party) < this.#heldBy(next)) next = party;
    }
    return next !== undefined && this.#mayTake(next) ? next : undefined;
  }
}

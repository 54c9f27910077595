import { settlesWithin } from '../../../base/async.ts';
import { FsError } from '../../../base/errno.ts';
import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import type { ReadPoint } from '../../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../../ports/clock.ts';
import { FOLLOWER_READ_MS_MAX } from '../limits.ts';
import { NotLeaderError, type Replica } from '../replica/replica.ts';

/**
 * Asks the server at `address` for a read point. Rejects if it does not answer, or does not lead.
 */
export type AskLeader = (address: string) => Promise<ReadPoint>;

export interface UnleasedReadsComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  /** The read point of this server. Undefined: it does not lead. */
  readonly ownPoint: () => Promise<ReadPoint> | undefined;
  /** Undefined: only the leader answers. */
  readonly askLeader: AskLeader | undefined;
}

/**
 * Linearizable reads without leases, at any member. A follower answers in these steps:
 *
 * 1. It asks the leader for a read point. The leader makes sure that it still leads, and waits
 *    until all recalls are confirmed.
 * 2. The follower waits until it has applied all entries up to `index`.
 * 3. It reads the rows. They may have an entry after `settled`, whose recalls are not confirmed.
 *    Another client could then still see the state before it. So the result waits for one more
 *    read point.
 */
export class UnleasedReads {
  readonly #c: UnleasedReadsComponents;
  /**
   * The request for a read point that is in progress. A read must not use it if it began later than
   * the request.
   */
  #current: Promise<ReadPoint> | undefined;
  /** The request after that. All reads that begin before it share it. */
  #next: Promise<ReadPoint> | undefined;

  constructor(components: UnleasedReadsComponents) {
    this.#c = components;
  }

  /** Throws what `read` throws, NotLeaderError if no leader can be asked, and FsError EAGAIN. */
  async read<T>(read: () => Promise<T>): Promise<T> {
    const { settled } = await this.#point();
    const outcome = await outcomeOf(read());
    // A later read point covers all entries that the read may have seen.
    if (this.#c.replica.appliedIndex() > settled) await this.#point();
    return unwrap(outcome);
  }

  #point(): Promise<ReadPoint> {
    if (this.#current === undefined) return this.#begin();
    this.#next ??= this.#current.then(
      () => this.#begin(),
      () => this.#begin(),
    );
    return this.#next;
  }

  #begin(): Promise<ReadPoint> {
    this.#next = undefined;
    const current = this.#ask().finally(() => {
      if (this.#current === current) this.#current = undefined;
    });
    this.#current = current;
    return current;
  }

  /** Gets a read point, and waits until this replica has applied its `index`. */
  async #ask(): Promise<ReadPoint> {
    const { replica, timers, ownPoint, askLeader } = this.#c;
    const own = ownPoint();
    if (own !== undefined) return await own;
    const leader = replica.leader();
    if (leader === undefined || leader.id === replica.id || askLeader === undefined) {
      throw new NotLeaderError(leader);
    }
    let point: ReadPoint;
    try {
      point = await askLeader(leader.address);
    } catch (cause) {
      throw new FsError('EAGAIN', `the leader ${leader.id} does not answer this replica`, { cause });
    }
    const applied = replica.waitApplied(point.index);
    if (!(await settlesWithin(applied, FOLLOWER_READ_MS_MAX, timers))) {
      throw new FsError(
        'EAGAIN',
        `this replica has not received entry ${point.index} from the leader in time`,
      );
    }
    await applied;
    return point;
  }
}

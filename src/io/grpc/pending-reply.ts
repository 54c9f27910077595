import { assert } from '../../base/assert.ts';
import { raceAbort, type Semaphore, type Wait } from '../../base/async.ts';
import { GivenUpError, type ReplyMemory } from '../../ports/rpc.ts';

/** The memory of one reply, from the start of its request until the reply has left the process. */
export class PendingReply implements ReplyMemory {
  /** Bytes that the replies of the stream may reserve. */
  readonly #room: Semaphore;
  readonly #onWaiting: (change: 1 | -1) => void;
  /** Made at the first wait, because most requests have none. */
  #abort: AbortController | undefined;
  #isGivenUp = false;
  #reservedBytes = 0;
  #free: (() => void) | undefined;

  /** `onWaiting` is called when the request enters a queue, and when it leaves it. */
  constructor(room: Semaphore, onWaiting: (change: 1 | -1) => void) {
    this.#room = room;
    this.#onWaiting = onWaiting;
  }

  get isGivenUp(): boolean {
    return this.#isGivenUp;
  }

  /** Work that has begun goes on. */
  giveUp(): void {
    this.#isGivenUp = true;
    this.#abort?.abort(new GivenUpError());
  }

  readonly wait: Wait = async (turn) => {
    if (this.#isGivenUp) throw new GivenUpError();
    this.#abort ??= new AbortController();
    this.#onWaiting(1);
    try {
      await raceAbort(turn, this.#abort.signal);
    } finally {
      this.#onWaiting(-1);
    }
  };

  async produce<T>(bytes: number, make: () => Promise<T>): Promise<T> {
    assert(this.#reservedBytes === 0, 'a request has one reply');
    if (this.#isGivenUp) throw new GivenUpError();
    if (!this.#room.tryAcquire(bytes)) await this.#room.acquire(bytes, this.wait);
    try {
      const made = await make();
      this.#reservedBytes = bytes;
      return made;
    } catch (error) {
      this.#room.release(bytes);
      throw error;
    }
  }

  afterSent(free: () => void): void {
    this.#free = free;
  }

  /** Without `isSent`, the connection may still refer to the bytes of the reply. */
  end(isSent: boolean): void {
    if (isSent) this.#free?.();
    this.#room.release(this.#reservedBytes);
  }
}

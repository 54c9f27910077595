import { assert } from '../../base/assert.ts';
import type { Semaphore } from '../../base/async.ts';
import type { ReplyMemory } from '../../ports/rpc.ts';

/** The memory of one reply, from the start of its request until the reply has left the process. */
export class PendingReply implements ReplyMemory {
  /** Bytes that the replies of the stream may reserve. */
  readonly #room: Semaphore;
  #reservedBytes = 0;
  #free: (() => void) | undefined;

  constructor(room: Semaphore) {
    this.#room = room;
  }

  async produce<T>(bytes: number, make: () => Promise<T>): Promise<T> {
    assert(this.#reservedBytes === 0, 'a request has one reply');
    if (!this.#room.tryAcquire(bytes)) await this.#room.acquire(bytes);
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

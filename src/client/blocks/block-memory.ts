import { assert } from '../../base/assert.ts';
import type { Pins } from '../../base/pins.ts';

/**
 * Frees the content of a fetched block when its fetch, the cache and all its readers are done with
 * it. As garbage, it would stay until a collection of the whole heap.
 */
export class BlockMemory {
  readonly #free: ((data: Uint8Array) => void) | undefined;
  #data: Uint8Array | undefined;
  /** The first user is the fetch. */
  #users = 1;

  constructor(free: ((data: Uint8Array) => void) | undefined) {
    this.#free = free;
  }

  /** Only the users of this object have a view of `data`. */
  own(data: Uint8Array): void {
    this.#data = data;
  }

  /** A reader without pins never ends its use. */
  use(pins: Pins | undefined): void {
    this.hold();
    pins?.add(() => this.release());
  }

  hold(): void {
    assert(this.#users > 0, 'a freed block gets no users');
    this.#users++;
  }

  release(): void {
    if (--this.#users === 0 && this.#data !== undefined) this.#free?.(this.#data);
  }
}

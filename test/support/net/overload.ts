import { seededRandom } from '../../../src/base/random.ts';

/** The delays of messages between processes that get a few per cent of a core while `isOn`. */
export class Overload {
  isOn = false;
  /** Every so many messages, one waits for a long stall, such as a collection of the heap. */
  readonly #stallEvery: number;
  readonly #random;
  #messages = 0;

  constructor(seed: number, stallEvery: number) {
    this.#random = seededRandom(seed);
    this.#stallEvery = stallEvery;
  }

  readonly latencyMs = (): number => {
    if (!this.isOn) return 1;
    return ++this.#messages % this.#stallEvery === 0 ? 2_500 : 50 + this.#random.below(300);
  };
}

import { GatewayError } from './errors.ts';

/**
 * A limit on simultaneous transfers. Further ones are refused and not queued, because the client
 * knows better whether to wait.
 */
export class Slots {
  readonly #max: number;
  readonly #what: string;
  readonly #whole: Slots | undefined;
  #used = 0;

  /** Each slot also takes one of `whole`. */
  constructor(max: number, what: string, whole?: Slots) {
    this.#whole = whole;
    this.#max = max;
    this.#what = what;
  }

  get used(): number {
    return this.#used;
  }

  /**
   * Takes a slot, and returns a function that frees it. Further calls of that function do nothing.
   * Throws BUSY.
   */
  take(): () => void {
    if (this.#used >= this.#max) {
      throw new GatewayError('BUSY', `${this.#max} ${this.#what} are in progress already`, {
        'retry-after': '1',
      });
    }
    const releaseWhole = this.#whole?.take();
    this.#used++;
    let taken = true;
    return () => {
      if (taken) this.#used--;
      taken = false;
      releaseWhole?.();
    };
  }

  /** Takes a slot until the end of a block, with `using`. Throws BUSY. */
  hold(): Disposable {
    return { [Symbol.dispose]: this.take() };
  }
}

import { GatewayError } from './errors.ts';

/**
 * A limit on simultaneous transfers. Further ones are refused and not queued, because the client
 * knows better whether to wait.
 */
export class Slots {
  readonly #max: number;
  readonly #what: string;
  #used = 0;

  constructor(max: number, what: string) {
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
    this.#used++;
    let taken = true;
    return () => {
      if (taken) this.#used--;
      taken = false;
    };
  }
}

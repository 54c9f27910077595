import { Backoff } from '../../base/backoff.ts';
import type { Timers } from '../../ports/clock.ts';
import { systemRandom } from '../os/system-random.ts';
import { BrokenBodyError, isBusy, ListingError, type S3Failure, statusOf } from './s3-failure.ts';

/** For a bad answer with status 200. The SDK makes as many tries for other failures. */
const TRIES_MIN = 3;
const PAUSES = { minMs: 50, maxMs: 10_000 };

/**
 * Repeats whole requests, with their bodies. It waits only for a store that has answered, so a
 * wrong address fails at once. After one request has waited in vain, no other waits until one
 * succeeds.
 */
export class S3Retries {
  readonly #timers: Pick<Timers, 'nowMs' | 'sleep'>;
  readonly #patienceMs: number;
  readonly #signal: AbortSignal;
  #store: 'unknown' | 'answers' | 'away' = 'unknown';

  constructor(timers: Pick<Timers, 'nowMs' | 'sleep'>, patienceMs: number, signal: AbortSignal) {
    this.#timers = timers;
    this.#patienceMs = patienceMs;
    this.#signal = signal;
  }

  /** Throws the failure of the last try. */
  async run<T>(request: () => Promise<T>): Promise<T> {
    const backoff = new Backoff(PAUSES, systemRandom);
    let firstFailureMs: number | undefined;
    for (let tries = 1; ; tries++) {
      try {
        const result = await request();
        this.#store = 'answers';
        return result;
      } catch (error) {
        firstFailureMs ??= this.#timers.nowMs();
        if (!this.#triesAgain(error as S3Failure, tries, firstFailureMs)) throw error;
        await this.#timers.sleep(backoff.nextMs(), this.#signal).catch(() => {
          throw error;
        });
      }
    }
  }

  #triesAgain(error: S3Failure, tries: number, firstFailureMs: number): boolean {
    if (error instanceof ListingError || statusOf(error) === 200) return tries < TRIES_MIN;
    if (error instanceof BrokenBodyError && tries < TRIES_MIN) return true;
    const isTransient = isBusy(error) || (statusOf(error) === undefined && this.#store === 'answers');
    if (isTransient && this.#timers.nowMs() - firstFailureMs >= this.#patienceMs) this.#store = 'away';
    return isTransient && this.#store !== 'away';
  }
}

import { settlesWithin } from '../../base/async.ts';
import { DIRECTORY_SILENCE_MS } from '../../io/login/directory-error.ts';
import type { Timers } from '../../ports/clock.ts';

/**
 * The uses of refresh tokens, which may outlast their round. An answer may carry the only valid
 * token of a person, so a round stops waiting for it, and does not drop it.
 */
export class Renewals {
  readonly #timers: Timers;
  /** The time limit of the request limits how long a name stays here. */
  readonly #underWay = new Set<string>();
  /** By name, the revision of the login whose token a failed attempt may have used up. */
  readonly #doubts = new Map<string, number>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  isUnderWay(name: string): boolean {
    return this.#underWay.has(name);
  }

  isInDoubt(name: string, revision: number): boolean {
    return this.#doubts.get(name) === revision;
  }

  /**
   * `renew` uses her token and stores the next one, or resolves with undefined for a refusal. If it
   * is slow, this resolves with `late`, and `finish` gets the answer whenever it comes.
   */
  async run<T>(
    name: string,
    revision: number,
    renew: () => Promise<T | undefined>,
    finish: (answer: Promise<T | undefined>) => Promise<void>,
  ): Promise<T | undefined | 'late'> {
    this.#underWay.add(name);
    const answer = renew().then(
      (granted) => {
        if (granted !== undefined) this.#doubts.delete(name);
        return granted;
      },
      (error: unknown) => {
        this.#doubts.set(name, revision);
        throw error;
      },
    );
    if (await settlesWithin(answer, DIRECTORY_SILENCE_MS, this.#timers)) {
      this.#underWay.delete(name);
      return await answer;
    }
    void finish(answer).finally(() => this.#underWay.delete(name));
    return 'late';
  }
}

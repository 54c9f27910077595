import { settlesWithin } from '../../base/async.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import type { Logger } from '../../ports/logger.ts';

/** How long a question waits for the cluster's verdict on a changed key. */
const VERDICT_MS_MAX = 3_000;

/**
 * Tells whether the key file would serve the next worker. The connections of this worker prove
 * nothing about that, because they outlast a change of the file.
 */
export class KeyProof {
  readonly #keys: Pick<KeyRing, 'refresh' | 'problem' | 'identity'>;
  readonly #connect: () => Promise<void>;
  readonly #logger: Logger;
  /** The last identity that the cluster has accepted. */
  #proven: unknown;
  #attempt: Promise<void> | undefined;
  #refusal = 'no server has answered yet';

  /** `connect` rejects unless a new connection with the present keys works. */
  constructor(
    keys: Pick<KeyRing, 'refresh' | 'problem' | 'identity'>,
    connect: () => Promise<void>,
    logger: Logger,
  ) {
    this.#keys = keys;
    this.#connect = connect;
    this.#logger = logger;
    this.#proven = keys.identity();
  }

  async problem(): Promise<string | undefined> {
    this.#keys.refresh(this.#logger);
    if (this.#keys.problem !== undefined) return `its key file cannot be used: ${this.#keys.problem}`;
    const identity = this.#keys.identity();
    if (identity !== this.#proven && this.#attempt === undefined) {
      this.#attempt = this.#prove(identity).finally(() => (this.#attempt = undefined));
      await settlesWithin(this.#attempt, VERDICT_MS_MAX, new SystemTimers());
    }
    return identity === this.#proven
      ? undefined
      : `its key file has changed, and is not accepted: ${this.#refusal}`;
  }

  async #prove(identity: unknown): Promise<void> {
    try {
      await this.#connect();
      this.#proven = identity;
    } catch (error) {
      this.#refusal = (error as Error).message;
    }
  }
}

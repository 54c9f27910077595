import type { MetadataRepair } from '../../../gen/ringfs/v1/admin.ts';
import type { Clock } from '../../../ports/clock.ts';

/**
 * A small repair takes about a second, which no monitor would see. So the server stays degraded for
 * longer than the usual interval of 15 s between two looks.
 */
const STILL_DEGRADED_MS = 20_000;

type RepairState = 'waiting' | 'fetching' | 'done';

/** What a server tells operators of the repair of its replica. */
export class RepairReport {
  readonly #clock: Pick<Clock, 'nowMs'>;
  #last: { readonly state: RepairState; readonly cause: string; readonly sinceMs: number } | undefined;
  #advice = '';

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  get state(): RepairState | undefined {
    return this.#last?.state;
  }

  get cause(): string | undefined {
    return this.#last?.cause;
  }

  enter(state: RepairState, cause = this.#last?.cause ?? 'its former store was damaged or lost'): void {
    this.#last = { state, cause, sinceMs: this.#clock.nowMs() };
    this.#advice = 'it asks the leader to readmit it';
  }

  /** Says why the server waits. */
  advise(advice: string): void {
    this.#advice = advice;
  }

  status(): MetadataRepair | undefined {
    if (this.#last === undefined) return undefined;
    const { state, cause, sinceMs } = this.#last;
    return { state, cause, ageMs: Math.round(this.#clock.nowMs() - sinceMs) };
  }

  /** Why the server is degraded. Undefined if it is not. */
  problem(): string | undefined {
    const status = this.status();
    if (status?.state === 'waiting') return `${status.cause}; ${this.#advice}`;
    if (status?.state === 'fetching') return `${status.cause}; it is fetching the metadata from the leader`;
    if (status === undefined || status.ageMs >= STILL_DEGRADED_MS) return undefined;
    return `${status.cause}; it has just fetched the metadata from the leader, and votes again`;
  }
}

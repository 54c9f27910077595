import { type Quota, QuotaKind, type Usage } from '../../../../gen/ringfs/v1/usage.ts';

/** What a quota limits. */
export interface Amount {
  readonly bytes: number;
  readonly files: number;
}

export const DIMENSIONS = ['bytes', 'files'] as const;
export const NOTHING: Amount = { bytes: 0, files: 0 };

export const sum = (a: Amount, b: Amount): Amount => ({ bytes: a.bytes + b.bytes, files: a.files + b.files });

export const amountOf = ({ bytes, files, directories }: Usage): Amount => ({
  bytes,
  files: files + directories,
});

/** A directory does not count against its own quota. */
export function usedOf(kind: QuotaKind, usage: Usage): Amount {
  const { bytes, files } = amountOf(usage);
  return { bytes, files: kind === QuotaKind.DIRECTORY ? Math.max(0, files - 1) : files };
}

/** How much each account must give. */
export type Needs = ReadonlyMap<Account, Amount>;

/**
 * The leader's books of one quota. Room is taken for credit and for commits under way, and settled
 * when the rows have all that was made of it.
 *
 * Invariant: usage is at most the last reading, plus all that was not settled when that began.
 */
export class Account {
  /** The name of the quota for clients. */
  readonly number: number;
  quota: Quota;
  /** As of the last reading. */
  used = NOTHING;
  /** When the last reading began. */
  readMs = Number.NEGATIVE_INFINITY;
  /** When an inode of this owner last lost its name. It counts until it is reaped. */
  orphanedMs = Number.NEGATIVE_INFINITY;
  /** Totals of the term. */
  #taken = NOTHING;
  #settled = NOTHING;
  #settledBeforeReading = NOTHING;
  #readingsBegun = 0;
  #reading = 0;

  constructor(number: number, quota: Quota) {
    this.number = number;
    this.quota = quota;
  }

  /** The room that the rows leave. Infinite without a limit. */
  rest(dimension: keyof Amount): number {
    return (this.quota[dimension] ?? Number.POSITIVE_INFINITY) - this.used[dimension];
  }

  /** The room that can be given out. */
  free(dimension: keyof Amount): number {
    return this.rest(dimension) - (this.#taken[dimension] - this.#settledBeforeReading[dimension]);
  }

  /** Undefined if `need` can be given out. What does not grow is never short. */
  shortOf(need: Amount): keyof Amount | undefined {
    return DIMENSIONS.find((each) => need[each] > 0 && need[each] > this.free(each));
  }

  /** Undefined if `need` would fit after all unused credit has come back. */
  exceededBy(need: Amount): keyof Amount | undefined {
    return DIMENSIONS.find((each) => need[each] > 0 && need[each] > this.rest(each));
  }

  /** No credit and no commit has room of it. So a new account could replace it. */
  get isIdle(): boolean {
    return DIMENSIONS.every((each) => this.#taken[each] === this.#settled[each]);
  }

  take(amount: Amount): void {
    this.#taken = sum(this.#taken, amount);
  }

  settle(amount: Amount): void {
    this.#settled = sum(this.#settled, amount);
  }

  /** Call it before the usage is read, and pass that to the returned function. */
  beginReading(nowMs: number): (usage: Usage) => void {
    const settled = this.#settled;
    const reading = ++this.#readingsBegun;
    return (usage) => {
      if (reading < this.#reading) return;
      this.#reading = reading;
      this.#settledBeforeReading = settled;
      this.used = usedOf(this.quota.kind, usage);
      this.readMs = nowMs;
    };
  }
}

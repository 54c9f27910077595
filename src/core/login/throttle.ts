import { LruMap } from '../../base/lru-map.ts';

/** Slows down the guessing of passwords. docs/reference/login.md has the rules. */

interface Limit {
  /** Failures without a pause. Each further one doubles the pause. */
  readonly free: number;
  readonly pauseMsMax: number;
}

/** Strangers can use up the last two limits for other people, so their pauses stay short. */
const OF_PAIR: Limit = { free: 5, pauseMsMax: 60_000 };
const OF_NAME: Limit = { free: 20, pauseMsMax: 10_000 };
const OF_ADDRESS: Limit = { free: 30, pauseMsMax: 5_000 };
const FIRST_PAUSE_MS = 1_000;
/** One failure is forgotten in this time. A guesser at the longest pause still gains failures. */
const FORGET_MS = 120_000;
/** Failures that count beyond the free ones. They are enough for the longest pause. */
const EXCESS_MAX = 8;
/** Of each limit. With names of 256 characters, all three take some 20 MiB. */
const RECORDS_MAX = 20_000;

interface Failures {
  readonly count: number;
  readonly lastMs: number;
}

class Counter {
  readonly #limit: Limit;
  readonly #records = new LruMap<string, Failures>(RECORDS_MAX);

  constructor(limit: Limit) {
    this.#limit = limit;
  }

  waitMs(key: string, nowMs: number): number {
    const { count = 0, lastMs = 0 } = this.#records.get(key) ?? {};
    const excess = Math.ceil(count) - this.#limit.free;
    return excess < 0 ? 0 : lastMs + Math.min(this.#limit.pauseMsMax, FIRST_PAUSE_MS * 2 ** excess) - nowMs;
  }

  /** Counts a failure, and returns the function that takes it back. */
  add(key: string, nowMs: number): () => void {
    const { count = 0, lastMs = nowMs } = this.#records.get(key) ?? {};
    const left = Math.max(0, count - (nowMs - lastMs) / FORGET_MS);
    this.#records.set(key, { count: Math.min(left + 1, this.#limit.free + EXCESS_MAX), lastMs: nowMs });
    return () => {
      const now = this.#records.get(key);
      if (now !== undefined) this.#records.set(key, { ...now, count: Math.max(0, now.count - 1) });
    };
  }
}

export interface Attempt {
  readonly name: string;
  readonly address: string;
  /** Names a browser in which this person has logged in before. */
  readonly device?: string | undefined;
}

/** Spellings that a directory takes for one name (RFC 4518) count as one, also with a domain. */
export const foldedName = (name: string): string =>
  name
    .normalize('NFKC')
    .toUpperCase()
    .toLowerCase()
    .replace(/^.*\\|@.*$/gs, '')
    .replace(/[\p{C}\p{M}\p{Z}]/gu, '');

/** One machine can use all addresses of its IPv6 network. */
function networkOf(address: string): string {
  if (!address.includes(':') || address.includes('.')) return address.replace(/^.*:/, '');
  const [head = [], tail = []] = address.split('::').map((part) => part.split(':').filter(Boolean));
  const zeros = Array.from({ length: Math.max(0, 8 - head.length - tail.length) }, () => '0');
  return [...head, ...zeros, ...tail].slice(0, 4).join(':');
}

export class Throttle {
  readonly #pairs = new Counter(OF_PAIR);
  readonly #names = new Counter(OF_NAME);
  readonly #addresses = new Counter(OF_ADDRESS);

  /**
   * An attempt counts as a failure from its start, so parallel attempts gain nothing. An attempt
   * that must wait does not count.
   */
  begin(attempt: Attempt, nowMs: number): { readonly waitMs: number } | { readonly forgive: () => void } {
    const [name, network] = [foldedName(attempt.name), networkOf(attempt.address)];
    const keys: readonly (readonly [Counter, string])[] =
      attempt.device === undefined
        ? [
            [this.#pairs, `${network} ${name}`],
            [this.#names, name],
            [this.#addresses, network],
          ]
        : [[this.#pairs, attempt.device]];
    const waitMs = Math.max(...keys.map(([counter, key]) => counter.waitMs(key, nowMs)));
    if (waitMs > 0) return { waitMs };
    const undos = keys.map(([counter, key]) => counter.add(key, nowMs));
    return {
      forgive: () => {
        for (const undo of undos) undo();
      },
    };
  }
}

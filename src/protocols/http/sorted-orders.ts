import { randomBytes } from 'node:crypto';
import { firstIndexWhere } from '../../base/bisect.ts';
import { LruMap } from '../../base/lru-map.ts';

/** What an entry takes in memory beside its name. */
const RANK_BYTES = 112;

/** The place of an entry in an order. */
export interface Rank {
  /** 0 for a directory, else 1. */
  readonly group: number;
  readonly value: number;
  /** One character for each byte of the name. */
  readonly binary: string;
  readonly text: string;
  readonly type: number;
}

export type Comparison = (a: Rank, b: Rank) => number;

/** The entries of a directory as one reading has found them. */
export interface Order {
  /** Names this reading in a cursor. */
  readonly mark: string;
  /** Of the directory, before the reading. */
  readonly dataVersion: number;
  /** Each is sorted. One sort of all entries would stop the event loop for seconds. */
  readonly runs: readonly (readonly Rank[])[];
  readonly total: number;
  readonly bytes: number;
}

export const bytesOfRun = (run: readonly Rank[]): number =>
  run.reduce(
    (sum, { binary, text }) => sum + RANK_BYTES + binary.length + (text === binary ? 0 : 2 * text.length),
    0,
  );

/** The first `count` entries behind `after` of sorted runs. */
export function firstOf<R extends Rank>(
  runs: readonly (readonly R[])[],
  compare: Comparison,
  after: Rank | undefined,
  count: number,
): R[] {
  /** The next entry of each run, the least one last. */
  const heads: { readonly run: readonly R[]; readonly at: number }[] = [];
  const add = (run: readonly R[], at: number): void => {
    if (at === run.length) return;
    heads.splice(
      firstIndexWhere(heads, (head) => compare(head.run[head.at]!, run[at]!) < 0),
      0,
      { run, at },
    );
  };
  for (const run of runs) {
    add(run, after === undefined ? 0 : firstIndexWhere(run, (rank) => compare(rank, after) > 0));
  }
  const first: R[] = [];
  for (let head = heads.pop(); head !== undefined && first.length < count; head = heads.pop()) {
    first.push(head.run[head.at]!);
    add(head.run, head.at + 1);
  }
  return first;
}

/** The orders of the large directories that were listed last. */
export class SortedOrders {
  readonly #bytesMax: number;
  readonly #orders: LruMap<string, Order>;
  /** Tells the marks of this process from those of other gateways. */
  readonly #id = randomBytes(6).toString('hex');
  #readings = 0;
  #readingBytes = 0;

  /** The kept orders take up to `bytesMax`, and those that are being read as much again. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#orders = new LruMap(bytesMax, ({ bytes }) => bytes);
  }

  get(key: string): Order | undefined {
    return this.#orders.get(key);
  }

  /** Inode numbers and versions mean something else in another tree. */
  clear(): void {
    this.#orders.clear();
  }

  /** Call it before a reading begins. */
  newMark(): string {
    return `${this.#id}-${++this.#readings}`;
  }

  /** Whether the reading of `order` began no earlier than the one with this mark. */
  isAsNew(order: Order, mark: string): boolean {
    const numberOf = (text: string): number => Number(text.slice(this.#id.length + 1));
    return mark.startsWith(`${this.#id}-`) && numberOf(order.mark) >= numberOf(mark);
  }

  /** Takes room for a reading in progress. False: there is none. */
  reserve(bytes: number): boolean {
    if (this.#readingBytes + bytes > this.#bytesMax) return false;
    this.#readingBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#readingBytes -= bytes;
  }

  keep(key: string, order: Order): void {
    const known = this.#orders.peek(key);
    if (known === undefined || this.isAsNew(order, known.mark)) this.#orders.set(key, order);
  }
}

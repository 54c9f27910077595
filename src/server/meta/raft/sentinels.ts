import { KIB } from '../../../base/limits.ts';
import { numberKey, readU64 } from '../../../core/namespace/keys.ts';
import type { KvStore, KvWrite } from '../../../ports/kv-store.ts';
import { SENTINEL_COUNT_KEY, sentinelKey } from './private-rows.ts';

/** Bytes of rows between two sentinels. A table that RocksDB flushes has several times as many. */
const SPACING_BYTES = 32 * KIB;
/** The sentinels span 32 MiB, which is twice what RocksDB holds in memory and in its own log. */
const SLOTS = 1024;

const encoded = (value: number): Uint8Array => numberKey(0, value).slice(1);
const decoded = (value: Uint8Array | undefined): number => (value === undefined ? 0 : readU64(value, 0));

/**
 * Shows in constant time that no series of recent batches is missing from a state.
 *
 * RocksDB can forget its newest tables, and still replay later batches from its own log. These have
 * an applied mark that looks right. So batches carry numbered rows, the sentinels, which no later
 * batch replaces soon. Each batch also has the number of the last sentinel.
 */
export class Sentinels {
  #count: number;
  /** The first batch after a start has a sentinel, because a start ends a table early. */
  #bytes = SPACING_BYTES;

  private constructor(count: number) {
    this.#count = count;
  }

  static async read(kv: Pick<KvStore, 'get'>): Promise<Sentinels> {
    return new Sentinels(decoded(await kv.get(SENTINEL_COUNT_KEY)));
  }

  /** The number of recent sentinels that the store lacks. */
  async missing(kv: Pick<KvStore, 'getMany'>): Promise<number> {
    const numbers = Array.from({ length: Math.min(this.#count, SLOTS) }, (_, back) => this.#count - back);
    if (numbers.length === 0) return 0;
    const values = await kv.getMany(numbers.map((number) => sentinelKey(number % SLOTS)));
    return numbers.filter((number, at) => decoded(values[at]) !== number).length;
  }

  /** The rows that must go with `batch`. `written` must be called if the write succeeds. */
  rowsFor(batch: readonly KvWrite[]): { readonly rows: KvWrite[]; written(): void } {
    let bytes = this.#bytes;
    for (const write of batch) bytes += write.key.length + (write.type === 'put' ? write.value.length : 0);
    const isDue = bytes >= SPACING_BYTES;
    const count = this.#count + (isDue ? 1 : 0);
    const value = encoded(count);
    const rows: KvWrite[] = [{ type: 'put', key: SENTINEL_COUNT_KEY, value }];
    if (isDue) rows.push({ type: 'put', key: sentinelKey(count % SLOTS), value });
    const written = (): void => {
      this.#count = count;
      this.#bytes = isDue ? 0 : bytes;
    };
    return { rows, written };
  }
}

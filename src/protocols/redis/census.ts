import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { deadlineOf } from './store/expiry.ts';

/** What INFO tells about a database. */
export interface Keyspace {
  readonly keys: number;
  readonly expires: number;
  readonly averageTtlMs: number;
  /** Of keys and values. */
  readonly bytes: number;
}

/** Sums over the keys of a database that a listing has seen. */
export class Census {
  #keys = 0;
  #expires = 0;
  #deadlinesMs = 0;
  #bytes = 0;

  add(keys: readonly { readonly key: Uint8Array; readonly file: Attr }[]): void {
    for (const { key, file } of keys) {
      const deadlineMs = deadlineOf(file);
      this.#keys++;
      this.#bytes += key.length + file.size;
      this.#expires += deadlineMs === undefined ? 0 : 1;
      this.#deadlinesMs += deadlineMs ?? 0;
    }
  }

  get keys(): number {
    return this.#keys;
  }

  /** The figures for a database of `keys` keys like the counted ones. */
  keyspace(nowMs: number, keys = this.#keys): Keyspace {
    const scaled = (sum: number): number => (this.#keys === 0 ? 0 : Math.round((sum * keys) / this.#keys));
    const averageTtlMs = this.#expires === 0 ? 0 : Math.round(this.#deadlinesMs / this.#expires - nowMs);
    return {
      keys,
      expires: scaled(this.#expires),
      averageTtlMs: Math.max(0, averageTtlMs),
      bytes: scaled(this.#bytes),
    };
  }
}

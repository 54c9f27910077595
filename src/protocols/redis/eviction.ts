import { LruMap } from '../../base/lru-map.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { EVICTION_CANDIDATES_MAX, RECENT_KEYS_MAX } from './limits.ts';

export interface Candidate {
  readonly key: Uint8Array;
  readonly file: Attr;
}

/**
 * Decides which keys go when a database has more bytes than allowed: those that were not used for
 * the longest time. Reads are known only at the gateway that served them, and are not replicated.
 * Changes are known to all gateways, by the time of the file.
 */
export class Eviction {
  readonly #bytesMax: number;
  /** Time of the last use by inode number, in milliseconds of the cluster's time. Oldest first. */
  readonly #lastUse = new LruMap<number, number>(RECENT_KEYS_MAX);

  /** `bytesMax`: keys and values of each database. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  used(ino: number, nowMs: number): void {
    this.#lastUse.set(ino, nowMs);
  }

  /** Counts the keys of one database. */
  count(): DatabaseCount {
    return new DatabaseCount(this.#bytesMax, ({ ino, mtimeSec, mtimeNsec }) =>
      Math.max(this.#lastUse.peek(ino) ?? 0, mtimeSec * 1000 + mtimeNsec / 1e6),
    );
  }
}

export class DatabaseCount {
  readonly #bytesMax: number;
  readonly #lastUse: (file: Attr) => number;
  #bytes = 0;
  #oldest: Candidate[] = [];

  constructor(bytesMax: number, lastUse: (file: Attr) => number) {
    this.#bytesMax = bytesMax;
    this.#lastUse = lastUse;
  }

  add(candidate: Candidate): void {
    this.#bytes += bytesOf(candidate);
    this.#oldest.push(candidate);
    // Sorting only now and then keeps the costs of a key low.
    if (this.#oldest.length >= 2 * EVICTION_CANDIDATES_MAX) this.#trim();
  }

  #trim(): void {
    const byUse = this.#oldest.map((candidate) => ({ candidate, usedMs: this.#lastUse(candidate.file) }));
    byUse.sort((a, b) => a.usedMs - b.usedMs);
    this.#oldest = byUse.slice(0, EVICTION_CANDIDATES_MAX).map(({ candidate }) => candidate);
  }

  /** The keys that have to go, and whether there are more than this count could remember. */
  excess(): { readonly keys: readonly Candidate[]; readonly more: boolean } {
    this.#trim();
    let bytes = this.#bytes;
    const keys: Candidate[] = [];
    for (const candidate of this.#oldest) {
      if (bytes <= this.#bytesMax) break;
      bytes -= bytesOf(candidate);
      keys.push(candidate);
    }
    return { keys, more: bytes > this.#bytesMax };
  }
}

const bytesOf = ({ key, file }: Candidate): number => key.length + file.size;

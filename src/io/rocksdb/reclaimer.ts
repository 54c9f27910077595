import { MIB } from '../../base/limits.ts';

/** What a RocksDB database has on disk, and what was done to it since it was opened. */
export interface StoreSizes {
  /** Tables, blob files and memtables. */
  readonly bytes: number;
  readonly blobBytes: number;
  /** Dead values in blob files. Only a compaction of the tables finds them. */
  readonly garbageBytes: number;
  /** An estimate. */
  readonly keys: number;
  readonly writes: number;
  readonly deletes: number;
}

export interface CompactedStore {
  sizes(): StoreSizes;
  /**
   * Drops deleted rows, and blob files without a live value. With `blobs`, it copies all live
   * values to new blob files, and so needs free space for them.
   */
  compact(options: { readonly blobs: boolean }): Promise<void>;
}

/** When a compaction is worth its work: normally, and while the disk is nearly full. */
const POLICY = {
  calm: { pauseMsMin: 10_000, pauseFactor: 20, garbageBytesMin: 2 * MIB, garbagePart: 1 / 4 },
  urgent: { pauseMsMin: 2_000, pauseFactor: 4, garbageBytesMin: MIB / 4, garbagePart: 1 / 50 },
} as const;

/** Without need, a compaction waits until nothing was deleted for this long. */
const QUIET_MS = 3_000;
/** It also needs this many deletions for each key, and a database of this size. */
const DELETES_PER_KEY_MIN = 1 / 20;
const STORE_BYTES_MIN = 4 * MIB;

/**
 * Gives the space of deleted values back. RocksDB compacts only when it is written to, so an idle
 * database would keep that space for good.
 *
 * A compaction reads the whole database. So a pause follows that is some times as long.
 */
export class Reclaimer {
  readonly #store: CompactedStore;
  readonly #nowMs: () => number;
  /** An earlier process may have ended between its deletions and their compaction. */
  readonly #openedWithBlobs: boolean;
  /** The counts at the last compaction. */
  #compacted: Pick<StoreSizes, 'writes' | 'deletes'> | undefined;
  #deletes = 0;
  #deletedAtMs: number;
  #last = { endMs: Number.NEGATIVE_INFINITY, tookMs: 0 };
  #running = false;

  constructor(store: CompactedStore, nowMs: () => number) {
    this.#store = store;
    this.#nowMs = nowMs;
    this.#deletedAtMs = nowMs();
    this.#openedWithBlobs = store.sizes().blobBytes > 0;
  }

  /**
   * Compacts if that is due. Call it at least once a second. `urgent`: the disk is nearly full.
   * Throws the errors of the store.
   */
  async consider(urgent: boolean, freeBytes: () => Promise<number>): Promise<void> {
    if (this.#running) return;
    const startMs = this.#nowMs();
    const sizes = this.#store.sizes();
    if (sizes.deletes !== this.#deletes) this.#deletedAtMs = startMs;
    this.#deletes = sizes.deletes;
    const { pauseMsMin, pauseFactor } = POLICY[urgent ? 'urgent' : 'calm'];
    if (startMs < this.#last.endMs + Math.max(pauseMsMin, pauseFactor * this.#last.tookMs)) return;
    if (!urgent && startMs < this.#deletedAtMs + QUIET_MS) return;
    const tablesDue = this.#mayHideGarbage(sizes, urgent);
    if (!tablesDue && !hasGarbage(sizes, urgent)) return;
    this.#running = true;
    try {
      if (tablesDue) await this.#store.compact({ blobs: false });
      this.#compacted = sizes;
      const after = this.#store.sizes();
      if (hasGarbage(after, urgent) && after.bytes - after.garbageBytes < (await freeBytes())) {
        await this.#store.compact({ blobs: true });
      }
    } finally {
      this.#running = false;
      const endMs = this.#nowMs();
      this.#last = { endMs, tookMs: endMs - startMs };
    }
  }

  #mayHideGarbage({ bytes, blobBytes, keys, writes, deletes }: StoreSizes, urgent: boolean): boolean {
    // A value that is replaced is garbage too.
    if (urgent) return writes !== this.#compacted?.writes;
    if (bytes < STORE_BYTES_MIN) return false;
    if (this.#openedWithBlobs && this.#compacted === undefined && blobBytes > bytes / 2) return true;
    const deleted = deletes - (this.#compacted?.deletes ?? 0);
    return deleted > 0 && deleted >= keys * DELETES_PER_KEY_MIN;
  }
}

function hasGarbage({ blobBytes, garbageBytes }: StoreSizes, urgent: boolean): boolean {
  const { garbageBytesMin, garbagePart } = POLICY[urgent ? 'urgent' : 'calm'];
  return garbageBytes >= Math.max(garbageBytesMin, blobBytes * garbagePart);
}

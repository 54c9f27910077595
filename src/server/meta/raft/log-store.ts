import { assert } from '../../../base/assert.ts';
import type { ServerId } from '../../../base/ids.ts';
import { NO_MEMBERS } from '../../../core/raft/conf-change.ts';
import type { HardState } from '../../../core/raft/types.ts';
import type { RaftAdmission, RaftEntry, RaftSnapshotMeta } from '../../../gen/ringfs/v1/raft.ts';
import { KvDamagedError, type KvWrite, type KvWriteOptions } from '../../../ports/kv-store.ts';
import type { LogKv, MetaStorage } from '../../../ports/meta-storage.ts';
import { StoreDamagedError } from './errors.ts';
import {
  ADMISSION_KEY,
  ChecksumError,
  decodeAdmission,
  decodeEntry,
  decodeHardState,
  decodeIdentity,
  decodeSnapshotMeta,
  encodeAdmission,
  encodeEntry,
  encodeHardState,
  encodeIdentity,
  encodeSnapshotMeta,
  entryKey,
  entryRange,
  HARD_STATE_KEY,
  IDENTITY_KEY,
  type Identity,
  indexOfKey,
  putSealed,
  type SealedPut,
  SNAPSHOT_META_KEY,
  unseal,
} from './log-codec.ts';
import { salvageLog } from './log-salvage.ts';
import type { StateStore } from './state-store.ts';

export interface LoadedLog {
  readonly identity: Identity | undefined;
  readonly hardState: HardState;
  /** The position before the first entry. Undefined in a directory without a log. */
  readonly snapshot: RaftSnapshotMeta | undefined;
  readonly entries: RaftEntry[];
  /** Set if this log has replaced a damaged or lost one. */
  readonly admission: RaftAdmission | undefined;
}

/**
 * The Raft log on disk: the identity of the replica, the hard state, the start of the log, and the
 * entries by index. Each append is one batch, so it is stored completely or not at all.
 */
export class RaftLogStore {
  readonly #storage: MetaStorage;
  readonly #kv: LogKv;
  /** Index before the first stored entry. */
  #start = 0;
  /** Stored bytes of each entry from #start + 1 on. */
  readonly #sizes: number[] = [];
  #bytes = 0;
  /** The same for the last compacted entries, up to #start. */
  #compactedSizes: number[] = [];
  #hardState: HardState = { term: 0, votedFor: undefined, commit: 0 };
  #hardStateRow: { readonly of: HardState; readonly put: SealedPut } | undefined;

  private constructor(storage: MetaStorage, kv: LogKv) {
    this.#storage = storage;
    this.#kv = kv;
  }

  static async open(storage: MetaStorage): Promise<RaftLogStore> {
    return new RaftLogStore(storage, await storage.openLog());
  }

  get lastIndex(): number {
    return this.#start + this.#sizes.length;
  }

  get startIndex(): number {
    return this.#start;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Stored bytes of the entries after `index`. Compacted ones count until `forgetSizes`. */
  bytesAfter(index: number): number {
    const at = index - this.#start;
    return sumFrom(this.#compactedSizes, at + this.#compactedSizes.length) + sumFrom(this.#sizes, at);
  }

  /** Compacted entries up to `index` no longer count in `bytesAfter`. */
  forgetSizes(index: number): void {
    this.#compactedSizes.splice(0, index - this.#start + this.#compactedSizes.length);
  }

  /** The hard state as last written. */
  get hardState(): HardState {
    return this.#hardState;
  }

  identity(): Promise<Identity | undefined> {
    return this.#row(IDENTITY_KEY, decodeIdentity, 'identity');
  }

  /** Reads and verifies the whole log. Throws StoreDamagedError if the log must not be used. */
  async load(): Promise<LoadedLog> {
    const identity = await this.identity();
    const hardState = await this.#row(HARD_STATE_KEY, decodeHardState, 'hard state');
    const snapshot = await this.#row(SNAPSHOT_META_KEY, decodeSnapshotMeta, 'start of the log');
    const admission = await this.#row(ADMISSION_KEY, decodeAdmission, 'admission');
    this.#start = snapshot?.index ?? 0;
    this.#hardState = hardState ?? this.#hardState;
    try {
      const entries = await this.#loadEntries();
      // This write also makes durable what the former process wrote last.
      await this.dropCompacted();
      return { identity, hardState: this.#hardState, snapshot, entries, admission };
    } catch (error) {
      throw error instanceof KvDamagedError ? this.#damaged(error.reason, error) : error;
    }
  }

  /** See `salvageLog`. After true, `load` must be called again. */
  salvage(state: StateStore): Promise<boolean> {
    return salvageLog(this.#kv, state);
  }

  async #loadEntries(): Promise<RaftEntry[]> {
    const entries: RaftEntry[] = [];
    this.#sizes.length = 0;
    this.#bytes = 0;
    for await (const [key, value] of this.#kv.scan(entryRange(this.#start + 1))) {
      const index = indexOfKey(key);
      const expected = this.#start + 1 + entries.length;
      if (index !== expected) throw this.#damaged(`entries ${expected} to ${index - 1} are missing`);
      const entry = this.#decode(key, value, decodeEntry, `entry ${index}`);
      if (entry.index !== index) {
        throw this.#damaged(`entry ${entry.index} is stored under the key of entry ${index}`);
      }
      entries.push(entry);
      this.#pushSize(value.length);
    }
    return entries;
  }

  /** Writes identity and start of the log into a new directory. */
  async initialize(identity: Identity, snapshot: RaftSnapshotMeta): Promise<void> {
    await this.#kv.write(
      [
        putSealed(IDENTITY_KEY, encodeIdentity(identity)),
        putSealed(SNAPSHOT_META_KEY, encodeSnapshotMeta(snapshot)),
      ],
      { sync: true },
    );
    this.#start = snapshot.index;
  }

  /**
   * Begins the log of a readmitted member in a new directory. It has no configuration before its
   * first snapshot. The vote of the admission's term counts as given.
   */
  async initializeAdmitted(identity: Identity, admission: RaftAdmission): Promise<void> {
    const hardState = { term: admission.term, votedFor: admission.leader as ServerId, commit: 0 };
    const rows = [putSealed(ADMISSION_KEY, encodeAdmission(admission)), this.#putHardState(hardState)];
    await this.#kv.write(rows, { sync: true });
    await this.initialize(identity, { index: 0, term: 0, confState: NO_MEMBERS });
  }

  /**
   * Replaces stored entries by others with the same index and term, and replaces the hard state.
   * Only for forced recovery: no other member may have the replaced entries in its log.
   */
  async rewrite(entries: readonly RaftEntry[], hardState: HardState): Promise<void> {
    for (const { index } of entries) {
      assert(index > this.#start && index <= this.lastIndex, 'the entry is stored');
    }
    const batch = entries.map((entry) => putSealed(entryKey(entry.index), encodeEntry(entry)));
    await this.#kv.write([...batch, putSealed(HARD_STATE_KEY, encodeHardState(hardState))], { sync: true });
    this.#hardState = hardState;
  }

  /**
   * Stores `entries` and the hard state in one batch. Stored entries from the first new index on
   * are deleted.
   */
  async append(
    entries: readonly RaftEntry[],
    hardState: HardState | undefined,
    options: KvWriteOptions,
  ): Promise<void> {
    const batch: KvWrite[] = [];
    const sizes: number[] = [];
    const first = entries[0]?.index ?? this.lastIndex + 1;
    assert(first > this.#start && first <= this.lastIndex + 1, 'the stored log has no gaps');
    for (let at = 0; at < entries.length; at++) {
      const entry = entries[at]!;
      assert(entry.index === first + at, 'entries are appended in order');
      const put = putSealed(entryKey(entry.index), encodeEntry(entry));
      sizes.push(put.value.length);
      batch.push(put);
    }
    const last = entries.length > 0 ? first + entries.length - 1 : this.lastIndex;
    for (let index = last + 1; index <= this.lastIndex; index++) {
      batch.push({ type: 'del', key: entryKey(index) });
    }
    if (batch.length === 0 && hardState === undefined) return;
    // Each batch repeats the hard state, so that the damage of an earlier one loses no vote.
    batch.push(this.#putHardState(hardState ?? this.#hardState));
    await this.#kv.write(batch, options);
    if (entries.length > 0) this.#truncateSizes(first);
    for (const size of sizes) this.#pushSize(size);
    if (hardState !== undefined) this.#hardState = hardState;
  }

  /**
   * Moves the start of the log to `meta.index`. The state up to this index must be durable. The
   * entries before it stay on disk until `dropCompacted`.
   */
  async compact(meta: RaftSnapshotMeta): Promise<void> {
    assert(meta.index > this.#start && meta.index <= this.lastIndex, 'compaction stays within the log');
    const oldStart = this.#start;
    await this.#kv.write([putSealed(SNAPSHOT_META_KEY, encodeSnapshotMeta(meta))], { sync: true });
    for (const size of this.#sizes.splice(0, meta.index - oldStart)) {
      this.#bytes -= size;
      this.#compactedSizes.push(size);
    }
    this.#start = meta.index;
  }

  /**
   * Deletes the entries before the start of the log. It may run during an `append`, because these
   * entries are no longer used.
   */
  async dropCompacted(): Promise<void> {
    await this.#kv.clear({ gte: entryKey(0), lt: entryKey(this.#start + 1) });
  }

  /** Leaves nothing of the entries before the start of the log in its files. */
  async erase(): Promise<void> {
    await this.dropCompacted();
    await this.#kv.erase?.();
  }

  /**
   * Replaces the log by an empty one that starts after `meta.index`. Called when a snapshot has
   * replaced the state.
   */
  async reset(meta: RaftSnapshotMeta): Promise<void> {
    const hardState = { ...this.#hardState, commit: Math.max(this.#hardState.commit, meta.index) };
    const batch: KvWrite[] = [
      putSealed(SNAPSHOT_META_KEY, encodeSnapshotMeta(meta)),
      putSealed(HARD_STATE_KEY, encodeHardState(hardState)),
    ];
    for (let index = this.#start + 1; index <= this.lastIndex; index++) {
      batch.push({ type: 'del', key: entryKey(index) });
    }
    await this.#kv.write(batch, { sync: true });
    this.#truncateSizes(this.#start + 1);
    this.#compactedSizes = [];
    this.#start = meta.index;
    this.#hardState = hardState;
    // Files give their space back only now.
    await this.dropCompacted();
  }

  /**
   * The lowest index for `compact` that keeps at most `entriesMax` entries and `bytesMax` bytes
   * between it and `applied`.
   */
  compactionPoint(applied: number, entriesMax: number, bytesMax: number): number {
    let index = Math.min(applied, this.lastIndex);
    let bytes = 0;
    for (let kept = 0; index > this.#start && kept < entriesMax; kept++) {
      bytes += this.#sizes[index - this.#start - 1]!;
      if (bytes > bytesMax) break;
      index--;
    }
    return index;
  }

  close(): Promise<void> {
    return this.#kv.close();
  }

  #putHardState(hardState: HardState): SealedPut {
    if (this.#hardStateRow?.of !== hardState) {
      this.#hardStateRow = { of: hardState, put: putSealed(HARD_STATE_KEY, encodeHardState(hardState)) };
    }
    return this.#hardStateRow.put;
  }

  #pushSize(size: number): void {
    this.#sizes.push(size);
    this.#bytes += size;
  }

  #truncateSizes(first: number): void {
    for (const size of this.#sizes.splice(first - this.#start - 1)) this.#bytes -= size;
  }

  async #row<T>(key: Uint8Array, decode: (content: Uint8Array) => T, what: string): Promise<T | undefined> {
    const value = await this.#kv.get(key);
    return value === undefined ? undefined : this.#decode(key, value, decode, what);
  }

  #decode<T>(key: Uint8Array, value: Uint8Array, decode: (content: Uint8Array) => T, what: string): T {
    try {
      return decode(unseal(key, value));
    } catch (error) {
      const why = error instanceof ChecksumError ? error.message : 'cannot be decoded';
      throw this.#damaged(`${what}: ${why}`, error);
    }
  }

  #damaged(what: string, cause?: unknown): StoreDamagedError {
    return new StoreDamagedError(this.#storage.location, what, cause);
  }
}

function sumFrom(sizes: readonly number[], first: number): number {
  let sum = 0;
  for (let at = Math.max(0, first); at < sizes.length; at++) sum += sizes[at]!;
  return sum;
}

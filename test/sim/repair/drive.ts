import type { Random } from '../../../src/base/random.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import type { KvWrite } from '../../../src/ports/kv-store.ts';
import type { StoreLoss } from '../../../src/ports/meta-storage.ts';
import { MemoryMetaStorage } from '../../support/raft/memory-meta-storage.ts';
import { type DiskObserver, SimDisk } from '../cluster/disk.ts';

const SYNC_MS = 2;
/** The smallest table that RocksDB flushes while it runs has more. */
const TABLE_BYTES_MIN = 40_000;

type Pair = readonly [key: Uint8Array, value: Uint8Array];

const bytesOf = (batch: readonly KvWrite[]): number =>
  batch.reduce((sum, write) => sum + write.key.length + (write.type === 'put' ? write.value.length : 0), 0);

/** One disk of a server: its stores, the mark of a renewal, and what the simulation knows of it. */
export class Drive {
  readonly #random: Random;
  disk: SimDisk;
  pending: StoreLoss | undefined;
  /** It has had a store. */
  isUsed = false;
  /** A start must find the damage of `rows`. Only an audit finds a `silent` one. */
  damage: 'log' | 'rows' | 'silent' | 'shut out' | undefined;
  /** Another disk of the server was readmitted since its own store began. */
  isReplaced = false;
  /** The rows at the last opening, and the batches since. */
  #base: readonly Pair[] = [];
  #batches: (readonly KvWrite[])[] = [];

  readonly observer: DiskObserver = {
    onInstalled: () => undefined,
    onLogWrite: () => undefined,
    onStateOpened: (_name, rows) => {
      this.#base = rows;
      this.#batches = [];
    },
    onStateWrite: (_name, batch) => void this.#batches.push(batch),
  };

  constructor(random: Random) {
    this.#random = random;
    this.disk = new SimDisk(random, SYNC_MS);
  }

  get memory(): MemoryMetaStorage {
    return this.disk.memory;
  }

  setAside(): void {
    this.#use(new MemoryMetaStorage());
  }

  #use(memory: MemoryMetaStorage): void {
    memory.writeFailure = this.memory.writeFailure;
    this.disk = new SimDisk(this.#random, SYNC_MS, memory);
    this.#batches = [];
  }

  /** Flips a bit in one row of the log. The server must be stopped. */
  damageLog(key?: Uint8Array): boolean {
    const rows = this.memory.logRows.dumpSync().filter((row) => key === undefined || row[0][0] === key[0]);
    const hit = rows[this.#random.below(rows.length)];
    if (hit === undefined) return false;
    const value = hit[1].slice();
    value[this.#random.below(value.length)]! ^= 1 << this.#random.below(8);
    this.memory.logRows.writeSync([{ type: 'put', key: hit[0], value }]);
    this.#use(this.memory.image());
    return true;
  }

  /** Removes one row that no later command reads, so that only an audit misses it. */
  loseRow(): boolean {
    const rows = this.memory.stateRows?.scanSync({
      gte: Uint8Array.of(TABLE.nonce),
      lt: Uint8Array.of(TABLE.nonce + 1),
    });
    const hit = rows?.[this.#random.below(rows.length)];
    if (hit === undefined) return false;
    this.memory.stateRows?.writeSync([{ type: 'del', key: hit[0] }]);
    return true;
  }

  /**
   * Loses a series of batches and keeps later ones, as after a short MANIFEST. The server must be
   * stopped.
   */
  loseTable(): boolean {
    const rows = this.memory.stateRows;
    const batches = this.#batches;
    const first = this.#random.below(Math.ceil(batches.length / 2));
    let end = first;
    for (let bytes = 0; bytes < TABLE_BYTES_MIN && end < batches.length; ) bytes += bytesOf(batches[end++]!);
    if (rows === undefined || this.#base.length === 0 || end >= batches.length) return false;
    rows.writeSync(rows.dumpSync().map(([key]) => ({ type: 'del', key })));
    rows.writeSync(this.#base.map(([key, value]) => ({ type: 'put', key, value })));
    for (const batch of [...batches.slice(0, first), ...batches.slice(end)]) rows.writeSync(batch);
    this.#use(this.memory.image());
    return true;
  }
}

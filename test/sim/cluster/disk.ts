import { FsError } from '../../../src/base/errno.ts';
import type { Random } from '../../../src/base/random.ts';
import type { DiskProbe } from '../../../src/ports/disk-probe.ts';
import type { KvRange, KvStore, KvWrite } from '../../../src/ports/kv-store.ts';
import type { MetaStorage } from '../../../src/ports/meta-storage.ts';
import { MemoryMetaStorage } from '../../support/raft/memory-meta-storage.ts';
import type { SimProcess } from '../harness/world.ts';

type Pair = readonly [key: Uint8Array, value: Uint8Array];

const SLOW_READ_MS_MAX = 30;

/** Observes the content of a store from now on. */
export interface DiskObserver {
  /** A snapshot has replaced the state. */
  onInstalled(): void;
  onBacklogRead?(): void;
  onLogWrite(batch: readonly KvWrite[]): void;
  onStateOpened(name: string, rows: readonly Pair[]): void;
  onStateWrite(name: string, batch: readonly KvWrite[]): void;
}

/**
 * The disk of a server, which outlives its processes. A process uses it through `storage`, where
 * reads and writes take time. A write in progress when the process dies takes effect completely or
 * not at all.
 */
export class SimDisk {
  readonly memory: MemoryMetaStorage;
  readonly #random: Random;
  readonly #syncMs: number;
  /** Writes in progress, in order. */
  readonly #pending = new Set<() => Promise<void>>();
  /** Writes wait until this time. */
  stalledUntilMs = 0;
  /** Each sync takes this much longer. */
  slowerMs = 0;
  /** Writes fail. */
  readOnly = false;
  /** Share of the reads of a state that take time. */
  slowReads = 0;
  /** Makes the next read of a state fail. */
  nextReadFails = false;
  /** Changes the rows written to a state, for planted mistakes. */
  alter: ((batch: readonly KvWrite[]) => readonly KvWrite[]) | undefined;
  /** Changes the options of a write, for planted mistakes. */
  tamper:
    | ((batch: readonly KvWrite[], options: { readonly sync: boolean }) => { readonly sync: boolean })
    | undefined;

  constructor(random: Random, syncMs: number, memory = new MemoryMetaStorage()) {
    this.memory = memory;
    this.#random = random;
    this.#syncMs = syncMs;
  }

  get full(): boolean {
    return this.memory.writeFailure !== undefined;
  }

  set full(full: boolean) {
    if (full) this.memory.fillDisk();
    else this.memory.writeFailure = undefined;
  }

  /** The process dies. `power`: the machine loses its power too. */
  crash(power: boolean): void {
    for (const apply of [...this.#pending]) {
      if (this.#random.below(2) === 0) break;
      apply().catch(() => undefined);
    }
    this.#pending.clear();
    if (power) this.memory.losePower((batches) => this.#random.below(batches + 1));
    else this.memory.kill();
  }

  /** For the disk watch of `process`. */
  probe(process: SimProcess): DiskProbe {
    return {
      probe: async (onBegin) => {
        onBegin();
        const tookMs = this.#nextSyncMs(process);
        await process.sleep(tookMs);
        if (this.readOnly) return { outcome: 'fails', kind: 'writes', reason: 'EROFS' };
        return { outcome: 'works', tookMs, mountId: '' };
      },
      deviceWrites: () => undefined,
      close: () => undefined,
    };
  }

  #nextSyncMs({ world }: SimProcess): number {
    const stall = Math.max(0, this.stalledUntilMs - world.nowMs);
    return stall + this.slowerMs + this.#syncMs * (0.3 + this.#random.next() * 1.4);
  }

  storage(process: SimProcess, observer: DiskObserver): MetaStorage {
    const { memory } = this;
    const open = async (kv: Promise<KvStore>, state: string | undefined): Promise<KvStore> => {
      await process.sleep(this.#syncMs);
      const store = await kv;
      if (state !== undefined) observer.onStateOpened(state, await all(store));
      return this.#store(process, store, state, observer);
    };
    return {
      location: `the disk of ${process.name}`,
      openLog: () => open(memory.openLog(), undefined),
      openState: (name) => open(memory.openState(name), name),
      openScratch: async () => {
        await process.sleep(this.#syncMs);
        const file = await memory.openScratch();
        const read = (offset: number, length: number): Promise<Uint8Array> => {
          observer.onBacklogRead?.();
          return file.read(offset, length).finally(() => process.sleep(this.#syncMs));
        };
        return { ...file, read };
      },
      use: () => memory.use(),
      reclaim: () => memory.reclaim(),
      states: () => memory.states(),
      current: () => memory.current(),
      switchTo: async (name) => {
        await process.sleep(this.#syncMs);
        const first = (await memory.current()) === undefined;
        await memory.switchTo(name);
        if (!first) observer.onInstalled();
      },
      removeState: async (name) => {
        await process.sleep(this.#syncMs);
        await memory.removeState(name);
      },
    };
  }

  #store(process: SimProcess, kv: KvStore, state: string | undefined, observer: DiskObserver): KvStore {
    const written = (batch: readonly KvWrite[]): void => {
      if (state === undefined) observer.onLogWrite(batch);
      else observer.onStateWrite(state, batch);
    };
    const read = <T>(work: () => Promise<T>): Promise<T> => {
      if (!process.alive) return never();
      if (state === undefined) return work();
      if (!this.nextReadFails) return this.#read(process, work);
      this.nextReadFails = false;
      return Promise.reject(new FsError('EIO', `${state}: Corruption: block checksum mismatch`));
    };
    return {
      get: (key) => read(() => kv.get(key)),
      getSync: (key) => {
        // The driver then takes the way of `read`.
        if (!process.alive || this.nextReadFails || this.#isSlow()) throw new FsError('EIO', 'not at once');
        return kv.getSync!(key);
      },
      getMany: (keys) => read(() => kv.getMany(keys)),
      scan: (range: KvRange) => kv.scan(range),
      write: (batch, options) => {
        const altered = state === undefined ? batch : (this.alter?.(batch) ?? batch);
        return this.#write(process, kv, altered, options, written);
      },
      clear: async (range) => {
        const batch: KvWrite[] = [];
        for await (const [key] of kv.scan(range)) batch.push({ type: 'del', key });
        if (batch.length > 0) await this.#write(process, kv, batch, { sync: false }, written);
      },
      close: () => kv.close(),
    };
  }

  #isSlow(): boolean {
    return this.slowReads > 0 && this.#random.next() < this.slowReads;
  }

  /** Entries can be applied while a slow read is under way. */
  #read<T>(process: SimProcess, work: () => Promise<T>): Promise<T> {
    if (!this.#isSlow()) return work();
    const delayMs = this.#random.next() * SLOW_READ_MS_MAX;
    return work().finally(() => process.sleep(delayMs));
  }

  #write(
    process: SimProcess,
    kv: KvStore,
    batch: readonly KvWrite[],
    asked: { readonly sync: boolean },
    written: (batch: readonly KvWrite[]) => void,
  ): Promise<void> {
    if (!process.alive) return never();
    const options = this.tamper?.(batch, asked) ?? asked;
    if (this.readOnly) return Promise.reject(new FsError('EROFS', 'the disk is read-only'));
    const delayMs = options.sync ? this.#nextSyncMs(process) : 0.05;
    return new Promise((resolve, reject) => {
      const apply = (): Promise<void> => {
        this.#pending.delete(apply);
        // The underlying store has the write before it returns its promise.
        return kv.write(batch, options);
      };
      this.#pending.add(apply);
      process.after(delayMs, () => {
        apply().then(() => {
          written(batch);
          resolve();
        }, reject);
      });
    });
  }
}

/** A promise for dead processes. */
function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}

async function all(store: KvStore): Promise<Pair[]> {
  const rows: Pair[] = [];
  for await (const pair of store.scan({ gte: new Uint8Array(0), lt: Uint8Array.of(0xff, 0xff) })) {
    rows.push(pair);
  }
  return rows;
}

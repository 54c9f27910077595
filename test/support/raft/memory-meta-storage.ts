import { FsError } from '../../../src/base/errno.ts';
import type { DiskUse } from '../../../src/core/space/budget.ts';
import type { KvRange, KvStore, KvWrite } from '../../../src/ports/kv-store.ts';
import type { MetaStorage, ScratchFile } from '../../../src/ports/meta-storage.ts';
import { MemoryKvStore } from '../namespace/memory-kv-store.ts';

/**
 * A store on disk: the content that the operating system shows, and the content after a power
 * failure.
 */
class Disk {
  live = new MemoryKvStore();
  durable = new MemoryKvStore();
  unsynced: (readonly KvWrite[])[] = [];

  sync(): void {
    for (const batch of this.unsynced) this.durable.writeSync(batch);
    this.unsynced = [];
  }

  /** Loses all unsynced batches except the first ones, as `kept` decides. */
  losePower(kept: (batches: number) => number): void {
    for (const batch of this.unsynced.slice(0, kept(this.unsynced.length))) this.durable.writeSync(batch);
    this.live = copyOf(this.durable);
    this.unsynced = [];
  }
}

function copyOf(store: MemoryKvStore): MemoryKvStore {
  const copy = new MemoryKvStore();
  copy.writeSync(store.dumpSync().map(([key, value]) => ({ type: 'put' as const, key, value })));
  return copy;
}

/**
 * The stores of one replica in memory. They outlive the replica. Tests can crash it, cut its power
 * and fill its disk.
 */
export class MemoryMetaStorage implements MetaStorage {
  readonly location = 'memory';
  readonly #log = new Disk();
  readonly #states = new Map<string, Disk>();
  /** The open ones, which a test can read and damage. */
  readonly scratchFiles = new Set<{ bytes: Buffer }>();
  #current: string | undefined;
  /** Handles from before a kill no longer work. */
  #life = 0;
  /** If set, every write fails with this error. */
  writeFailure: Error | undefined;
  /** The size of the disk, and what other programs take of it. Undefined: it is never short. */
  disk: { readonly totalBytes: number; otherBytes: number } | undefined;

  async openLog(): Promise<KvStore> {
    return new Handle(this, this.#log);
  }

  async openState(name: string): Promise<KvStore> {
    let disk = this.#states.get(name);
    if (disk === undefined) {
      disk = new Disk();
      this.#states.set(name, disk);
    }
    return new Handle(this, disk);
  }

  async states(): Promise<readonly string[]> {
    return [...this.#states.keys()].sort();
  }

  async current(): Promise<string | undefined> {
    return this.#current;
  }

  async switchTo(name: string): Promise<void> {
    this.#current = name;
  }

  async removeState(name: string): Promise<void> {
    this.#states.delete(name);
  }

  async openScratch(): Promise<ScratchFile> {
    const file = { bytes: Buffer.alloc(0) };
    this.scratchFiles.add(file);
    const check = (): void => {
      if (!this.scratchFiles.has(file)) throw new FsError('EBADF', 'the file is closed');
    };
    return {
      append: async (bytes) => {
        check();
        if (this.writeFailure !== undefined) throw this.writeFailure;
        file.bytes = Buffer.concat([file.bytes, bytes]);
      },
      read: async (offset, length) => {
        check();
        return Buffer.from(file.bytes.subarray(offset, offset + length));
      },
      close: async () => void this.scratchFiles.delete(file),
    };
  }

  async use(): Promise<DiskUse> {
    return this.useNow();
  }

  /** Deleted rows take no space here. */
  async reclaim(): Promise<void> {}

  useNow(): DiskUse {
    const { totalBytes, otherBytes } = this.disk ?? { totalBytes: 2 ** 40, otherBytes: 0 };
    const bytesOf = ({ live }: Disk): number => (this.disk === undefined ? 0 : live.bytes);
    const states = [...this.#states.values()].map(bytesOf);
    const folderBytes = states.reduce((sum, bytes) => sum + bytes, bytesOf(this.#log));
    const scratchBytes = [...this.scratchFiles].reduce((sum, { bytes }) => sum + bytes.length, 0);
    const freeBytes = Math.max(0, totalBytes - otherBytes - folderBytes - scratchBytes);
    return { totalBytes, freeBytes, folderBytes, stateBytes: Math.max(0, ...states) };
  }

  get life(): number {
    return this.#life;
  }

  /** Kills the process. Unsynced writes survive. */
  kill(): void {
    this.#life++;
    this.scratchFiles.clear();
  }

  /** Cuts the power. Unsynced writes are lost, except the first `kept` batches of each store. */
  losePower(kept: (batches: number) => number = () => 0): void {
    this.kill();
    this.#log.losePower(kept);
    for (const state of this.#states.values()) state.losePower(kept);
  }

  /** A copy of the disk, as a snapshot of its machine is. */
  image(): MemoryMetaStorage {
    const image = new MemoryMetaStorage();
    const copy = ({ live }: Disk, to = new Disk()): Disk =>
      Object.assign(to, { live: copyOf(live), durable: copyOf(live) });
    copy(this.#log, image.#log);
    for (const [name, state] of this.#states) image.#states.set(name, copy(state));
    image.#current = this.#current;
    return image;
  }

  /** The rows of the log, which a test can read and damage. */
  get logRows(): MemoryKvStore {
    return this.#log.live;
  }

  /** The rows of the log that would survive a power failure now. */
  get durableLogRows(): MemoryKvStore {
    return this.#log.durable;
  }

  /** The rows of the current state. Undefined if there is none. */
  get stateRows(): MemoryKvStore | undefined {
    return this.#current === undefined ? undefined : this.#states.get(this.#current)?.live;
  }

  fillDisk(): void {
    this.writeFailure = new FsError('ENOSPC', 'no space left');
  }
}

class Handle implements KvStore {
  readonly #storage: MemoryMetaStorage;
  readonly #disk: Disk;
  readonly #life: number;
  #closed = false;

  constructor(storage: MemoryMetaStorage, disk: Disk) {
    this.#storage = storage;
    this.#disk = disk;
    this.#life = storage.life;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#check();
    return await this.#disk.live.get(key);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#check();
    return this.#disk.live.getSync(key);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    this.#check();
    return await this.#disk.live.getMany(keys);
  }

  async write(batch: readonly KvWrite[], options: { readonly sync: boolean }): Promise<void> {
    this.#check();
    if (this.#storage.writeFailure !== undefined) throw this.#storage.writeFailure;
    const copy = batch.map((w) => ({ ...w }));
    this.#disk.live.writeSync(copy);
    this.#disk.unsynced.push(copy);
    if (options.sync) this.#disk.sync();
  }

  scan(range: KvRange): AsyncIterableIterator<readonly [key: Uint8Array, value: Uint8Array]> {
    this.#check();
    return this.#disk.live.scan(range);
  }

  async clear(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    this.#check();
    const dels = this.#disk.live.scanSync(range).map(([key]) => ({ type: 'del' as const, key }));
    await this.write(dels, { sync: false });
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  #check(): void {
    if (this.#closed || this.#life !== this.#storage.life) throw new FsError('EIO', 'the store is closed');
  }
}

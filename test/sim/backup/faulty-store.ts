import type { Random } from '../../../src/base/random.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import {
  type ByteRange,
  type ObjectStore,
  ObjectStoreError,
  type PutOptions,
} from '../../../src/ports/object-store.ts';

/** Long enough for another run from its start to its end. */
const STALL_MS = 300;
const STALL_ONE_IN = 6;

export interface StoreFaults {
  /** The chance that a listing omits a name, without a sign. */
  readonly omits: number;
  /** The chance that the put of a bundle, an index or a manifest succeeds and stores nothing. */
  readonly drops: number;
  /** The process is killed after so many writes. */
  readonly writes: number;
  readonly stalls: boolean;
}

/** A store as one run sees it. */
export class FaultyStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #faults: StoreFaults;
  #writesLeft: number;

  constructor(store: ObjectStore, timers: Timers, random: Random, faults: StoreFaults) {
    this.#store = store;
    this.#timers = timers;
    this.#random = random;
    this.#faults = faults;
    this.#writesLeft = faults.writes;
  }

  async put(name: string, bytes: Uint8Array, options?: PutOptions): Promise<void> {
    // Two updates of the catalog never overlap here. Beside a false listing, that is a known limit.
    if (name !== 'catalog') await this.#travel();
    this.#spendWrite();
    if (/^(data|index|backups)\//.test(name) && this.#random.next() < this.#faults.drops) return;
    await this.#store.put(name, bytes, options);
  }

  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.#store.get(name, range);
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.#travel();
      this.#spendWrite();
      await this.#store.delete([name]);
    }
  }

  async *list(prefix: string): AsyncIterableIterator<string> {
    await this.#travel();
    for await (const name of this.#store.list(prefix)) {
      if (this.#random.next() >= this.#faults.omits) yield name;
    }
    await this.#travel();
  }

  close(): void {
    this.#writesLeft = 0;
  }

  #spendWrite(): void {
    if (this.#writesLeft-- <= 0) throw new ObjectStoreError('killed');
  }

  async #travel(): Promise<void> {
    if (!this.#faults.stalls) return;
    await this.#timers.sleep(this.#random.next() * (this.#random.below(STALL_ONE_IN) === 0 ? STALL_MS : 1));
  }
}

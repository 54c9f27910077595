import type { Random } from '../../../../src/base/random.ts';
import { type ObjectStore, ObjectStoreError } from '../../../../src/ports/object-store.ts';
import { MemoryObjectStore } from '../../../support/objects/memory-object-store.ts';
import type { SimProcess, World } from '../../harness/world.ts';
import type { SimDisk } from '../disk.ts';
import type { BlocksOptions } from '../options.ts';

const TIMEOUT_MS = 3_000;
/** Longer than the floor lags behind. */
const LATE_MS_MAX = 40_000;
const LISTED_MS_MAX = 10_000;

/**
 * A bucket that throttles, is away, lies in listings, spoils objects, and applies requests long
 * after their timeout.
 */
export class SimBucket {
  readonly content = new MemoryObjectStore();
  readonly counts = { bucketRefusals: 0, lateRequests: 0 };
  /** Names of the objects with a wrong bit. */
  readonly damaged = new Set<string>();
  awayUntilMs = 0;
  /** Requests that have timed out, and will still be applied. */
  pending = 0;
  readonly #world: World;
  readonly #options: BlocksOptions;
  readonly #random: Random;
  /** Listings show an object as it was before, until this time. */
  readonly #unlisted = new Map<string, { readonly untilMs: number; readonly existed: boolean }>();

  constructor(world: World, options: BlocksOptions, name: string) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random(`bucket ${name}`);
  }

  clientOf(process: SimProcess): ObjectStore {
    const { content } = this;
    const change = (names: readonly string[], apply: () => Promise<void>) =>
      this.#request(process, () => {
        for (const name of names) this.#listLate(name);
        return apply();
      });
    const listed = (prefix: string, after: string) =>
      this.#request(process, async () => this.#listed(prefix, after));
    return {
      put: (name, bytes) => change([name], () => this.#put(name, bytes)),
      delete: (names) => change(names, () => content.delete(names)),
      get: (name, range) => this.#request(process, () => content.get(name, range)),
      async *list(prefix, after = '') {
        yield* await listed(prefix, after);
      },
      close: () => undefined,
    };
  }

  async #put(name: string, bytes: Uint8Array): Promise<void> {
    const isSpoiled = name.startsWith('forms') && this.#happens(this.#options.spoiledPuts);
    if (!isSpoiled) return await this.content.put(name, bytes);
    this.#world.trace(`the bucket spoils ${name}`);
    if (this.#random.below(2) === 0) return;
    this.damaged.add(name);
    await this.content.put(name, bytes.with(0, bytes[0]! ^ 1));
  }

  #happens(share: number): boolean {
    return !this.#world.healing && this.#random.next() < share;
  }

  #listLate(name: string): void {
    const untilMs = this.#world.nowMs + this.#random.below(LISTED_MS_MAX);
    this.#unlisted.set(name, { untilMs, existed: this.content.objects.has(name) });
  }

  #listed(prefix: string, after: string): string[] {
    const names = new Set(this.content.objects.keys());
    for (const [name, { untilMs, existed }] of this.#unlisted) {
      if (untilMs <= this.#world.nowMs) this.#unlisted.delete(name);
      else if (existed) names.add(name);
      else names.delete(name);
    }
    const all = [...names].filter((name) => name.startsWith(prefix) && name > after).sort();
    if (!this.#happens(this.#options.shortListings)) return all;
    return all.slice(0, this.#random.below(all.length + 1)).filter(() => this.#random.below(4) > 0);
  }

  async #request<T>(process: SimProcess, apply: () => Promise<T>): Promise<T> {
    const [world, random] = [this.#world, this.#random];
    const { bucketMs, throttling, lateRequests } = this.#options;
    const pause = () =>
      process.sleep(random.next() * bucketMs * (!world.healing && random.below(20) === 0 ? 40 : 1));
    await pause();
    if (!world.healing && (world.nowMs < this.awayUntilMs || random.next() < throttling)) {
      this.counts.bucketRefusals++;
      throw new ObjectStoreError('503 SlowDown');
    }
    if (!world.healing && random.next() < lateRequests) {
      this.counts.lateRequests++;
      this.pending++;
      world.queue.after(random.below(LATE_MS_MAX), () => void apply().then(() => this.pending--));
      await process.sleep(TIMEOUT_MS);
      throw new ObjectStoreError('timed out');
    }
    const result = await apply();
    await pause();
    return result;
  }
}

/** The fragments on a disk, as one life of a process sees them. */
export function filesOf(process: SimProcess, disk: SimDisk, waitMs: () => number): ObjectStore {
  const slowly = async <T>(action: (store: ObjectStore) => Promise<T>): Promise<T> => {
    await process.sleep(waitMs() + Math.max(0, disk.stalledUntilMs - process.world.nowMs));
    return await action(disk.fragments);
  };
  return {
    put: (name, bytes) => slowly((store) => store.put(name, bytes)),
    get: (name, range) => slowly((store) => store.get(name, range)),
    delete: (names) => slowly((store) => store.delete(names)),
    list: (prefix, after) => disk.fragments.list(prefix, after),
    close: () => undefined,
  };
}

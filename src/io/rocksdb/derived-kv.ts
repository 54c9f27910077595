import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { Semaphore } from '../../base/async.ts';
import { FsError } from '../../base/errno.ts';
import { diskBudget } from '../../core/space/budget.ts';
import type { KvRange, KvStore, KvWrite } from '../../ports/kv-store.ts';
import type { Logger } from '../../ports/logger.ts';
import { fileSystemSpace } from '../os/disk-usage.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { unlessCode } from '../os/system-errors.ts';
import { CLOSING, finishInterruptedCloses } from './interrupted-close.ts';
import { StoreUnusableError } from './rocks-error.ts';
import { openRocksKv } from './rocks-kv.ts';

export interface DerivedKvComponents {
  readonly logger: Logger;
  /** Called once if the store turns out to be damaged. The next start begins with an empty one. */
  readonly onDamaged: (reason: string) => void;
}

type Pair = readonly [key: Uint8Array, value: Uint8Array];

/** Failed starts in a row that mean damage. One can also be a power failure or a kill. */
const FAILED_STARTS_MAX = 2;
/** Reads at a time. On a hung disk, each one that misses the cache keeps a thread of the pool. */
const READS_MAX = 2;
/** Errors that say nothing about the files of the store. */
const UNRELATED =
  /too many open files|permission denied|read-only file system|operation not permitted|cannot allocate|the store (is|was) closed/i;

/**
 * Opens a RocksDB with derived data, which can always be built again. So damage costs only time:
 *
 * - A store that cannot be opened is set aside as `<directory>.damaged`, replacing an older one
 *   there. An empty store takes its place.
 * - Damage that shows later is marked on the disk. The next start sets the store aside.
 */
export async function openDerivedKv(directory: string, components: DerivedKvComponents): Promise<DerivedKv> {
  const { logger } = components;
  await mkdir(path.dirname(directory), { recursive: true });
  const failedStarts = await countStart(directory);
  if (await hasMark(directory)) {
    logger.error({ directory }, 'a store was marked as damaged: it is set aside and built again');
    await setAside(directory);
  } else if (failedStarts >= FAILED_STARTS_MAX) {
    logger.error(
      { directory, failedStarts },
      'several starts have failed while they opened a store: it is set aside and built again',
    );
    await setAside(directory);
  }
  try {
    const budget = diskBudget((await fileSystemSpace(path.dirname(directory))).totalBytes);
    const options = { writeBufferBytes: budget.writeBufferBytes, readsOnLoop: false };
    const openLatest = async (): Promise<KvStore> => {
      await finishInterruptedCloses(path.dirname(directory));
      // What is left is older than the store.
      await rm(directory + CLOSING, { recursive: true, force: true });
      return await openRocksKv(directory, options);
    };
    const kv = await openLatest().catch(async (error: unknown) => {
      if (!isDamage(error)) throw error;
      logger.error({ err: error, directory }, 'a store is damaged: it is set aside and built again');
      await setAside(directory);
      return await openRocksKv(directory, options);
    });
    return new DerivedKv(kv, directory, components);
  } catch (error) {
    // An ordinary error, such as a store in use, is no failed start.
    await rm(openingOf(directory), { force: true });
    throw error;
  }
}

function isDamage(error: unknown): boolean {
  if (error instanceof StoreUnusableError) return error.damaged;
  return error instanceof FsError && error.code === 'EIO' && !UNRELATED.test(error.message);
}

const markOf = (directory: string): string => `${directory}.rebuild`;

/**
 * Counts a start that begins to open the store. `opened` removes the count. Returns the number of
 * starts before this one that did not get that far: RocksDB can end the process by an assertion
 * when it reads damaged files.
 */
async function countStart(directory: string): Promise<number> {
  const file = openingOf(directory);
  const text = await readFile(file, 'utf8').catch(() => '0');
  const failedStarts = Number.parseInt(text, 10) || 0;
  await writeFile(file, `${failedStarts + 1}\n`);
  return failedStarts;
}

const openingOf = (directory: string): string => `${directory}.opening`;

async function hasMark(directory: string): Promise<boolean> {
  const mark = await open(markOf(directory), 'r').catch(() => undefined);
  await mark?.close();
  return mark !== undefined;
}

async function setAside(directory: string): Promise<void> {
  const damaged = `${directory}.damaged`;
  for (const older of [damaged, directory + CLOSING]) await rm(older, { recursive: true, force: true });
  await rename(directory, damaged).catch(unlessCode('ENOENT'));
  await rm(markOf(directory), { force: true });
  await syncDirectory(path.dirname(directory));
}

/** Passes calls on to a store, and notes the damage that they meet. */
export class DerivedKv implements KvStore {
  readonly #kv: KvStore;
  readonly #directory: string;
  readonly #components: DerivedKvComponents;
  readonly #reads = new Semaphore(READS_MAX);
  #damaged = false;

  constructor(kv: KvStore, directory: string, components: DerivedKvComponents) {
    this.#kv = kv;
    this.#directory = directory;
    this.#components = components;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#watch(this.#reads.run(() => this.#kv.get(key)));
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#watch(this.#reads.run(() => this.#kv.getMany(keys)));
  }

  write(batch: readonly KvWrite[], options: { readonly sync: boolean }): Promise<void> {
    return this.#watch(this.#kv.write(batch, options));
  }

  scan(range: KvRange): AsyncIterableIterator<Pair> {
    const scan = this.#kv.scan(range);
    const watched: AsyncIterableIterator<Pair> = {
      next: () => this.#watch(scan.next()),
      return: async () => (await scan.return?.()) ?? { done: true, value: undefined },
      [Symbol.asyncIterator]: () => watched,
    };
    return watched;
  }

  clear(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    return this.#watch(this.#kv.clear(range));
  }

  async close(): Promise<void> {
    await this.opened();
    try {
      await this.#kv.close();
    } catch (error) {
      // After a compaction has met damage, RocksDB cannot flush. No row of this store is needed.
      if (!(error instanceof StoreUnusableError && error.damaged)) throw error;
      if (!this.#damaged) await this.#mark(error.message);
    }
  }

  async #watch<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      await this.#note(error);
      throw error;
    }
  }

  async #note(error: unknown): Promise<void> {
    if (error instanceof Error && isDamage(error)) await this.noteDamage(error.message);
  }

  /** Call once the start has read all that it needs from the store. */
  async opened(): Promise<void> {
    await rm(openingOf(this.#directory), { force: true });
  }

  /** Marks the store as damaged, so that the next start sets it aside. */
  async noteDamage(reason: string): Promise<void> {
    if (this.#damaged) return;
    await this.#mark(reason);
    this.#components.onDamaged(reason);
  }

  async #mark(reason: string): Promise<void> {
    this.#damaged = true;
    const { logger } = this.#components;
    logger.error({ directory: this.#directory, reason }, 'a store is damaged: it will be built again');
    try {
      const mark = await open(markOf(this.#directory), 'w');
      await mark.sync();
      await mark.close();
      await syncDirectory(path.dirname(this.#directory));
    } catch (error) {
      logger.error({ err: error }, 'the damage could not be marked: the next start may meet it again');
    }
  }
}

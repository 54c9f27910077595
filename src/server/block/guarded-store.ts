import { shareListener } from '../../base/abort.ts';
import { raceAbort, settlesWithin } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import type { DiskCursor } from '../../gen/ringfs/v1/block.ts';
import { type DiskHealth, DiskState, DiskUse } from '../../gen/ringfs/v1/health.ts';
import {
  type BlockEntry,
  type BlockPlace,
  type BlockStore,
  BlockStoreError,
  type BlockStoreStats,
  type DeleteOutcome,
  type DiskPage,
  type HashedBlock,
  type LeafRange,
  type Leaves,
  type StoredBlock,
  type StoredContent,
  type StoreFiles,
  type StoreInspection,
} from '../../ports/block-store.ts';
import { STORE_STATS_WAIT_MS } from './limits.ts';
import { StoreKeeper, type StoreKeeperComponents } from './store-keeper.ts';

/**
 * The store of a block node, behind the watch on its disk. While the disk fails or is silent, each
 * change is refused at once, and the puts under way end. Reads go on for as long as the disk
 * allows, because it may have the last copy of a block. A refusal is BlockStoreError `closed`.
 */
export class GuardedStore implements BlockStore {
  readonly #c: StoreKeeperComponents;
  readonly #keeper: StoreKeeper;
  readonly #stopListening: () => void;
  /** Aborted when the disk stops working. */
  #working = sharedAbort();
  /**
   * Writes whose callers were told of a failure, and that still hold their blocks. New ones are
   * refused meanwhile, so a disk that keeps stalling collects no more than one budget.
   */
  #abandoned = 0;
  #lastStats: BlockStoreStats;
  #statsOverdue = false;

  private constructor(components: StoreKeeperComponents, keeper: StoreKeeper, stats: BlockStoreStats) {
    this.#c = components;
    this.#keeper = keeper;
    this.#lastStats = stats;
    this.#stopListening = components.disk.onChange(() => {
      if (components.disk.condition === 'working') return;
      this.#working.abort(new BlockStoreError('closed', this.refusal ?? ''));
      this.#working = sharedAbort();
    });
  }

  /** Throws what `components.open` throws. */
  static async open(components: StoreKeeperComponents): Promise<GuardedStore> {
    const keeper = new StoreKeeper(components);
    const store = await keeper.start();
    return new GuardedStore(components, keeper, await store.stats());
  }

  get files(): StoreFiles | undefined {
    return this.#keeper.store?.files;
  }

  get refusal(): string | undefined {
    const { disk } = this.#c;
    if (disk.condition !== 'working') return disk.problem ?? 'the disk has finished no write for a while';
    if (this.#abandoned > 0) return 'earlier writes still wait for the disk';
    return this.#keeper.isDue ? 'the store of the blocks is being opened again' : undefined;
  }

  /** Undefined unless the store is unusable for longer, although its disk works. */
  get problem(): string | undefined {
    return this.#keeper.problem;
  }

  /** A disk without a usable store counts as failed. */
  health(): DiskHealth {
    const health = this.#c.disk.health(DiskUse.BLOCKS);
    const { problem } = this;
    const isFailed = health.state === DiskState.WORKING && problem !== undefined;
    return isFailed ? { ...health, state: DiskState.FAILED, error: problem } : health;
  }

  put(
    block: HashedBlock | StoredBlock,
    uploadedAt?: number,
    replaces?: boolean,
  ): Promise<{ existed: boolean }> {
    return this.#abandonable(
      (store) => store.put(block, uploadedAt, replaces),
      ({ existed }) => !existed,
    );
  }

  touch(ids: readonly BlockId[], uploadedAt: number): Promise<boolean[]> {
    return this.#abandonable(
      (store) => store.touch(ids, uploadedAt),
      () => false,
    );
  }

  /** It waits for a hung disk: DropGuard must know of a delete until it has taken effect. */
  delete(id: BlockId, before?: number): Promise<DeleteOutcome> {
    return this.#change((store) => store.delete(id, before));
  }

  /** A failing disk ends the wait, as it ends a put. */
  makeRoom(content: StoredContent): Promise<boolean> {
    return raceAbort(
      this.#read(async (store) => (await store.makeRoom?.(content)) ?? false),
      this.#working.signal,
    );
  }

  /** It does not count as a write that has succeeded, because it is not synced. */
  setPosition(job: string, position: Uint8Array): Promise<void> {
    if (this.refusal !== undefined) return Promise.reject(this.#refused());
    return this.#read((store) => store.setPosition(job, position));
  }

  position(job: string): Promise<Uint8Array | undefined> {
    return this.#read((store) => store.position(job));
  }

  reclaim(): Promise<void> {
    return this.#change((store) => store.reclaim());
  }

  erase(): Promise<number> {
    return this.#change(async (store) => (await store.erase?.()) ?? 0);
  }

  inspect(limit: number): Promise<StoreInspection> {
    return this.#change((store) => store.inspect(limit));
  }

  get(id: BlockId): Promise<StoredContent | undefined> {
    return this.#read((store) => store.get(id));
  }

  getLeaves(id: BlockId, range: LeafRange): Promise<Leaves | undefined> {
    return this.#read((store) => store.getLeaves(id, range));
  }

  place(id: BlockId): Promise<BlockPlace | undefined> {
    return this.#read((store) => store.place(id));
  }

  has(ids: readonly BlockId[], inFiles?: boolean): Promise<boolean[]> {
    return this.#read((store) => store.has(ids, inFiles));
  }

  stat(ids: readonly BlockId[]): Promise<(BlockEntry | undefined)[]> {
    return this.#read((store) => store.stat(ids));
  }

  list(after: BlockId | undefined, until: BlockId | undefined, limit: number): Promise<BlockEntry[]> {
    return this.#scan((store) => store.list(after, until, limit));
  }

  digest(...call: Parameters<BlockStore['digest']>): ReturnType<BlockStore['digest']> {
    return this.#scan((store) => store.digest(...call));
  }

  listInDiskOrder(cursor: DiskCursor | undefined, limit: number): Promise<DiskPage> {
    return this.#scan((store) => store.listInDiskOrder(cursor, limit));
  }

  /** Never rejects, and never waits long. If the disk does not tell, these are its last figures. */
  async stats(): Promise<BlockStoreStats> {
    const { store } = this.#keeper;
    if (store === undefined || this.#statsOverdue) return this.#lastStats;
    const asked = store.stats().then(
      (stats) => {
        this.#lastStats = stats;
      },
      () => undefined,
    );
    if (!(await settlesWithin(asked, STORE_STATS_WAIT_MS, this.#c.timers))) {
      this.#statsOverdue = true;
      void asked.then(() => (this.#statsOverdue = false));
    }
    return this.#lastStats;
  }

  async close(): Promise<void> {
    this.#stopListening();
    await this.#keeper.stop();
  }

  #refused(): BlockStoreError {
    return new BlockStoreError('closed', this.refusal ?? 'the store of the blocks is closed');
  }

  /** The write may still take effect after its caller was told of a failure. */
  async #abandonable<T>(
    write: (store: BlockStore) => Promise<T>,
    hasWritten: (result: T) => boolean,
  ): Promise<T> {
    const running = this.#change((store) => this.#c.disk.track(write(store), hasWritten));
    const { signal } = this.#working;
    return await raceAbort(running, signal, () => {
      this.#abandoned++;
      const ended = (): void => void this.#abandoned--;
      running.then(ended, ended);
      return signal.reason;
    });
  }

  async #change<T>(change: (store: BlockStore) => Promise<T>): Promise<T> {
    const { store } = this.#keeper;
    if (store === undefined || this.refusal !== undefined) throw this.#refused();
    try {
      const result = await change(store);
      this.#keeper.writeSucceeded();
      return result;
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'io') {
        this.#keeper.writeFailed(store, error.message);
      }
      throw error;
    }
  }

  /** The index is scanned on the event loop, so a silent disk could stop the whole process. */
  #scan<T>(scan: (store: BlockStore) => Promise<T>): Promise<T> {
    const { condition } = this.#c.disk;
    return condition === 'silent' || condition === 'hung'
      ? Promise.reject(this.#refused())
      : this.#read(scan);
  }

  async #read<T>(read: (store: BlockStore) => Promise<T>): Promise<T> {
    const { disk } = this.#c;
    const { store } = this.#keeper;
    if (store === undefined || disk.failure?.kind === 'replaced') throw this.#refused();
    try {
      return await read(store);
    } catch (error) {
      // A bad sector and a dead disk give the same error. Only the first one damages a copy.
      const cause = error instanceof BlockStoreError && error.code === 'corrupt' ? error.cause : undefined;
      if (cause === undefined) throw error;
      const isMissing = (cause as { readonly code?: string }).code === 'ENOENT';
      const works = disk.condition === 'working' && (isMissing || (await disk.check()));
      if (works && !this.#keeper.isDue && store === this.#keeper.store) throw error;
      throw new BlockStoreError('closed', this.refusal ?? 'the disk fails', { cause: error });
    }
  }
}

function sharedAbort(): AbortController {
  const controller = new AbortController();
  shareListener(controller.signal);
  return controller;
}

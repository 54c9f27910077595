import path from 'node:path';
import { DiskCache } from '../../io/disk-cache/disk-cache.ts';
import { FolderStore } from '../../io/objects/folder-store.ts';
import { S3Store } from '../../io/objects/s3-store.ts';
import type { PoolShare } from '../../io/os/pool-share.ts';
import type { BlockStoreStats } from '../../ports/block-store.ts';
import type { LeafCache } from '../../ports/leaf-cache.ts';
import type { ObjectStore } from '../../ports/object-store.ts';
import type { AskForms } from '../../server/block/tiers/form-rows.ts';
import { CACHE_PART_DEFAULT, CACHE_ROOM_PART } from '../../server/block/tiers/limits.ts';
import type { TierAdapters } from '../../server/block/tiers/tiers.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

const objectsInShare = (store: ObjectStore, { reads, writes }: PoolShare): ObjectStore => ({
  put: (name, bytes, options) => writes.run(() => store.put(name, bytes, options)),
  get: (name, range) => reads.run(() => store.get(name, range)),
  delete: (names) => writes.run(() => store.delete(names)),
  list: (prefix, after) => store.list(prefix, after),
  close: () => store.close(),
});

/** The cache makes one write at a time by itself. */
const cacheInShare = (cache: LeafCache, { reads }: PoolShare): LeafCache => ({
  read: (id, first, count) => reads.run(() => cache.read(id, first, count)),
  write: (id, leaves) => cache.write(id, leaves),
  drop: (id) => cache.drop(id),
  stats: () => cache.stats(),
  flush: () => cache.flush(),
});

/** The fragments and the cache of a block node, on its disk. */
export class TierDisk {
  readonly files: ObjectStore;
  readonly cache: DiskCache;
  readonly #notes: ObjectStore;
  readonly #share: PoolShare;
  #hasRoom = true;

  constructor(
    components: RoleComponents,
    { data, tierCacheBytes }: ServerOptions,
    stats: BlockStoreStats,
    share: PoolShare,
  ) {
    this.#share = share;
    const bytesMax = tierCacheBytes ?? Math.floor(stats.capacityBytes * CACHE_PART_DEFAULT);
    this.files = objectsInShare(new FolderStore(path.join(data, 'block', 'fragments')), share);
    this.#notes = new FolderStore(path.join(data, 'block'));
    this.cache = new DiskCache(components, { directory: path.join(data, 'block', 'tier-cache'), bytesMax });
  }

  /** Throws ObjectStoreError. */
  async hasFragments(): Promise<boolean> {
    for await (const _ of this.files.list('')) return true;
    return false;
  }

  noteSpace({ availableBytes, capacityBytes }: BlockStoreStats): void {
    this.#hasRoom = availableBytes >= capacityBytes * CACHE_ROOM_PART;
  }

  adapters(ask: AskForms): TierAdapters {
    const { files, cache } = this;
    return {
      ask,
      files,
      notes: this.#notes,
      cache: cacheInShare(cache, this.#share),
      cacheHasRoom: () => this.#hasRoom,
      openBucket: (bucket) => new S3Store(bucket),
    };
  }
}

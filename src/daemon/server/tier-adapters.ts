import path from 'node:path';
import { DiskCache } from '../../io/disk-cache/disk-cache.ts';
import { FolderStore } from '../../io/objects/folder-store.ts';
import { S3Store } from '../../io/objects/s3-store.ts';
import type { BlockStoreStats } from '../../ports/block-store.ts';
import type { ObjectStore } from '../../ports/object-store.ts';
import type { AskForms } from '../../server/block/tiers/form-rows.ts';
import { CACHE_PART_DEFAULT, CACHE_ROOM_PART } from '../../server/block/tiers/limits.ts';
import type { TierAdapters } from '../../server/block/tiers/tiers.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

/** The fragments and the cache of a block node, on its disk. */
export class TierDisk {
  readonly files: ObjectStore;
  readonly cache: DiskCache;
  readonly #notes: ObjectStore;
  #hasRoom = true;

  constructor(components: RoleComponents, { data, tierCacheBytes }: ServerOptions, stats: BlockStoreStats) {
    const bytesMax = tierCacheBytes ?? Math.floor(stats.capacityBytes * CACHE_PART_DEFAULT);
    this.files = new FolderStore(path.join(data, 'block', 'fragments'));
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
      cache,
      cacheHasRoom: () => this.#hasRoom,
      openBucket: (bucket) => new S3Store(bucket),
    };
  }
}

import { TaskGroup } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import type { Random } from '../base/random.ts';
import { formOf } from '../content/block-form.ts';
import { withCompressed } from '../content/compressed-block.ts';
import type { BackupPage, Bundle } from '../gen/ringfs/v1/backup.ts';
import { unlessLost } from '../ports/block-service.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { Clock } from '../ports/clock.ts';
import type { BlockSet } from './block-set.ts';
import { toggled } from './bundle-names.ts';
import { BundleWriter } from './bundle-writer.ts';
import { BLOCKS_IN_FLIGHT_MAX, INDEX_BLOCKS_MAX, INDEX_INTERVAL_MS } from './limits.ts';
import type { Lock } from './lock.ts';
import type { Repository } from './repository.ts';

export interface BlockSenderComponents {
  readonly repository: Repository;
  readonly lock: Lock;
  readonly timers: Clock;
  readonly random: Random;
}

/** Stores the blocks that a repository lacks. A method throws what an earlier block has thrown. */
export class BlockSender {
  /** Blocks of which the cluster has no good copy. */
  readonly lost: BlockSet;
  /** The new bundles: their number, and the digest of their names. */
  readonly stored = { count: 0, digest: 0 };
  readonly #c: BlockSenderComponents;
  readonly #bundles: BundleWriter;
  readonly #fetches = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  readonly #sent: BlockSet;
  readonly #unindexed: Bundle[] = [];
  #unindexedBlocks = 0;
  #indexedMs = Number.NEGATIVE_INFINITY;

  constructor(components: BlockSenderComponents) {
    this.#c = components;
    this.lost = components.repository.index.newSet();
    this.#sent = components.repository.index.newSet();
    this.#bundles = new BundleWriter({
      store: components.repository.store,
      random: components.random,
      onStored: async (bundle) => {
        this.stored.count++;
        this.stored.digest = toggled(this.stored.digest, bundle.name);
        this.#unindexed.push(bundle);
        this.#unindexedBlocks += bundle.blocks.length;
        const isDue = components.timers.nowMs() - this.#indexedMs >= INDEX_INTERVAL_MS;
        if (isDue || this.#unindexedBlocks >= INDEX_BLOCKS_MAX) await this.writeIndex();
      },
    });
  }

  get sent(): { readonly blocks: number; readonly bytes: number } {
    return { blocks: this.#sent.size - this.lost.size, bytes: this.#bundles.bytes };
  }

  /** Resolves when the block is on its way. */
  async block(id: BlockId, fetch: () => Promise<HashedBlock>): Promise<void> {
    if (this.#c.repository.index.has(id) || !this.#sent.add(id)) return;
    await this.#fetches.start(async () => {
      const block = await fetch().catch(unlessLost);
      if (block === undefined) this.lost.add(id);
      else await this.#bundles.add(id, formOf(block));
    });
  }

  async page(page: BackupPage): Promise<BlockId> {
    const block = this.#c.repository.blockOfPage(page);
    await this.made(block);
    return block.id;
  }

  /** `block` for one that the backup has made itself. */
  made(block: HashedBlock): Promise<void> {
    return this.block(block.id, async () => ({ ...block, ...withCompressed(block.data) }));
  }

  /** Resolves when an index has all blocks but the lost ones. */
  async finish(): Promise<void> {
    await this.#fetches.finish();
    await this.#bundles.finish();
    await this.writeIndex();
  }

  /** For the bundles that are stored so far. The next run leaves their blocks out. */
  async writeIndex(): Promise<void> {
    const { repository, lock, timers } = this.#c;
    this.#indexedMs = timers.nowMs();
    this.#unindexedBlocks = 0;
    // Without the lock, a prune may have deleted them.
    await lock.confirm();
    if (this.#unindexed.length > 0) await repository.index.write(this.#unindexed.splice(0));
  }
}

import { forEachOf, Semaphore } from '../base/async.ts';
import { blockOfForm } from '../content/block-form.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import type { Bundles } from './block-index.ts';
import type { BlockSet } from './block-set.ts';
import { BLOCKS_IN_FLIGHT_MAX, BUNDLES_IN_FLIGHT_MAX } from './limits.ts';
import { readObject } from './read-object.ts';
import { idOf, type Repository } from './repository.ts';

export interface CheckOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onBundle?: (bundle: Bundle) => void;
}

/**
 * Decides whether blocks of a repository can be read. It asks for each bundle by name, and trusts
 * no listing. The index learns each result. The methods throw ObjectStoreError.
 */
export class DamageCheck {
  readonly #repository: Repository;
  readonly #options: CheckOptions;
  /** Many probes run at a time, and whole bundles are large. */
  readonly #reads = new Semaphore(BUNDLES_IN_FLIGHT_MAX);

  constructor(repository: Repository, options: CheckOptions = {}) {
    this.#repository = repository;
    this.#options = options;
  }

  /** Returns the blocks without a good copy. It reads a bundle only if that lacks its last byte. */
  probe(blocks: BlockSet): Promise<BlockSet> {
    const { store, index } = this.#repository;
    return this.#lacking(blocks, BLOCKS_IN_FLIGHT_MAX, async (bundle) => {
      // A note of damage is checked again, because the store may have recovered.
      if (!(await hasLastByte(store, bundle)) || !bundle.blocks.every(({ id }) => index.has(idOf(id)))) {
        await this.#reads.run(() => this.#read(bundle));
      }
    });
  }

  /** Returns the blocks without a good copy. It compares each block with its hash. */
  read(blocks: BlockSet): Promise<BlockSet> {
    return this.#lacking(blocks, BUNDLES_IN_FLIGHT_MAX, (bundle) => this.#read(bundle));
  }

  /** Compares each listed block with its hash. */
  async readBundles(bundles: Bundles): Promise<void> {
    await forEachOf(bundles, BUNDLES_IN_FLIGHT_MAX, async (bundle) => {
      this.#options.signal?.throwIfAborted();
      await this.#read(bundle);
      this.#options.onBundle?.(bundle);
    });
  }

  /** Whether the store gives back a bundle as it was written. */
  async isWhole({ name, blocks }: Bundle): Promise<boolean> {
    const bytes = await readObject(this.#repository.store, name);
    return blocks.every((block) => hasBlock(bytes, block));
  }

  /** Each round takes the next location of the blocks that were bad in the round before. */
  async #lacking(
    blocks: BlockSet,
    limit: number,
    check: (bundle: Bundle) => Promise<void>,
  ): Promise<BlockSet> {
    const { index } = this.#repository;
    const { signal, onBundle } = this.#options;
    for (let open = blocks; open.size > 0; ) {
      const next = index.newSet();
      await forEachOf(index.bundlesWith(open), limit, async (bundle) => {
        signal?.throwIfAborted();
        await check(bundle);
        for (const { id } of bundle.blocks) if (index.hasUntriedCopy(id, bundle.name)) next.add(id);
        onBundle?.(bundle);
      });
      open = next;
    }
    return await index.lacking(blocks);
  }

  async #read({ name, blocks }: Bundle): Promise<void> {
    const { store, index } = this.#repository;
    const bytes = await readObject(store, name);
    for (const block of blocks) {
      const range = { offset: block.offset, length: block.size };
      // A bad sector fails the read of the whole bundle, but harms only its own block.
      const isGood =
        bytes?.length === 0
          ? hasBlock(await readObject(store, name, range), { ...block, offset: 0 })
          : hasBlock(bytes, block);
      index.learn(idOf(block.id), name, isGood);
    }
  }
}

export const hasLastByte = async (store: ObjectStore, { name, size }: Bundle): Promise<boolean> =>
  (await readObject(store, name, { offset: size - 1, length: 1 }))?.length === 1;

const hasBlock = (bytes: Uint8Array | undefined, { id, offset, size }: Bundle['blocks'][number]): boolean =>
  bytes !== undefined && blockOfForm(idOf(id), bytes.subarray(offset, offset + size)) !== undefined;

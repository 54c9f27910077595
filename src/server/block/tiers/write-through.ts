import { Semaphore, type Wait } from '../../../base/async.ts';
import type { BlockId } from '../../../base/ids.ts';
import { isSameForm } from '../../../core/tiers/tier.ts';
import { FormState, type Tier } from '../../../gen/ringfs/v1/tiers.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { BLOCK_PUT_BYTES_IN_FLIGHT_MAX, BLOCK_PUT_QUEUE } from '../limits.ts';
import type { TierParts } from './parts.ts';

/** Stores the blocks of clients in a bucket, without copies. */
export class WriteThrough {
  readonly #parts: TierParts;
  readonly #budget = new Semaphore(BLOCK_PUT_BYTES_IN_FLIGHT_MAX, BLOCK_PUT_QUEUE);
  /** The last put of each block that is under way. Never rejects. */
  readonly #running = new Map<BlockId, Promise<unknown>>();

  constructor(parts: TierParts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the row names a durable form. Throws ObjectStoreError, BlockRequestError,
   * QueueFullError, and what `wait` throws.
   */
  async put(block: HashedBlock, tier: Tier, wait?: Wait): Promise<{ readonly existed: boolean }> {
    const { id, data } = block;
    // A second put waits for the first one, but must not share its result: that is from an older
    // row.
    const before = this.#running.get(id);
    const put = this.#budget.run(
      async () => {
        await before;
        return await this.#put(block, tier);
      },
      data.length,
      wait,
    );
    // A put that has left the queue early has not waited for the one before it.
    const ended = put.catch(() => before);
    this.#running.set(id, ended);
    try {
      return await put;
    } finally {
      void ended.then(() => this.#running.get(id) === ended && this.#running.delete(id));
    }
  }

  async #put(block: HashedBlock, tier: Tier): Promise<{ readonly existed: boolean }> {
    const { rows, forms, counts } = this.#parts;
    // The row is newer than the upload index of the put. So a mark that ends its form refuses the
    // commit.
    const row = await rows.read(block.id);
    const { form } = row;
    const state = form?.tier === tier.id ? await forms.prove(block.id, form) : undefined;
    if (state === FormState.WHOLE) return { existed: true };
    const now = await forms.write(block, tier, row, true);
    // Another node may have written the same block meanwhile.
    if (now.form === undefined || isSameForm(now.form, form)) {
      throw new ObjectStoreError(`the tier ${tier.name} has not taken the block`);
    }
    counts.converted += Number(now.isNew);
    counts.convertedBytes += now.isNew ? block.data.length : 0;
    return { existed: !now.isNew };
  }
}

import type { BlockId } from '../../base/ids.ts';
import type { GetBlock, GetReply } from '../../gen/ringfs/v1/block.ts';
import type { CachedLeaves } from '../../ports/leaf-cache.ts';

/** What is asked about a block. */
export interface Question<T> {
  readonly id: BlockId;
  readonly request: GetBlock;
  /**
   * Undefined if the answer does not have the hashes that `id` stands for. It may take the reply's
   * buffer away. Rejects with BlockStoreError if the bytes were lost with a worker.
   */
  readonly check: (reply: GetReply) => Promise<T | undefined>;
}

/** Leaves whose hashes were checked. `data` has them as the nodes have. */
export interface CheckedLeaves extends CachedLeaves {
  /** `data` after decryption. */
  readonly content: Uint8Array;
}

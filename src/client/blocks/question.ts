import type { BlockId } from '../../base/ids.ts';
import type { GetBlock, GetReply } from '../../gen/ringfs/v1/block.ts';

/** What is asked about a block. */
export interface Question<T> {
  readonly id: BlockId;
  readonly request: GetBlock;
  /** Undefined if the answer does not have the hashes that `id` stands for. */
  readonly check: (reply: GetReply) => T | undefined;
  /** `check` for a reply that no other code has seen. It may take the reply's buffer away. */
  readonly checkOwn?: ((reply: GetReply) => Promise<T | undefined>) | undefined;
}

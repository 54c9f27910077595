import { CopyState, type VerifyBlocks } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import { blockIdFromWire } from '../wire.ts';

const STATES = { good: CopyState.GOOD, missing: CopyState.MISSING, corrupt: CopyState.CORRUPT } as const;

/** Reads and hashes copies for `ringfs fsck`. One at a time, so that clients are not held up. */
export async function verify(
  context: BlockContext,
  request: VerifyBlocks,
  progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  const { gets, local, repair } = context;
  const states: CopyState[] = [];
  for (const id of request.blockIds.map(blockIdFromWire)) {
    if (request.heal) await repair.heal(id);
    states.push(STATES[await gets.run(() => local.verify(id), 1, memory?.wait)]);
    progress?.();
  }
  return { $case: 'verify', value: { states } };
}

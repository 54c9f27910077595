import { BlockErrorCode } from '../../../gen/ringfs/v1/block.ts';
import type { FragmentsRequest, TierCall } from '../../../gen/ringfs/v1/tiers.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { ReplyMemory } from '../../../ports/rpc.ts';
import type { BlockContext } from '../context.ts';
import type { Tiers } from '../tiers/tiers.ts';
import { BlockRequestError } from '../wire.ts';

function tiersOf({ tiers }: BlockContext): Tiers {
  if (tiers === undefined) throw new BlockRequestError(BlockErrorCode.INVALID, 'this node has no tiers');
  return tiers;
}

export async function fragments(
  context: BlockContext,
  request: FragmentsRequest,
  _progress?: () => void,
  memory?: ReplyMemory,
): Promise<ReplyBody> {
  // Another node may have taken the address, as when disks are named in another order.
  if (request.node !== context.nodeId) {
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, `this is the node ${context.nodeId}`);
  }
  return {
    $case: 'fragments',
    value: await context.gets.run(() => tiersOf(context).fragments.serve(request), 1, memory?.wait),
  };
}

export async function tier(context: BlockContext, call: TierCall, progress?: () => void): Promise<ReplyBody> {
  return { $case: 'tier', value: await tiersOf(context).serve(call, progress) };
}

import { BlockErrorCode, type BlockHello } from '../../../gen/ringfs/v1/block.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError } from '../wire.ts';

export async function hello(context: BlockContext, request: BlockHello): Promise<ReplyBody> {
  const { clusterId, nodeId, local, registry } = context;
  if (request.clusterId !== clusterId) {
    throw new BlockRequestError(BlockErrorCode.WRONG_CLUSTER, `this node belongs to cluster ${clusterId}`);
  }
  // Nodes learn of a recovery or a move one by one. Until then the caller takes this node for down.
  const refusal = request.origin && registry.refusalOf(request.from, request.origin);
  if (refusal !== undefined) throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, refusal);
  // A client of RingFS 0.4.0 needs `compressed` and `locates`.
  return {
    $case: 'hello',
    value: { clusterId, nodeId, compressed: true, locates: true, files: local.store.files },
  };
}

import { BlockErrorCode, type BlockHello } from '../../../gen/ringfs/v1/block.ts';
import type { BlockContext } from '../context.ts';
import { BlockRequestError, type ReplyBody } from '../wire.ts';

export async function hello(context: BlockContext, request: BlockHello): Promise<ReplyBody> {
  const { clusterId, nodeId, local } = context;
  if (request.clusterId !== clusterId) {
    throw new BlockRequestError(BlockErrorCode.WRONG_CLUSTER, `this node belongs to cluster ${clusterId}`);
  }
  return {
    $case: 'hello',
    value: { clusterId, nodeId, compressed: true, locates: true, files: local.store.files },
  };
}

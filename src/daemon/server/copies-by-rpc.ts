import { EMPTY_BYTES } from '../../base/bytes.ts';
import { RECONCILE_PAGE_BLOCKS } from '../../base/limits.ts';
import {
  BlockClient,
  type BlockClientComponents,
  type BlockClientOptions,
} from '../../client/blocks/block-client.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { listBlockNodes } from '../../core/namespace/read.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { blockConnector } from '../../io/grpc/connectors.ts';
import type { HasCopies } from '../../server/meta/leader/block-nodes/removal-cost.ts';
import type { DeleteCopies } from '../../server/meta/leader/garbage/garbage-collector.ts';
import type { ListCopies } from '../../server/meta/leader/purge/erase-garbage.ts';
import { PACK_CACHE_BYTES } from '../../server/meta/limits.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';

/** Requests of the metadata leader to block nodes. */

/** Deletes copies on a block node. */
export function deletesBy(blockNodes: BlockNodePool): DeleteCopies {
  return async (address, blockIds, before, signal) => {
    const value = { blockIds: [...blockIds], before };
    const reply = await blockNodes.call(address, { $case: 'delete', value }, { signal });
    if (reply.$case === 'error') throw new Error(`${address}: ${reply.value.message}`);
  };
}

/** Asks a block node which blocks it has. */
export function asksBy(blockNodes: BlockNodePool): HasCopies {
  return async (address, blockIds, signal) => {
    const reply = await blockNodes.call(
      address,
      { $case: 'has', value: { blockIds: [...blockIds] } },
      { signal },
    );
    if (reply.$case === 'error') throw new Error(`${address}: ${reply.value.message}`);
    if (reply.$case !== 'has') throw new Error(`${address} answered with ${reply.$case}`);
    return reply.value.present;
  };
}

/** Lists the copies of a block node. */
export function listsBy(blockNodes: BlockNodePool): ListCopies {
  return async (address, after, signal) => {
    const value = { after, until: EMPTY_BYTES, limit: RECONCILE_PAGE_BLOCKS };
    const reply = await blockNodes.call(address, { $case: 'list', value }, { signal });
    if (reply.$case !== 'list') throw new Error(`${address} answered with ${reply.$case}`);
    const { blockIds, lengths, uploadedAt } = reply.value;
    return blockIds.map((blockId, at) => ({
      blockId,
      length: lengths[at] ?? 0,
      uploadedAt: uploadedAt[at] ?? 0,
    }));
  };
}

/** Reads and stores packs. It connects to no node before the first call. */
export function packsClient(
  {
    replica,
    ...components
  }: Pick<BlockClientComponents, 'timers' | 'random' | 'logger'> & { readonly replica: Replica },
  options: BlockClientOptions,
): BlockClient {
  const nodes = async (): Promise<string[]> =>
    (await listBlockNodes(replica.state)).flatMap(({ node, mode }) =>
      mode === BlockNodeMode.REMOVED || node.address === '' ? [] : [node.address],
    );
  return new BlockClient(
    { ...components, connector: blockConnector(), nodes, seenIndex: () => replica.appliedIndex() },
    { ...options, cacheBytes: PACK_CACHE_BYTES },
  );
}

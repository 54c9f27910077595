import { BLOCK_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { spaceAfterCompaction } from '../../../core/space/dead-space.ts';
import type { NodeInfo, NodeInfoRequest } from '../../../gen/ringfs/v1/block.ts';
import { BlockNodeMode, type DrainProgress } from '../../../gen/ringfs/v1/namespace.ts';
import type { ReplyBody } from '../../../ports/block-messages.ts';
import type { BlockContext } from '../context.ts';
import { memberToWire } from '../wire.ts';

export async function info(context: BlockContext, request: NodeInfoRequest): Promise<ReplyBody> {
  return { $case: 'info', value: await nodeInfo(context, request) };
}

export async function nodeInfo(context: BlockContext, request: NodeInfoRequest): Promise<NodeInfo> {
  const { nodeId, address, clusterId, domain, replicas } = context;
  const { ring, local, repair, excess, scrub, registry } = context;
  const stats = await local.stats();
  const { usedBytes, availableBytes } = spaceAfterCompaction(stats);
  return {
    nodeId,
    address,
    clusterId,
    joined: ring.joined,
    blocks: stats.blocks,
    storedBytes: stats.storedBytes,
    capacityBytes: stats.capacityBytes,
    availableBytes,
    usedBytes,
    ringShare: ring.isOutside ? 0 : ring.core.ringShare(),
    positions: ring.core.ownMembers.map(memberToWire),
    ring: request.withRing ? ring.core.knownMembers().map(memberToWire) : [],
    corruptFound: local.corruptFound,
    repaired: repair.repaired + local.replaced,
    underReplicated: repair.underReplicated,
    fileBytes: stats.fileBytes,
    deadBytes: stats.deadBytes,
    deletedBlocks: local.deleted.blocks,
    deletedBytes: local.deleted.bytes,
    badCopies: local.badCopies,
    scrub: scrub.status(),
    quarantinedSegments: stats.quarantinedSegments,
    quarantinedBytes: stats.quarantinedBytes,
    liveBytes: stats.liveBytes,
    domain,
    mode: registry.own?.mode ?? BlockNodeMode.UNSPECIFIED,
    drain: await drainProgress(context),
    tiers: context.tiers?.status(),
    // A node without blocks has no copies to make.
    repair: { ...repair.progress(), ...excess.progress(), ...(stats.blocks === 0 && { unsettled: false }) },
    domains: registry.domains,
    replicas,
    jobs: [repair.job(), stats.compaction, scrub.job(), context.drainJob.status(repair.job())].filter(
      (job) => job !== undefined,
    ),
    readOnly: availableBytes < BLOCK_SIZE_BYTES_MAX,
  };
}

/** Undefined unless this node drains. Its fragments count as blocks. It updates `drainJob`. */
export async function drainProgress(context: BlockContext): Promise<DrainProgress | undefined> {
  const { repair, tiers, local, drainJob } = context;
  const copies = await repair.drainProgress();
  const { fragments = 0, bytes = 0 } = tiers?.held ?? {};
  const drain = copies && {
    blocksLeft: copies.blocksLeft + fragments,
    bytesLeft: copies.bytesLeft + bytes,
    done: copies.done && fragments === 0,
  };
  const { walking } = repair.progress();
  drainJob.note(drain, drain === undefined ? 0 : (await local.stats()).storedBytes + bytes, walking);
  return drain;
}

import { listBlockNodes } from '../../../core/namespace/read.ts';
import { readTiers } from '../../../core/namespace/tiers/read.ts';
import type { Topology } from '../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../gen/ringfs/v1/namespace.ts';
import type { ServerContext } from '../context.ts';
import { stateOf } from '../leader/block-node-registry.ts';

/**
 * The cluster as this member knows it. Every member answers. Only the leader gets the reports of
 * block nodes. So a follower reports all block nodes as not alive, and its rows may be older.
 */
export async function topology(ctx: ServerContext): Promise<Topology> {
  const lead = ctx.leadership();
  const [cluster, blockNodes] = await Promise.all([
    ctx.cluster(),
    lead !== undefined
      ? lead.registry.states()
      : listBlockNodes(ctx.replica.state).then((rows) =>
          rows.map((row) => ({ ...stateOf(row), alive: false })),
        ),
  ]);
  return {
    clusterId: cluster?.clusterId ?? '',
    leaderId: ctx.replica.leader()?.id ?? '',
    members: [...ctx.replica.members()],
    // Clients must not ask removed nodes for blocks.
    blockNodes: blockNodes.filter((node) => node.mode !== BlockNodeMode.REMOVED),
    replicas: cluster?.replicas ?? 0,
    appliedIndex: ctx.replica.appliedIndex(),
    rights: ctx.rights,
    contentKey: cluster?.contentKey,
    hasTiers: (await readTiers(ctx.replica.state)).tiers.length > 0 ? true : undefined,
  };
}

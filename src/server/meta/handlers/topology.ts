import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { listBlockNodes } from '../../../core/namespace/read.ts';
import { readTiers } from '../../../core/namespace/tiers/read.ts';
import type { Topology, TopologyRequest } from '../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../gen/ringfs/v1/namespace.ts';
import { stateOf } from '../leader/block-nodes/block-node-registry.ts';
import type { ServerContext } from '../requests/context.ts';

/**
 * The cluster as this member knows it. Every member answers. Only the leader gets the reports of
 * block nodes. So a follower reports all block nodes as not alive, and its rows may be older.
 */
export async function topology(ctx: ServerContext, request: TopologyRequest): Promise<Topology> {
  const [cluster, nodes] = await Promise.all([ctx.cluster(), nodesOf(ctx, request)]);
  const mayRenew = ctx.rights !== undefined && levelOf(cluster) >= LEVEL.keyIssuers;
  return {
    clusterId: cluster?.clusterId ?? '',
    leaderId: ctx.replica.leader()?.id ?? '',
    members: [...ctx.replica.members()],
    ...nodes,
    replicas: cluster?.replicas ?? 0,
    appliedIndex: ctx.replica.appliedIndex(),
    rights: ctx.rights,
    clusterKeys: mayRenew ? [...(ctx.clusterKeys?.() ?? [])] : [],
    contentKey: cluster?.contentKey,
    hasTiers: (await readTiers(ctx.replica.state)).tiers.length > 0 ? true : undefined,
  };
}

async function nodesOf(
  ctx: ServerContext,
  { registry: seen, withoutNodes }: TopologyRequest,
): Promise<Pick<Topology, 'blockNodes' | 'registry'>> {
  if (withoutNodes === true) return { blockNodes: [] };
  const lead = ctx.leadership();
  if (lead !== undefined && seen !== undefined) {
    const { nodes, registry } = await lead.registryFeed.since(seen);
    return { blockNodes: nodes, registry };
  }
  const nodes =
    lead === undefined
      ? (await listBlockNodes(ctx.replica.state)).map((row) => stateOf(row))
      : await lead.registry.states();
  // Clients must not ask removed nodes for blocks.
  return { blockNodes: nodes.filter((node) => node.mode !== BlockNodeMode.REMOVED) };
}

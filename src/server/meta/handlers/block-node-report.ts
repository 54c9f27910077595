import { FsError } from '../../../base/errno.ts';
import type { BlockNodeReport, BlockNodeReportReply } from '../../../gen/ringfs/v1/meta.ts';
import { CLIENTS_PER_REPORT_BYTES } from '../limits.ts';
import { type LeaderContext, memberAddresses } from '../requests/context.ts';

/**
 * Takes the report of a block node, and answers with the registry or its changes. Throws FsError
 * EINVAL, ENOSPC, WrongClusterError, and what propose throws.
 */
export async function blockNodeReport(
  ctx: LeaderContext,
  report: BlockNodeReport,
): Promise<BlockNodeReportReply> {
  const { node, placedAt, drain, disk, startId, refusedPuts, lackingBytes, clientsVersion } = report;
  if (node === undefined) throw new FsError('EINVAL', 'no block node');
  const cluster = await ctx.cluster();
  const stamp = cluster && (await ctx.lead.nodeGate.admit(node.id, report, cluster));
  ctx.lead.check();
  if (report.health !== undefined) ctx.health?.noteServer(node.id, report.health);
  const isNew = await ctx.lead.registry.report(node, {
    placedAt: placedAt ?? 0,
    drain,
    disk,
    startId,
    refusedPuts,
    lackingBytes,
    leftRing: report.health?.leftRing,
  });
  const { id, address } = node;
  if (isNew) ctx.noteDone?.({ action: 'node.register', target: id, details: { address } });
  ctx.lead.check();
  await ctx.clients.refresh();
  const nodes =
    report.registry === undefined
      ? { nodes: await ctx.lead.registry.states() }
      : await ctx.lead.registryFeed.since(report.registry);
  // After the nodes: a node that hears of its drain then knows all fragments that it will ever get.
  const tiers = await ctx.lead.forms.state();
  ctx.lead.check();
  const { table } = ctx.clients;
  return {
    ...nodes,
    tiers,
    cluster: stamp,
    clusterId: cluster?.clusterId ?? '',
    replicas: cluster?.replicas ?? 0,
    clients:
      table.version === clientsVersion
        ? undefined
        : table.since(report.clientShelves, CLIENTS_PER_REPORT_BYTES),
    members: memberAddresses(ctx.replica),
    verdict: ctx.health?.verdict(),
  };
}

import type { ClusterClient } from '../../admin/cluster-client.ts';
import type { Levels, UpgradeRequest } from '../../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { CliError } from '../../text/cli-error.ts';
import { printJson, table } from '../../text/output.ts';
import { type ClusterFlags, clientOf } from './cluster.ts';

const ASK_TIMEOUT_MS = 10_000;
const UPGRADE_FIRST = 'upgrade RingFS on every server, one after the other, and repeat this command';

export interface UpgradeFlags extends ClusterFlags {
  readonly dryRun?: boolean;
}

/** Raises the level as far as the leader knows it. Idempotent. Throws CliError. */
export function upgradeCluster(cluster: ClusterClient, request: UpgradeRequest): Promise<Levels> {
  return cluster.ask(async (leader) => {
    const { result } = await callAdmin(leader, 'upgrade', request, ASK_TIMEOUT_MS);
    if (result?.$case === 'levels') return { done: result.value };
    if (result?.$case === 'refused') throw new CliError(result.value, UPGRADE_FIRST);
    return { retry: result?.$case === 'retry' ? result.value : 'the leader has changed' };
  });
}

export async function runClusterUpgrade(flags: UpgradeFlags): Promise<void> {
  const request = { dryRun: flags.dryRun === true, force: flags.force === true };
  const { before, level, servers } = await upgradeCluster(clientOf(flags), request);
  if (flags.json === true) {
    printJson({
      before,
      level,
      servers: servers.map(({ id, levelMax }) => ({ id, levelMax: levelMax ?? null })),
    });
    return;
  }
  const rows = servers.map(({ id, levelMax }) => [id, levelMax ?? 'does not answer']);
  const line =
    level > before
      ? `raised the cluster from level ${before} to level ${level}; older releases cannot run it any more`
      : `the cluster has level ${level}; nothing was changed`;
  process.stdout.write(`${table(['server', 'knows level'], rows)}\n${line}\n`);
}

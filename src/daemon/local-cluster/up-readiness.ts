import { askForRegistry } from '../../admin/health/cluster-report.ts';
import { askServers, leaderAmong } from '../../admin/server-statuses.ts';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';

/**
 * Whether the servers have a leader, know the whole ring, and have reported to the leader. Earlier
 * writes would wait or store too few copies, and `ringfs status` would miss block nodes.
 */
export async function isUsable(addresses: readonly string[]): Promise<boolean> {
  const { statuses, failures } = await askServers(addresses);
  const hasFoundAll = ({ raft, block }: ServerStatus): boolean => {
    const nodes = new Set(block?.ring.map((member) => member.nodeId));
    return raft?.leaderId !== '' && block?.joined === true && nodes.size === addresses.length;
  };
  if (failures.length > 0 || !statuses.every(hasFoundAll)) return false;
  // A full disk or lost metadata may keep reports out for good. The repair needs a running cluster.
  if (statuses.some(({ health }) => health === 'degraded')) return true;
  const leader = leaderAmong(statuses);
  const followsOwn = ({ raft }: ServerStatus): boolean => statuses.some(({ id }) => id === raft?.leaderId);
  // A server that was added by hand leads a cluster that has registered these nodes before.
  if (leader === undefined) return !statuses.some(followsOwn);
  const { registry } = await askForRegistry(leader.address);
  return statuses.every(({ id }) => registry?.nodes.some((node) => node.alive && node.id === id));
}

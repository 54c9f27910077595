import type { ServerId } from '../../base/ids.ts';
import { readCluster } from '../../core/namespace/read.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import type { RegisteredRing, WatchedReplica } from '../../ports/cluster-health.ts';
import type { MetaServer } from './meta-server.ts';
import type { RaftReplica } from './raft/raft-replica.ts';

/**
 * Undefined unless the replica runs. The result must not be kept, because a replica can be
 * replaced.
 */
export function watchedReplica(
  parts: { readonly replica: RaftReplica; readonly server: MetaServer } | undefined,
): WatchedReplica | undefined {
  if (parts?.replica.started !== true) return undefined;
  const { replica, server } = parts;
  return {
    leadTerm: () => replica.leadTerm(),
    members: () => replica.members(),
    followers: () => {
      const { peers, voters } = replica.status();
      return peers
        .filter(({ id }) => id !== replica.id && voters.includes(id))
        .sort((a, b) => b.matchIndex - a.matchIndex)
        .map(({ id }) => id);
    },
    mayLead: () => replica.health().status === 'ok',
    logWaitMs: () => replica.logWaitMs(),
    ring: () => ringOf(replica, server),
    resign: (successor) => replica.resign(successor as ServerId),
    abstain: (abstains) => replica.abstain(abstains),
  };
}

async function ringOf(replica: RaftReplica, server: MetaServer): Promise<RegisteredRing | undefined> {
  const [states, cluster] = await Promise.all([server.nodeStates(), readCluster(replica.state)]);
  if (cluster === undefined || !replica.isLeader()) return undefined;
  const nodes = states.flatMap(({ info, alive, mode }) =>
    info === undefined || mode === BlockNodeMode.REMOVED
      ? []
      : [{ id: info.id, address: info.address, domain: info.domain || undefined, alive }],
  );
  return { nodes, replicas: cluster.replicas };
}

import type { ClusterReport } from '../../admin/health/cluster-report.ts';
import { problemsOf } from '../../admin/health/problems.ts';
import { isLoopback } from '../../base/address.ts';
import type { Chores } from '../../protocols/http/chores.ts';
import type { ClusterOverview } from './cluster-overview.ts';
import { ClusterPeople } from './cluster-people.ts';
import { ClusterQuotas } from './cluster-quotas.ts';
import type { GatewayDesk } from './gateway-desk.ts';

interface ChoresComponents {
  readonly desk: GatewayDesk;
  readonly overview: ClusterOverview;
  /** With all that the leader tells the gateway. */
  readonly report: () => Promise<ClusterReport>;
}

/** `s3` is undefined unless the gateway serves that protocol. */
export function clusterChores(
  { desk, overview, report }: ChoresComponents,
  s3: { readonly listen: string; readonly isEncrypted: boolean } | undefined,
): Chores {
  const place = s3 && {
    port: Number(s3.listen.split(':').at(-1)),
    isEncrypted: s3.isEncrypted,
    isLocal: isLoopback(s3.listen),
  };
  return {
    people: new ClusterPeople(desk, place),
    quotas: new ClusterQuotas(desk, overview),
    sessions: async () => ({
      sessions: await overview.sessions(),
      isWhole: desk.client.rights === undefined,
    }),
    async alerts() {
      desk.requireClusterKey('the alerts');
      const now = await report();
      const leader = now.servers.find(({ id }) => id === now.leader);
      return { alerts: leader?.alerts ?? null, hasLeader: leader !== undefined, problems: problemsOf(now) };
    },
  };
}

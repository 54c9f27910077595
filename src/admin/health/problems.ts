import type { Problem } from '../../core/alerts/news.ts';
import { NO_LEADER, serverFinding } from './cluster-findings.ts';
import type { ClusterReport } from './cluster-report.ts';
import { hasOnlyFaults } from './faults.ts';
import { about } from './finding.ts';

/** Why `ringfs status --check` fails, worst first. These are the conditions of the alerts. */
export function problemsOf({ leader, servers, faults, risks }: ClusterReport): Problem[] {
  const unhealthy = servers
    .filter((server) => server.health !== 'ok' && !hasOnlyFaults(server, faults))
    // Without a leader, each running server says only that.
    .filter(({ health }) => leader !== null || health === 'down')
    .map((server) =>
      about(`${server.id} ${server.health === 'down' ? 'down' : 'health'}`, serverFinding(server)),
    );
  return [...(leader === null ? [NO_LEADER] : []), ...unhealthy, ...risks]
    .sort((a, b) => Number(b.state === 'failure') - Number(a.state === 'failure'))
    .map(({ topic, what, advice = '' }) => ({ topic: topic ?? what, what, advice }));
}

import { mirrorReport, type PeerReport } from '../../admin/health/mirror-report.ts';
import type { MirrorStatus } from '../../gen/ringfs/v1/admin.ts';
import { flag, gauge, type MetricFamily } from '../../ports/metrics.ts';

/** Of the leader of a source or a standby. */
export function mirrorMetrics(status: MirrorStatus): MetricFamily[] {
  const { role, source, standbys } = mirrorReport(status);
  const ofPeers = (name: string, help: string, pick: (peer: PeerReport) => number | null): MetricFamily =>
    gauge(
      name,
      `On the leader: ${help}`,
      [...(source === null ? [] : [source]), ...standbys].flatMap((peer) => {
        const value = pick(peer);
        return value === null ? [] : { labels: { peer: peer.identity }, value };
      }),
    );
  return [
    gauge(
      'ringfs_mirror_read_only',
      'On the leader: 1 if the cluster is a standby, or frozen',
      flag(role !== 'writable'),
    ),
    ofPeers(
      'ringfs_mirror_lag_seconds',
      'age of the last moment that both clusters have',
      (peer) => peer.lagSeconds,
    ),
    ofPeers('ringfs_mirror_late', '1 if status warns of the lag', (peer) => flag(peer.late)),
    ofPeers('ringfs_mirror_promoted', '1 if the standby takes writes of its own', (peer) =>
      flag(peer.promoted),
    ),
  ];
}

import { faultsOf } from '../../admin/health/faults.ts';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import { DiskState, DiskUse } from '../../gen/ringfs/v1/health.ts';
import { flag, gauge, type MetricFamily } from '../../ports/metrics.ts';

const seconds = (ms: number): number => ms / 1_000;

/** What a server sees of its own disks, and on the leader what the model of health has found. */
export function healthMetrics({
  ownHealth,
  findings,
  metadataRepair,
}: Pick<ServerStatus, 'ownHealth' | 'findings' | 'metadataRepair'>): MetricFamily[] {
  const disks = (ownHealth?.disks ?? []).map((disk) => ({
    ...disk,
    labels: { holds: disk.use === DiskUse.METADATA ? 'metadata' : 'blocks' },
  }));
  const faults = faultsOf(findings?.findings ?? []);
  return [
    gauge(
      'ringfs_health_disk_working',
      '1 unless this disk has failed or hangs',
      disks.map(({ labels, state }) => ({ labels, value: flag(state === DiskState.WORKING) })),
    ),
    gauge(
      'ringfs_health_disk_delay_seconds',
      'Time of a small synced write on this disk, or of the write that waits now',
      disks.map(({ labels, delayMs, waitingMs }) => ({
        labels,
        value: seconds(Math.max(delayMs, waitingMs)),
      })),
    ),
    gauge(
      'ringfs_health_replica_repair_age_seconds',
      'Time since the repair of the metadata on this server has reached its state',
      metadataRepair === undefined
        ? []
        : [{ labels: { state: metadataRepair.state }, value: seconds(metadataRepair.ageMs) }],
    ),
    gauge(
      'ringfs_health_fault',
      'On the leader: 1 for each fault of a server',
      faults.map(({ server, part, kind }) => ({ labels: { server, part, kind }, value: 1 })),
    ),
    gauge(
      'ringfs_health_action',
      'On the leader: 1 for each thing that the cluster has done about a fault',
      faults.flatMap(({ server, part, kind, actions }) =>
        actions.map((action) => ({ labels: { server, part, kind, action }, value: 1 })),
      ),
    ),
    gauge(
      'ringfs_health_client_delay_seconds',
      'On the leader: time that clients wait for 256 KiB of blocks of this server',
      (findings?.seenByClients ?? []).flatMap(({ id, delayMs }) =>
        delayMs === undefined ? [] : [{ labels: { server: id }, value: seconds(delayMs) }],
      ),
    ),
  ];
}

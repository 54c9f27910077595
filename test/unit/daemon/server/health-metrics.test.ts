import assert from 'node:assert/strict';
import { it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { healthMetrics } from '../../../../src/daemon/server/health-metrics.ts';
import {
  DiskState,
  DiskUse,
  HealthFinding,
  PeerHealth,
  ServerHealth,
} from '../../../../src/gen/ringfs/v1/health.ts';

it('the metrics of health name a faulty server, its part, and what the cluster did', () => {
  const hung = { ...HealthFinding.decode(EMPTY_BYTES), server: 's2', part: 'disk', kind: 'hung' };
  const peer = PeerHealth.decode(EMPTY_BYTES);
  const disk = {
    use: DiskUse.BLOCKS,
    path: '/d',
    state: DiskState.HUNG,
    error: '',
    delayMs: 2,
    waitingMs: 7_000,
  };
  const families = healthMetrics({
    ownHealth: { ...ServerHealth.decode(EMPTY_BYTES), disks: [disk] },
    metadataRepair: { state: 'fetching', cause: '', ageMs: 4_000 },
    findings: {
      // One disk with both uses has two findings. Prometheus refuses two samples with equal labels.
      findings: [
        { ...hung, disk: DiskUse.METADATA, actions: ['handed-over'] },
        { ...hung, disk: DiskUse.BLOCKS, actions: ['left-ring'] },
      ],
      seenByClients: [
        { ...peer, id: 's1', delayMs: 3 },
        { ...peer, id: 's2', unreachable: true },
      ],
    },
  });
  const lines = families.flatMap(({ name, samples }) =>
    samples.map(
      (sample) => `${name} ${Object.values(sample.labels ?? {})} ${'value' in sample && sample.value}`,
    ),
  );
  assert.deepEqual(lines, [
    'ringfs_health_disk_working blocks 0',
    'ringfs_health_disk_delay_seconds blocks 7',
    'ringfs_health_replica_repair_age_seconds fetching 4',
    'ringfs_health_fault s2,disk,hung 1',
    'ringfs_health_action s2,disk,hung,handed-over 1',
    'ringfs_health_action s2,disk,hung,left-ring 1',
    'ringfs_health_client_delay_seconds s1 0.003',
  ]);
});

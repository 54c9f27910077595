import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ChaosStep, chaosCluster, chaosSteps } from '../../rig/chaos.ts';
import { CLUSTER_DEFAULT, type ClusterSpec, hasHardware } from '../../rig/cluster.ts';
import { SCENARIOS } from '../../rig/scenarios/all.ts';

const STEPS = 500;

function first(seed: number, form: 'netns' | 'docker' = 'netns'): ChaosStep[] {
  const steps = chaosSteps(seed, form);
  return Array.from({ length: STEPS }, () => steps.next().value);
}

describe('chaos', () => {
  it('takes the same steps for the same seed, and others for another one', () => {
    assert.deepEqual(first(7), first(7));
    assert.notDeepEqual(first(7), first(8));
  });

  it('uses every suitable scenario, and breaks no mount while all servers are off', () => {
    const steps = first(1);
    const done = new Set(steps.flatMap(({ servers, mount }) => [servers, mount]));
    for (const { name, chaos } of SCENARIOS) assert.equal(done.has(name), chaos !== undefined, name);
    for (const { servers, mount } of steps) if (servers === 'all-off') assert.equal(mount, undefined);
  });

  it('breaks no disks or links of containers', () => {
    const done = new Set(first(1, 'docker').map(({ servers }) => servers));
    const clusters = SCENARIOS.filter(({ name }) => done.has(name)).map(({ cluster }) => cluster);
    assert.deepEqual([chaosCluster('docker'), ...clusters].filter(hasHardware), []);
  });

  it('has a cluster that fits all its scenarios', () => {
    const cluster: ClusterSpec = { ...CLUSTER_DEFAULT, ...chaosCluster('netns') };
    for (const scenario of SCENARIOS.filter(({ chaos }) => chaos !== undefined)) {
      const { metas, blocks, spares, clocks, volumeMegabytes } = { ...CLUSTER_DEFAULT, ...scenario.cluster };
      assert.ok(
        cluster.metas >= metas && cluster.blocks >= blocks && cluster.spares >= spares,
        scenario.name,
      );
      assert.ok(cluster.clocks || !clocks, scenario.name);
      for (const key of ['diskGibibytes', 'mtu'] as const) {
        assert.equal(scenario.cluster?.[key] ?? cluster[key], cluster[key], scenario.name);
      }
      assert.equal(volumeMegabytes, undefined, scenario.name);
    }
  });
});

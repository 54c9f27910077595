import assert from 'node:assert/strict';
import { LEVEL_MAX, LEVEL_MIN } from '../../../src/core/namespace/level.ts';
import type { Build } from '../backend.ts';
import { until } from '../commands.ts';
import type { Released } from '../released-build.ts';
import type { Scenario, Stage } from '../scenario.ts';

const REFUSED_MS = 60_000;

async function replace(stage: Stage, server: string, build: Build): Promise<void> {
  await stage.rig.stop(server);
  stage.rig.install(server, build);
  await stage.rig.start(server);
  await stage.whole();
  stage.note(`${server} runs ${build === 'this' ? 'this release' : build}`);
}

async function lead(stage: Stage, server: string): Promise<void> {
  await stage.lead(server);
  for (const mount of stage.rig.mounts) await stage.worksOn(mount);
  stage.note(`both mounts work while ${server} leads`);
}

const release: Released = '9e3f7e73';

export const upgradeFromRelease: Scenario = {
  name: 'upgrade-from-release',
  summary: `the servers go from release ${release} to this one, one goes back, and the level is raised`,
  // m1 stays old until the level is raised. m2 is new from the start.
  cluster: { released: { s1: release, s2: release, s3: release, m1: release } },
  async run(stage) {
    const { rig } = stage;
    const upgrade = () => rig.operate(rig.metas, 'cluster', 'upgrade', '--json');
    await replace(stage, 's1', 'this');
    await lead(stage, 's1');
    await assert.rejects(upgrade(), /unknown to the RingFS on s2, s3/);
    await stage.lead('s2');
    await assert.rejects(upgrade(), /unknown to the RingFS on s2, s3/);
    stage.note('cluster upgrade is refused, by a new and by an old leader');
    await replace(stage, 's1', release);
    await lead(stage, 's1');
    for (const server of ['s2', 's3', 's1']) await replace(stage, server, 'this');
    const { before, level } = JSON.parse(await upgrade()) as { before: number; level: number };
    assert.deepEqual([before, level], [LEVEL_MIN, LEVEL_MAX]);
    stage.note(`raised the cluster to level ${level}`);
    await lead(stage, 's2');
    await rig.replaceWorker('m1');
    await stage.worksOn('m1');
    stage.note(`m1 has a worker of this release under the keeper of ${release}`);
    await rig.stop('s3');
    rig.install('s3', release);
    await rig.start('s3');
    // The log has version 2 once it has moved to its files. Otherwise the rows have a later one.
    await until('the old release refuses the data', REFUSED_MS, async () =>
      /has format version \d/.test(await rig.log('s3')),
    );
    stage.note(`${release} refuses the data of s3`);
    await replace(stage, 's3', 'this');
  },
};

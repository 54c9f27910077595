import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { until } from '../commands.ts';
import type { Scenario } from '../scenario.ts';

const WAIT_MS = 60_000;
const BLOCKS = 8;

export const rebuildFragments: Scenario = {
  name: 'rebuild-fragments',
  summary: 'blocks go into a code 2+1; one node loses its volume, and then another one is killed',
  cluster: { blocks: 2 },
  async run(stage) {
    const { rig } = stage;
    const [emptied, killed] = rig.blockNodes as [string, string];
    const tier = async (): Promise<{ blocks: number }> =>
      JSON.parse(await rig.operate(rig.metas, 'tier', 'list', '--json')).tiers[0];
    const isWhole = (): Promise<boolean> =>
      rig.operate(rig.metas, 'fsck', '--fast').then(Boolean, () => false);
    // The blocks of the workload are too small for a tier.
    const content = randomBytes(BLOCKS * 4 * 2 ** 20);
    writeFileSync(rig.scratch('large'), content);
    await rig.operate(rig.metas, 'put', rig.scratch('large'), '/large');
    await rig.operate(rig.metas, 'tier', 'add', 'cold', '--code', '2+1', '--after', '0');
    await until('blocks are in the code', WAIT_MS, async () => (await tier()).blocks >= BLOCKS);
    await rig.kill(emptied);
    await rig.loseVolume(emptied);
    await rig.start(emptied);
    stage.note(`started ${emptied} with an empty volume`);
    await stage.whole();
    await until('all fragments are there', WAIT_MS, isWhole);
    stage.note('its fragments are rebuilt');
    await rig.kill(killed);
    stage.note(`killed ${killed}`);
    await stage.hold(5);
    await rig.operate(rig.metas, 'get', '/large', rig.scratch('read'));
    if (!content.equals(readFileSync(rig.scratch('read')))) throw new Error('the file has changed');
    await rig.start(killed);
  },
};

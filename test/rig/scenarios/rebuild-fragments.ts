import { until } from '../commands.ts';
import type { Scenario } from '../scenario.ts';

const WAIT_MS = 180_000;

export const rebuildFragments: Scenario = {
  name: 'rebuild-fragments',
  summary: 'blocks go into a code 2+1; one node loses its volume, and then another one is killed',
  cluster: { blocks: 2 },
  async run(stage) {
    const { rig } = stage;
    const [emptied, killed] = rig.blockNodes as [string, string];
    const tier = async (): Promise<{ blocks: number }> =>
      JSON.parse(await rig.operate(rig.metas, 'tier', 'list', '--json'))[0];
    const isWhole = (): Promise<boolean> =>
      rig.operate(rig.metas, 'fsck', '--fast').then(Boolean, () => false);
    await rig.operate(rig.metas, 'tier', 'add', 'cold', '--code', '2+1', '--after', '0');
    await until('blocks are in the code', WAIT_MS, async () => (await tier()).blocks >= 20);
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
    await rig.start(killed);
  },
};

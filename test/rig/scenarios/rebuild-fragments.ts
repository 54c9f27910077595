import { until } from '../commands.ts';
import { LargeFiles } from '../large-files.ts';
import type { Scenario } from '../scenario.ts';

const WAIT_MS = 60_000;

export const rebuildFragments: Scenario = {
  name: 'rebuild-fragments',
  summary: 'blocks go into a code 2+1; one node loses its volume, and then another one is killed',
  cluster: { blocks: 2 },
  async run(stage) {
    const { rig } = stage;
    const [emptied, killed] = rig.blockNodes as [string, string];
    const isWhole = (): Promise<boolean> =>
      rig.operate(rig.metas, 'fsck', '--fast').then(Boolean, () => false);
    const files = new LargeFiles(rig);
    await files.add();
    await rig.operate(rig.metas, 'tier', 'add', 'cold', '--code', '2+1', '--after', '0');
    await files.untilInTier();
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
    await files.check();
    await rig.start(killed);
  },
};

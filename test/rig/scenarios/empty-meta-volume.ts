import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { until } from '../commands.ts';
import type { Scenario } from '../scenario.ts';

const ALARM_MS = 60_000;

export const emptyMetaVolume: Scenario = {
  name: 'empty-meta-volume',
  summary: 'the only metadata server starts without its volume, and later with it',
  cluster: { metas: 1, blocks: 3, serverFlags: ['--gc-grace', '2'] },
  async run(stage) {
    const { rig } = stage;
    const [data, kept] = [rig.dataOf('s1'), rig.scratch('volume')];
    await rig.stop('s1');
    renameSync(data, kept);
    mkdirSync(data);
    await rig.start('s1');
    stage.note('s1 has started with an empty folder');
    await until('all servers raise an alarm', ALARM_MS, async () => {
      const { servers } = await rig.status();
      return (
        servers.filter(({ detail }) => /another cluster of the same name/.test(detail)).length ===
        rig.servers.length
      );
    });
    stage.note('all servers say that the blocks are of another cluster');
    // Garbage collection needs ten grace periods to delete a copy without a row.
    await stage.hold(30);
    await rig.stop('s1');
    rmSync(data, { recursive: true });
    renameSync(kept, data);
    await rig.start('s1');
    stage.note('s1 has started with its volume');
  },
};

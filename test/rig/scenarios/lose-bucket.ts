import { until } from '../commands.ts';
import { LargeFiles } from '../large-files.ts';
import type { Scenario } from '../scenario.ts';

const WAIT_MS = 120_000;

export const loseBucket: Scenario = {
  name: 'lose-bucket',
  summary: 'the bucket of a tier is away and comes back; then it is lost while its blocks are young',
  // With this grace period, a block keeps its copies for ten minutes after it has gone to the
  // bucket.
  cluster: { spares: 1, serverFlags: ['--gc-grace', '2m'] },
  async run(stage) {
    const { rig } = stage;
    const store = stage.some(rig.spares);
    const files = new LargeFiles(rig);
    const tier = (...args: string[]) => rig.operate(rig.metas, 'tier', ...args);
    const untilTold = (what: string, detail: RegExp) =>
      until(`the status tells ${what}`, WAIT_MS, async () =>
        (await rig.status()).servers.some((server) => detail.test(server.detail)),
      );
    const endpoint = await rig.startStore(store, 'bucket');
    await tier('add', 'cold', 's3://bucket/cold', '--endpoint', endpoint, '--after', '0');
    await rig.kill(store);
    stage.note('killed the store');
    await files.add();
    await untilTold('of the outage', /the store does not answer/);
    await stage.hold(10);
    await files.add();
    await rig.start(store);
    stage.note('started the store');
    await files.untilInTier();
    await stage.whole();
    stage.note('all large blocks are in the bucket');
    await rig.kill(store);
    await rig.loseVolume(store);
    await rig.startStore(store, 'bucket');
    stage.note('started the store with an empty volume');
    await files.add();
    await untilTold('of the loss', /this is another store, or it was emptied/);
    await tier('drain', 'cold', '--no-wait');
    await tier('remove', 'cold', '--lose-data');
    stage.note('gave the tier up');
    await files.check();
  },
};

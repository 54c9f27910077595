import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { until } from '../commands.ts';
import type { Scenario, Stage } from '../scenario.ts';

const WAIT_MS = 60_000;

export const fullMetadata: Scenario = {
  name: 'full-metadata',
  summary: 'small files fill all volumes and are deleted; then other data fills them',
  cluster: { volumeMegabytes: 384, serverFlags: ['--gc-grace', '2'] },
  marksSpans: true,
  async run(stage) {
    await stage.during('small files', () => fillWithSmallFiles(stage));
    await stage.worksOn(stage.some(stage.rig.mounts));
    await stage.during('other data', () => fillWithOtherData(stage));
  },
};

async function fillWithSmallFiles(stage: Stage): Promise<void> {
  const worker = stage.rig.worker(stage.some(stage.rig.mounts), ['hoard', 'hoard']);
  const [output, [code]] = await Promise.all([text(worker.stdout!), once(worker, 'close')]);
  if (code !== 0) throw new Error(`filling and deleting failed: ${output}`);
  stage.note('wrote small files until ENOSPC, read them, and deleted them');
}

async function fillWithOtherData(stage: Stage): Promise<void> {
  const { rig } = stage;
  const frees = await Promise.all(rig.metas.map((server) => rig.fillVolume(server)));
  stage.note('filled the volumes of all servers');
  await stage.hold(3);
  const follower = stage.some(await stage.followers());
  await rig.stop(follower);
  await rig.start(follower);
  await until(`${follower} says that its disk is full`, WAIT_MS, async () => {
    const { servers } = await rig.status();
    return servers.some(
      ({ id, raft, detail }) => id === follower && raft !== null && detail.includes('full'),
    );
  });
  await rig.operate(rig.metas, 'ls', '/work');
  stage.note(`restarted ${follower}, and a new client has listed a directory`);
  for (const free of frees) await free();
  stage.note('freed the volumes');
}

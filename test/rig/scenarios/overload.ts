import { setTimeout as sleep } from 'node:timers/promises';
import type { Scenario, Stage } from '../scenario.ts';

const RUNNING_MS = 40;
const STOPPED_MS = { least: 100, most: 400 };
/** One in so many pauses is longer than every limit for a prompt peer. */
const STALL_EVERY = 20;
const STALL_MS = 2_500;

/** Gives the process about a tenth of the time, in uneven slices. */
async function starve({ rig, random }: Stage, server: string, isOver: () => boolean): Promise<void> {
  for (let pauses = 1; !isOver(); pauses++) {
    await rig.signal(server, 'SIGSTOP');
    const usualMs = STOPPED_MS.least + random.below(STOPPED_MS.most - STOPPED_MS.least);
    await sleep(pauses % STALL_EVERY === 0 ? STALL_MS : usualMs);
    await rig.signal(server, 'SIGCONT');
    await sleep(RUNNING_MS);
  }
}

export const overload: Scenario = {
  name: 'overload',
  summary: 'all servers run only a tenth of the time, and each mount must go on with its changes',
  async run(stage) {
    let isOver = false;
    const starving = stage.rig.servers.map((server) => starve(stage, server, () => isOver));
    stage.note('slowed all servers');
    try {
      await stage.hold(20);
      for (const mount of stage.rig.mounts) await stage.worksOn(mount);
    } finally {
      isOver = true;
      await Promise.all(starving);
    }
    stage.note('all servers run at full speed again');
  },
};

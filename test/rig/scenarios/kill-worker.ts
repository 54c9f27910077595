import { withWorkers } from '../../support/processes/mount-processes.ts';
import type { Scenario } from '../scenario.ts';

export const killWorker: Scenario = {
  name: 'kill-worker',
  summary: 'the worker of a mount is killed with SIGKILL, and its keeper starts another',
  chaos: 'mount',
  async run(stage) {
    const mount = stage.some(stage.rig.mounts);
    const [, ...workers] = withWorkers(await stage.rig.pid(mount));
    if (workers.length === 0) throw new Error(`${mount} has no worker`);
    for (const worker of workers) process.kill(worker, 'SIGKILL');
    stage.note(`killed the worker of ${mount}`);
    await stage.hold(5);
  },
};

import type { Scenario, Stage } from './scenario.ts';
import { allOff } from './scenarios/all-off.ts';
import { fullDisk } from './scenarios/full-disk.ts';
import { killFollower } from './scenarios/kill-follower.ts';
import { killLeader } from './scenarios/kill-leader.ts';
import { killWorker } from './scenarios/kill-worker.ts';
import { overload } from './scenarios/overload.ts';
import { rollingRestart } from './scenarios/rolling-restart.ts';

const REST_SECONDS_MAX = 20;
const FAULTS = [killLeader, killFollower, rollingRestart, fullDisk, overload, killWorker, allOff];

async function killGateway(stage: Stage, gateway: string): Promise<void> {
  await stage.rig.kill(gateway);
  stage.note('killed the gateway');
  await stage.hold(2);
  await stage.rig.start(gateway);
}

/**
 * Three servers with small disks, used through all interfaces. Each round has every fault once. The
 * work writes more than the disks hold, so space must return all the time.
 */
export const soak = (minutes: number): Scenario => ({
  name: 'soak',
  summary: `kills, restarts, full disks and overload under all interfaces, for ${minutes} minutes`,
  cluster: { spares: 1, volumeMegabytes: 2_048, serverFlags: ['--gc-grace', '60'] },
  marksSpans: true,
  async run(stage) {
    const gateway = stage.rig.spares[0]!;
    stage.workload.useInterfaces(await stage.rig.startGateway(gateway));
    const faults = [...FAULTS, { name: 'kill-gateway', run: () => killGateway(stage, gateway) }];
    const endMs = stage.elapsedMs + minutes * 60_000;
    for (let left = [...faults]; stage.elapsedMs < endMs; left = left.length > 0 ? left : [...faults]) {
      await stage.hold(stage.random.next() * REST_SECONDS_MAX);
      const [fault] = left.splice(stage.random.below(left.length), 1);
      await stage.during(fault!.name, () => fault!.run(stage));
    }
  },
});

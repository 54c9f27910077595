import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { checkMachine, type MachineView, type Needs, RigError } from '../../rig/checks.ts';

const NETNS: Needs = { form: 'netns', clocks: false, hardware: false };
const DOCKER: Needs = { form: 'docker', clocks: true, hardware: false };

/** A machine on which the commands that match `missing` fail and all others succeed. */
function machineWithout(missing: RegExp, view: Partial<MachineView> = {}): MachineView {
  return {
    platform: 'linux',
    uid: 0,
    run: async (...command) => {
      if (missing.test(command.join(' '))) throw new Error(`${command.join(' ')} failed`);
    },
    ...view,
  };
}

const NOTHING = /$^/;
const refusal = (pattern: RegExp) => (error: unknown) =>
  error instanceof RigError && pattern.test(error.message);

describe('the requirements of the rig', () => {
  it('are met if every check succeeds', async () => {
    for (const needs of [NETNS, DOCKER]) await checkMachine(needs, machineWithout(NOTHING));
  });

  it('include root on Linux', async () => {
    for (const view of [{ uid: 1000 }, { platform: 'darwin' }]) {
      await assert.rejects(checkMachine(NETNS, machineWithout(NOTHING, view)), refusal(/run it as root/));
    }
  });

  it('include /dev/fuse', async () => {
    await assert.rejects(
      checkMachine(NETNS, machineWithout(/\/dev\/fuse/)),
      refusal(/there is no \/dev\/fuse/),
    );
  });

  it('include programs, with each package named once', async () => {
    const without = machineWithout(/command -v (nsenter|flock|sqlite3)$/);
    await assert.rejects(
      checkMachine(NETNS, without),
      refusal(/^missing programs: apt-get install util-linux sqlite3$/),
    );
  });

  it('include libfaketime, for clocks of processes on this machine only', async () => {
    const without = machineWithout(/faketime/);
    await assert.rejects(checkMachine({ ...NETNS, clocks: true }, without), refusal(/install faketime$/));
    await checkMachine(NETNS, without);
    await checkMachine(DOCKER, without);
  });

  it('include loop devices and their programs, only if disks or links fail', async () => {
    for (const [missing, message] of [
      [/loop-control/, /modprobe loop/],
      [/mkfs\.ext4/, /install e2fsprogs$/],
    ] as const) {
      await assert.rejects(
        checkMachine({ ...NETNS, hardware: true }, machineWithout(missing)),
        refusal(message),
      );
      await checkMachine(NETNS, machineWithout(missing));
    }
  });

  it('include a Docker engine, for containers', async () => {
    const without = machineWithout(/engine\.sh/);
    await assert.rejects(checkMachine(DOCKER, without), refusal(/^--docker needs a Docker engine: /));
    await checkMachine(NETNS, without);
  });
});

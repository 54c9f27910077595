import { CommandError, sh } from './commands.ts';

/** A reason why the rig cannot be built, with a message for the user. */
export class RigError extends Error {}

/** The properties of this machine that the checks use. Tests replace them. */
export interface MachineView {
  readonly platform: string;
  readonly uid: number | undefined;
  /** Runs a command. Rejects if it fails. */
  readonly run: (command: string, ...args: readonly string[]) => Promise<unknown>;
}

const THIS_MACHINE: MachineView = { platform: process.platform, uid: process.getuid?.(), run: sh };

/** Programs and their Debian packages. docker/engine.sh takes care of Docker itself. */
const DOCKER_PROGRAMS = { nsenter: 'util-linux', iptables: 'iptables' };
const NETNS_PROGRAMS = {
  ...DOCKER_PROGRAMS,
  ip: 'iproute2',
  flock: 'util-linux',
  git: 'git',
  sqlite3: 'sqlite3',
};
const HARDWARE_PROGRAMS = { 'mkfs.ext4': 'e2fsprogs', fsfreeze: 'util-linux', tc: 'iproute2' };

export interface Needs {
  readonly form: 'netns' | 'docker';
  /** Whether the clocks of the machines can be set. */
  readonly clocks: boolean;
  /** Whether disks or links fail. */
  readonly hardware: boolean;
}

/**
 * Checks that this machine has everything the rig needs. Throws RigError with a list of what is
 * missing.
 */
export async function checkMachine(needs: Needs, machine: MachineView = THIS_MACHINE): Promise<void> {
  const { platform, uid, run } = machine;
  const holds = (...command: readonly [string, ...string[]]): Promise<boolean> =>
    run(...command).then(
      () => true,
      () => false,
    );
  if (platform !== 'linux' || uid !== 0) {
    throw new RigError('the rig isolates its machines as root on Linux: run it as root (sudo npm run rig)');
  }
  if (!(await holds('test', '-c', '/dev/fuse'))) {
    throw new RigError(
      'there is no /dev/fuse: load the fuse module (modprobe fuse), or give the container --device /dev/fuse',
    );
  }
  if (needs.hardware && !(await holds('test', '-c', '/dev/loop-control'))) {
    throw new RigError('there is no /dev/loop-control: load the loop module (modprobe loop)');
  }
  const programs = {
    ...(needs.form === 'docker' ? DOCKER_PROGRAMS : NETNS_PROGRAMS),
    ...(needs.hardware && HARDWARE_PROGRAMS),
  };
  const missing = new Set<string>();
  for (const [command, name] of Object.entries(programs)) {
    if (!(await holds('sh', '-c', `command -v ${command}`))) missing.add(name);
  }
  const needsFaketime = needs.form === 'netns' && needs.clocks;
  if (needsFaketime && !(await holds('sh', '-c', 'test -e /usr/lib/*/faketime/libfaketimeMT.so.1'))) {
    missing.add('faketime');
  }
  if (missing.size > 0) throw new RigError(`missing programs: apt-get install ${[...missing].join(' ')}`);
  if (needs.form === 'docker') await checkDocker(run);
}

/** engine.sh installs and starts a Docker engine if possible. Otherwise it explains what to do. */
async function checkDocker(run: MachineView['run']): Promise<void> {
  try {
    await run('sh', 'docker/engine.sh');
  } catch (error) {
    const why = error instanceof CommandError ? error.message : String(error);
    throw new RigError(`--docker needs a Docker engine: ${why}`);
  }
}

import { existsSync, lstatSync, readFileSync, realpathSync, statfsSync, statSync } from 'node:fs';
import path from 'node:path';
import { ringfsMountOf } from '../../mount/local-mounts.ts';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { type ClusterReport, clusterReport } from '../admin/health/cluster-report.ts';
import { askServers } from '../admin/server-statuses.ts';
import { isAddress, isServerId } from '../base/address.ts';
import { defined } from '../base/assert.ts';
import { isWithin } from '../base/is-within.ts';
import {
  DISK_FILES,
  dataOnDisk,
  isMarked,
  MARKER,
  type NewDisk,
  virtualNodesFor,
} from '../daemon/disks/disk-marker.ts';
import { addressOfDisk } from '../daemon/disks/disk-node.ts';
import { lacksIdentity, storedIdentity } from '../daemon/server/identity.ts';
import { configDirectory, DEFAULT_CONFIG_DIRECTORY } from '../io/os/config-directory.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { type DryRunFlags, formatBytes } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { requireReach, whileListening } from './checks.ts';
import { disksIn, listIn, withDisks } from './disk-settings.ts';
import { execute } from './execute.ts';
import { SERVER_UNIT, serverFile } from './layout.ts';
import { type MachineView, outputOf, thisMachine } from './machine-view.ts';
import { planDiskDropIn } from './plan-member.ts';
import { type Plan, steps, together } from './plan-program.ts';
import { untilWorking } from './services.ts';
import { editStep, type OwnServer, ownServer } from './settings.ts';

/** Gives further disks to the server of this machine. */

interface DiskFlags extends DryRunFlags, NewDisk {
  readonly json?: boolean | undefined;
}

export interface AddedDisk {
  readonly directory: string;
  /** Of its block node. */
  readonly address: string;
}

/** The server of this machine, if it runs as the user of the service. Throws CliError. */
export function serviceServer(): OwnServer | undefined {
  const own = configDirectory() === DEFAULT_CONFIG_DIRECTORY ? ownServer() : undefined;
  const uid = own && thisMachine().serviceUser()?.uid;
  if (own === undefined || uid === undefined) return undefined;
  const data = path.resolve('/', own.data);
  return (statSync(data, { throwIfNoEntry: false })?.uid ?? uid) === uid ? { ...own, data } : undefined;
}

/** `used` has the data directory and the other disks. Throws CliError. */
function checkPlace(machine: MachineView, disk: string, used: readonly string[], flags: DiskFlags): void {
  const another = 'mount the disk on another directory, such as /mnt/d1';
  if (/[,\p{Cc}]/u.test(disk)) {
    throw usageError('the path of a disk has no comma or control character', another);
  }
  const real = realpathSync(disk);
  for (const spelling of [disk, real]) requireReach(machine, spelling, another);
  if (ringfsMountOf(real) !== undefined) throw new CliError(`${disk} is in a mount of RingFS`, another);
  for (const other of used.filter((each) => existsSync(each))) {
    if (isWithin(real, realpathSync(other)) || isWithin(realpathSync(other), real)) {
      throw new CliError(`${disk} and ${other} must be apart`, another);
    }
    if (flags.force === true || isMarked(disk) || statSync(other).dev !== statSync(disk).dev) continue;
    throw new CliError(
      `${disk} is on the file system of ${other}, so it would add no room`,
      'mount the disk first; or use --force',
    );
  }
}

/** Throws CliError. */
function checkCluster(disk: string, data: string): void {
  const [ours, its] = [data, dataOnDisk(disk)].map((each) =>
    lacksIdentity(each) ? undefined : storedIdentity(each)?.clusterId,
  );
  if (ours === undefined || its === undefined || ours === its) return;
  throw new CliError(
    `${disk} has the blocks of another cluster, '${its}'`,
    'if no cluster needs them, make a new file system on the disk',
  );
}

/** Throws CliError if the cluster would lose its majority while this server restarts. */
function checkRestart(report: ClusterReport, name: string): void {
  const voters = report.servers.find(({ id }) => id === report.leader)?.raft?.voters ?? [];
  // With fewer voters, each restart is a pause.
  if (voters.length < 3 || !voters.includes(name) || report.mayFail > 0) return;
  throw new CliError(
    `${name} must restart for a new disk, and the cluster cannot spare a voter now`,
    'first bring the other servers back, see: ringfs status; or use --force, and the cluster pauses',
  );
}

/** A full node refuses the writes that belong on it, so a disk can also take room away. */
function warnOfRoom(
  { servers, registry }: ClusterReport,
  name: string,
  disk: string,
  flags: DiskFlags,
): void {
  const { blocks, bsize } = statfsSync(disk);
  const bytes = blocks * bsize;
  const nodes = registry?.nodes.filter(({ mode }) => mode === 'active').length ?? 0;
  if (nodes < (registry?.replicas ?? 0)) {
    warn(
      `the cluster has fewer block nodes than copies, so ${disk} takes a further copy of each block\n  it adds no room, and the smallest node limits the cluster; this one has ${formatBytes(bytes)}`,
    );
    return;
  }
  const own = servers.find(({ id }) => id === name)?.ring;
  if (own == null || own.capacityBytes === 0) return;
  const fair = Math.ceil((own.positions.length * bytes) / own.capacityBytes);
  if ((flags.virtualNodes ?? virtualNodesFor(bytes)) <= 2 * fair) return;
  warn(
    `${disk} will be full long before the first disk of ${name}, and then limits the cluster\n  a share that fits its size is: --virtual-nodes ${fair}`,
  );
}

async function isInRing({ address }: AddedDisk): Promise<boolean> {
  return (await askServers([address])).statuses.some(({ block }) => block?.joined === true);
}

function planDisk(machine: MachineView, disk: string, { virtualNodes }: DiskFlags): Plan {
  const isForeign = (file: string): boolean =>
    existsSync(file) && lstatSync(realpathSync(file)).uid !== machine.serviceUser()?.uid;
  const point = machine.diskOf(disk);
  const isPlanned =
    !machine.hasSystemd || point === '/' || outputOf('findmnt', '--fstab', '--mountpoint', point) !== '';
  const note = `/etc/fstab has no line for ${point}; see that it is mounted at boot, with _netdev if it needs the network`;
  return together(
    steps(
      isForeign(disk) && { kind: 'folder', path: disk, isForService: true },
      // On the machine that a disk comes from, the user may have had another number.
      ...DISK_FILES.map((name) => path.join(disk, name))
        .filter(isForeign)
        .map((file) => ({ kind: 'own', path: file }) as const),
      !isMarked(disk) && { kind: 'mark', path: disk, virtualNodes },
      !isMarked(disk) && { kind: 'own', path: path.join(disk, MARKER) },
    ),
    planDiskDropIn(machine, disk),
    { steps: [], notes: isPlanned ? [] : [note] },
  );
}

/** Makes all checks of the disks and their ports. Throws CliError. */
async function placed(
  machine: MachineView,
  own: OwnServer,
  directories: readonly string[],
  flags: DiskFlags,
): Promise<{ readonly added: AddedDisk[]; readonly settings: Plan }> {
  const bytes = readFileSync(serverFile());
  if (listIn(bytes, 'roles')?.some((role) => role.trim() === 'block') === false) {
    throw new CliError(`${own.name} stores no blocks`, `add block to the roles in ${serverFile()}`);
  }
  if (!isServerId(`${own.name}-000000`)) {
    throw new CliError(`the name ${own.name} leaves no room for that of a disk`);
  }
  const listed = disksIn(bytes);
  const all = [...new Set([...listed, ...directories])];
  const added: AddedDisk[] = [];
  for (const directory of directories) {
    checkPlace(machine, directory, [own.data, ...all.filter((each) => each !== directory)], flags);
    checkCluster(directory, own.data);
    const address = defined(
      addressOfDisk(own.servers[0], all.indexOf(directory)),
      'the address of the server',
    );
    if (!isAddress(address)) throw new CliError(`no port is left for ${directory} after that of the server`);
    const advice = 'and free it: the disks of a server have the ports after its own';
    if (!listed.includes(directory)) await whileListening(address, () => Promise.resolve(), advice);
    added.push({ directory, address });
  }
  return {
    added,
    settings: steps(all.length > listed.length && editStep(serverFile(), withDisks(bytes, all))),
  };
}

/**
 * `directories` are absolute, and have passed `checkDisk`. If the service runs, this returns when
 * their nodes are in the ring. Throws CliError.
 */
export async function addDisks(
  own: OwnServer,
  directories: readonly string[],
  flags: DiskFlags,
): Promise<readonly AddedDisk[]> {
  const machine = thisMachine();
  useAdministratorKeys(own.keyFile);
  const { added, settings } = await placed(machine, own, directories, flags);
  const allServe = async (): Promise<boolean> => (await Promise.all(added.map(isInRing))).every(Boolean);
  const isDone = settings.steps.length === 0 && (await allServe());
  const restarts = !isDone && machine.isActive(SERVER_UNIT);
  const report = await clusterReport(
    own.servers.map((address) => ({ id: address, address, mayBeStale: true })),
  );
  if (restarts && flags.force !== true) checkRestart(report, own.name);
  for (const disk of directories.filter((each) => !isMarked(each))) warnOfRoom(report, own.name, disk, flags);
  // The settings come last, so a server that starts meanwhile finds each of its disks ready.
  const plan = together(...directories.map((disk) => planDisk(machine, disk, flags)), settings);
  for (const note of plan.notes) warn(note);
  const services = steps(
    machine.hasSystemd && (!isDone || plan.steps.length > 0) && { kind: 'reload' },
    restarts && { kind: 'restart', unit: SERVER_UNIT, waits: true },
  );
  await execute(together(plan, services).steps, flags);
  if (flags.dryRun === true || isDone) return added;
  if (restarts) await untilWorking(machine, SERVER_UNIT, allServe);
  else warn(`the server does not run as ${SERVER_UNIT}, so it uses the new disks after its next start`);
  return added;
}

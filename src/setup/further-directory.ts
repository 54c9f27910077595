import path from 'node:path';
import { describeMount, ringfsMounts } from '../../mount/local-mounts.ts';
import { rootOf } from '../../mount/mount-point.ts';
import { pathInTree } from '../../mount/neighbours.ts';
import { servedMounts } from '../../mount/serving-process.ts';
import { shareServer } from '../admin/discovery/machine-clusters.ts';
import type { Welcome } from '../admin/invitations/redeem.ts';
import { isServerId } from '../base/address.ts';
import { isWithin } from '../base/is-within.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { checkMount, defaultName } from './checks.ts';
import { configPath, MAIN_INSTANCE, mountFile } from './layout.ts';
import type { MachineView } from './machine-view.ts';
import { type MachineRecord, readRecord } from './record.ts';
import { directoryIn, ownServer } from './settings.ts';

/**
 * A machine that has joined can join again, with another directory and other rights. Such a further
 * directory is a client of its own, with a key, a record and an instance of the mount service.
 */

/** Leaves room for the host name in the name of the client. */
const INSTANCE_LENGTH_MAX = 24;

/** The instances that have a file in /etc/ringfs/mount whose name matches `ending`. */
function instancesWith(machine: MachineView, ending: RegExp): string[] {
  const found = machine.entry(configPath('mount'));
  const names = found?.kind === 'folder' ? found.names : [];
  return names.filter((name) => ending.test(name)).map((name) => name.replace(ending, ''));
}

/** The further directories that `join` has begun. */
export const furtherInstances = (machine: MachineView): string[] => instancesWith(machine, /\.json$/);

/** The instance whose settings, or else whose record, has this mount point. Throws CliError. */
export function instanceAt(machine: MachineView, directory: string): string | undefined {
  const described = instancesWith(machine, /\.conf$/);
  return (
    described.find((each) => directoryIn(mountFile(each)) === directory) ??
    furtherInstances(machine).find(
      (each) => !described.includes(each) && readRecord(each)?.mount === directory,
    )
  );
}

/** A name for the files and the unit of a new mount point, such as `store` for /srv/store. */
export function newInstance(directory: string, taken: readonly string[]): string {
  const words = path.basename(directory).match(/[A-Za-z0-9_]+/g) ?? ['directory'];
  const base = words.join('-').slice(0, INSTANCE_LENGTH_MAX);
  let instance = base;
  for (let number = 2; instance === MAIN_INSTANCE || taken.includes(instance); number++) {
    instance = `${base}-${number}`;
  }
  return instance;
}

/**
 * The instance that `join DIRECTORY` means. Undefined: the first directory of the machine. Throws
 * CliError.
 */
export function instanceFor(
  machine: MachineView,
  first: MachineRecord | undefined,
  directory: string | undefined,
): string | undefined {
  if (directory === undefined || first?.state !== 'member') return undefined;
  if (directory === (directoryIn(mountFile()) ?? first.mount)) return undefined;
  const found = instanceAt(machine, directory);
  if (found === undefined) return newInstance(directory, instancesWith(machine, /\.(conf|json|key)$/));
  if (furtherInstances(machine).includes(found)) return found;
  throw new CliError(
    `${mountFile(found)} describes a mount on ${directory} already`,
    'choose another directory, or stop that mount and move its file away',
  );
}

/** A name has one set of rights, so the name of the machine gets the instance as a suffix. */
export function furtherName(first: MachineRecord, instance: string, given: string | undefined): string {
  if (given !== undefined && given !== first.name) return given;
  const name = `${given ?? defaultName()}-${instance}`;
  if (isServerId(name)) return name;
  throw usageError(`${name} is too long for the name of a client`, 'choose a name with --name NAME');
}

/** The services start in any order, so no mount point can lie in another. Throws CliError. */
export async function checkFurtherMount(machine: MachineView, directory: string): Promise<void> {
  const mounts = instancesWith(machine, /\.conf$/).flatMap((each) => directoryIn(mountFile(each)) ?? []);
  const used = [...mounts, ownServer()?.data].find(
    (each) => each !== undefined && (isWithin(each, directory) || isWithin(directory, each)),
  );
  if (used !== undefined) {
    throw usageError(`${directory} and ${used} must be apart, because RingFS uses that directory already`);
  }
  await checkMount(directory);
}

/**
 * A mount refuses files that the machine has with another key, see `shareMount`. This check tells
 * that before the invitation is used. Throws CliError.
 */
export async function refuseOverlap({ path: wanted, servers }: Welcome): Promise<void> {
  const own = await servedMounts();
  for (const mounted of ringfsMounts()) {
    const served = own.find(({ device }) => device === mounted.device)?.shared;
    const told = served && (await describeMount(mounted));
    if (served === undefined || !shareServer(told?.addresses ?? [], servers)) continue;
    const shown = pathInTree(served, rootOf(mounted));
    if (!isWithin(shown, wanted) && !isWithin(wanted, shown)) continue;
    throw new CliError(
      `the invitation is for ${wanted}, and ${mounted.mountPoint} shows ${shown} with another key`,
      'give each directory an invitation with a --path outside the others\n' +
        '  or add --nosharecache; cp or mv of a file onto its other path then destroys it',
    );
  }
}

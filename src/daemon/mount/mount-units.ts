import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { checkMountable, holdMountPoint } from '../../../mount/guard/mount-on.ts';
import { seal, unseal } from '../../../mount/guard/seal.ts';
import {
  findMount,
  isDeviceMounted,
  type MountEntry,
  resolveMount,
  umountPath,
} from '../../../mount/mount-point.ts';
import { isServed, servedMounts } from '../../../mount/serving-process.ts';
import { untilSharedEnds } from '../../../mount/shared-mount.ts';
import { rootFolder } from '../../../mount/user-folder.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { CliError } from '../../text/cli-error.ts';
import { signalAll, waitForExit } from '../local-cluster/processes.ts';
import { type MountLink, storeAndUnmount } from './mount-link.ts';
import { DETACHED_WAIT_MS_MAX, SESSION_END_MS_MAX } from './stop-mount.ts';
import { isStopping, notifyReady, stopCause } from './systemd.ts';

/** The file that says what a service has mounted. */
const recordOf = (unit: string): string => path.join(rootFolder(), 'units', unit);

export interface MountService {
  readonly unit: string;
  readonly mountPoint: string;
  /** The arguments of the mount process. */
  readonly args: readonly string[];
  /** Starts the mount process, and resolves once the directory is ready. */
  readonly mount: () => Promise<void>;
  readonly stopSignal: () => Promise<string>;
}

/**
 * The main process of ringfs-mount@.service. It lives as long as the directory works. The mount
 * process cannot have this role, because it may serve the directories of several units. Throws
 * CliError and MountError, upon which systemd starts the service again.
 */
export async function runService(service: MountService): Promise<void> {
  const { unit, mountPoint } = service;
  await mountOrAdopt(service);
  const mounted = await resolveMount(mountPoint);
  if (mounted === undefined) throw new CliError(`${mountPoint} was unmounted at once`);
  const { mountPoint: directory, device } = mounted;
  const stopped = service.stopSignal();
  await notifyReady();
  const signal = await Promise.race([stopped, untilSharedEnds({ directory, device }, new SystemTimers())]);
  if ((await findMount(directory)) === undefined || (await isStopping(unit))) return;
  throw new CliError(
    typeof signal === 'string' ? `stopped by ${signal}` : `the process that served ${directory} is gone`,
  );
}

/** If only the main process of the service was killed, its mount still works. */
async function mountOrAdopt({ unit, mountPoint, args, mount }: MountService): Promise<void> {
  const [record, wanted] = [recordOf(unit), JSON.stringify(args)];
  const mounted = await resolveMount(mountPoint);
  const isOwn = (await readFile(record, 'utf8').catch(() => '')) === wanted;
  if (isOwn && mounted !== undefined && (await isServed(mounted.device))) return;
  await checkMountable(mountPoint);
  // The servers may be out of reach for long.
  await holdMountPoint(mountPoint);
  await mkdir(path.dirname(record), { recursive: true });
  await writeFile(record, wanted, { mode: 0o600 });
  await mount();
}

/**
 * Stops ringfs-mount@.service, also while programs use the directory. `isLast`: the file system has
 * no other mount point. Throws CliError, MountError.
 */
export async function stopService(
  unit: string,
  mounted: MountEntry,
  link: MountLink,
  isLast: boolean,
): Promise<void> {
  const { mountPoint: directory, device } = mounted;
  const cause = await stopCause(unit);
  const pids = (await servedMounts()).filter((each) => each.device === device).map(({ pid }) => pid);
  if (cause === 'reboot') await seal(directory);
  const unmount = async (): Promise<void> => {
    await (cause === 'stop' ? umountPath(directory, { lazy: true }) : holdMountPoint(directory));
    await rm(recordOf(unit), { force: true });
    if (await isDeviceMounted(device)) return;
    signalAll(pids, 'SIGTERM');
    // The next mount need not wait for the programs that keep the detached one.
    await waitForExit(pids, SESSION_END_MS_MAX + (cause === 'restart' ? 0 : DETACHED_WAIT_MS_MAX));
  };
  await storeAndUnmount(link, directory, { lazy: cause !== 'stop', isLast, unmount });
}

/**
 * Runs `unmount` for a mount unit. systemd would take a placeholder for a failed unmount, so a seal
 * guards the directory until the unit starts again. Throws CliError, MountError.
 */
export async function stopMountUnit(
  unit: string,
  directory: string,
  unmount: () => Promise<void>,
): Promise<void> {
  const cause = await stopCause(unit);
  if (cause !== 'stop' && !(await seal(directory)) && cause === 'restart') {
    throw new CliError(
      `${directory} stays mounted: it cannot be made immutable, so programs could write to the local disk during a restart`,
      `stop these programs, then stop and start ${unit}; to replace a dead mount, run: mount ${directory}`,
    );
  }
  try {
    await unmount();
  } catch (error) {
    if (cause === 'restart' && (await findMount(directory)) !== undefined) await unseal(directory);
    throw error;
  }
}

import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { checkMountable, holdMountPoint } from '../../../mount/guard/mount-on.ts';
import { seal } from '../../../mount/guard/seal.ts';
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
import { signalAll, waitForExit } from '../../admin/discovery/processes.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { CliError } from '../../text/cli-error.ts';
import { warn } from '../../text/terminal-text.ts';
import { stopSignal } from '../../text/until-signal.ts';
import { type MountLink, storeAndUnmount, type UnmountPlan } from './mount-link.ts';
import { DETACHED_WAIT_MS_MAX, SESSION_END_MS_MAX } from './stop-mount.ts';
import { isStopping, notifyReady, type StopCause, stopCause } from './systemd.ts';

/** With `bg`, the boot waits this long for a mount. That is enough if the servers are running. */
const BOOT_WAIT_MS_MAX = 10_000;
/** Between two attempts with `bg`, as RestartSec of the unit. */
const RETRY_PAUSE_MS = 3_000;
const WAITING = 'not mounted yet';

/** The file that says what a service has mounted. */
const recordOf = (unit: string): string => path.join(rootFolder(), 'units', unit);

export interface MountService {
  readonly unit: string;
  readonly mountPoint: string;
  /** The arguments of the mount process. */
  readonly args: readonly string[];
  /** The option `bg`: the boot goes on without the mount, and the service keeps trying. */
  readonly background: boolean;
  /** Starts the mount process, and resolves once the directory is ready. */
  readonly mount: (signal?: AbortSignal) => Promise<void>;
}

/**
 * The main process of ringfs-mount@.service. It lives as long as the directory works. The mount
 * process cannot have this role, because it may serve the directories of several units. Throws
 * CliError and MountError, upon which systemd starts the service again.
 */
export async function runService(service: MountService): Promise<void> {
  const { unit, mountPoint } = service;
  if (!(await mountOrAdopt(service))) return;
  const mounted = await resolveMount(mountPoint);
  if (mounted === undefined) throw new CliError(`${mountPoint} was unmounted at once`);
  const { mountPoint: directory, device } = mounted;
  const stopped = stopSignal();
  await notifyReady();
  const signal = await Promise.race([stopped, untilSharedEnds({ directory, device }, new SystemTimers())]);
  if ((await findMount(directory)) === undefined || (await isStopping(unit))) return;
  throw new CliError(
    typeof signal === 'string' ? `stopped by ${signal}` : `the process that served ${directory} is gone`,
  );
}

/**
 * If only the main process of the service was killed, its mount still works. Returns false if the
 * mount is no longer wanted.
 */
async function mountOrAdopt(service: MountService): Promise<boolean> {
  const { unit, mountPoint, args } = service;
  const [record, wanted] = [recordOf(unit), JSON.stringify(args)];
  const mounted = await resolveMount(mountPoint);
  const isOwn = (await readFile(record, 'utf8').catch(() => '')) === wanted;
  if (isOwn && mounted !== undefined && (await isServed(mounted.device))) return true;
  await checkMountable(mountPoint);
  // The servers may be out of reach for long.
  await holdMountPoint(mountPoint);
  await recordService(unit, args);
  if (service.background) return await keepTrying(service);
  await service.mount();
  return true;
}

/** Returns false if the service stops, or its placeholder is unmounted. Throws CliError. */
async function keepTrying({ unit, mountPoint, mount }: MountService): Promise<boolean> {
  const [timers, stopping] = [new SystemTimers(), new AbortController()];
  const stopped = stopSignal().finally(() => stopping.abort());
  const bootWait = timers.after(BOOT_WAIT_MS_MAX, () => void notifyReady(WAITING).catch(() => {}));
  try {
    while (!stopping.signal.aborted) {
      if ((await resolveMount(mountPoint)) === undefined) return false;
      try {
        await mount(stopping.signal);
        if (!stopping.signal.aborted) return true;
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        if (stopping.signal.aborted) break;
        warn(error.message);
        await notifyReady(`${WAITING}: ${error.message}`);
        await timers.sleep(RETRY_PAUSE_MS, stopping.signal).catch(() => {});
      }
    }
  } finally {
    bootWait.cancel();
  }
  if (await isStopping(unit)) return false;
  throw new CliError(`stopped by ${await stopped}`);
}

/** Keeps the record true when the file of the service gets another source. */
export async function recordSource(unit: string, source: string): Promise<void> {
  const [command = '', , ...rest] = JSON.parse(await readFile(recordOf(unit), 'utf8')) as string[];
  await recordService(unit, [command, source, ...rest]);
}

/** `args` are those of the mount process. Call it after a reload too. */
export async function recordService(unit: string, args: readonly string[]): Promise<void> {
  await mkdir(path.dirname(recordOf(unit)), { recursive: true });
  await writeFile(recordOf(unit), JSON.stringify(args), { mode: 0o600 });
}

/** The mount of a unit that stops. */
export interface UnitMount extends Pick<UnmountPlan, 'lazy' | 'isLast'> {
  readonly mounted: MountEntry;
  readonly link: MountLink;
}

/** Stops ringfs-mount@.service, also while the directory is in use. Throws CliError, MountError. */
export async function stopService(unit: string, mount: UnitMount): Promise<void> {
  const directory = mount.mounted.mountPoint;
  const cause = await stopCause(unit);
  if (cause === 'reboot') await seal(directory);
  await detachAndEnd(mount, cause, async () => {
    await (cause === 'stop' ? umountPath(directory, { lazy: true }) : holdMountPoint(directory));
    await rm(recordOf(unit), { force: true });
  });
}

/**
 * Unmounts for a mount unit. systemd would take a placeholder for a failed unmount, so a seal
 * guards the directory until the unit starts again. Throws CliError, MountError.
 */
export async function stopMountUnit(unit: string, mount: UnitMount): Promise<void> {
  const { mounted, link, lazy, isLast } = mount;
  const directory = mounted.mountPoint;
  const cause = await stopCause(unit);
  if (cause !== 'stop' && (await seal(directory))) {
    // A mount that is in use would otherwise fail the restart, or outlast its server.
    return await detachAndEnd(mount, cause, () => umountPath(directory, { lazy: true }));
  }
  if (cause === 'restart') {
    throw new CliError(
      `${directory} stays mounted: it cannot be made immutable, so programs could write to the local disk during a restart`,
      `stop these programs, then stop and start ${unit}; to replace a dead mount, run: mount ${directory}`,
    );
  }
  await storeAndUnmount(link, directory, { lazy, isLast, unmount: () => umountPath(directory, { lazy }) });
}

/** Runs `detach`, stores the data, and ends the mount process unless it has other mount points. */
async function detachAndEnd(
  { mounted, link, isLast }: UnitMount,
  cause: StopCause,
  detach: () => Promise<void>,
): Promise<void> {
  const { mountPoint, device } = mounted;
  const pids = (await servedMounts())
    .filter((each) => each.device === device)
    .map(({ pid, keeperPid }) => keeperPid ?? pid);
  const unmount = async (): Promise<void> => {
    await detach();
    if (await isDeviceMounted(device)) return;
    signalAll(pids, 'SIGTERM');
    // The next mount need not wait for the programs that keep the detached one.
    await waitForExit(pids, SESSION_END_MS_MAX + (cause === 'restart' ? 0 : DETACHED_WAIT_MS_MAX));
  };
  await storeAndUnmount(link, mountPoint, { lazy: cause !== 'stop', isLast, unmount });
}

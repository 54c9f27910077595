import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import {
  access,
  constants,
  open,
  readdir,
  readFile,
  realpath,
  stat,
  statfs,
  writeFile,
} from 'node:fs/promises';
import { join, parse, resolve } from 'node:path';
import { isWithin } from '../src/base/is-within.ts';
import { O_PATH } from '../src/base/posix.ts';
import type { StopOptions } from './front-end.ts';
import { hasWorker, isAlive } from './keeper/kept-mount.ts';
import { isServerStuck, keptMount, recordFolder } from './serving-process.ts';
import { findFusermount, programEnvironment } from './system-programs.ts';
import { ownUid } from './user-folder.ts';

export type MountErrorCode =
  | 'missing'
  | 'not-directory'
  | 'not-empty'
  | 'mounted'
  | 'dead-mount'
  | 'not-mounted'
  | 'no-device'
  | 'not-root'
  | 'busy'
  | 'failed';

/** Mounting or unmounting failed. The message tells the user what to do. */
export class MountError extends Error {
  override readonly name = 'MountError';
  readonly code: MountErrorCode;
  constructor(code: MountErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

export interface MountEntry {
  /** `major:minor` of the device. */
  readonly device: string;
  /**
   * The directory of the file system that the mount point shows. `/` except for a bind mount of a
   * part.
   */
  readonly root: string;
  readonly mountPoint: string;
  /** Flags of this mount, such as `nosuid`. */
  readonly flags: readonly string[];
  readonly fsType: string;
  readonly source: string;
  /** The user who made a FUSE mount, unless that is root. */
  readonly ownerUid?: number;
}

/** The kernel marks the root of a bind mount as deleted after any failed lookup of its name. */
export const rootOf = ({ root }: MountEntry): string => root.replace(/\/\/deleted$/, '');

function unescapeOctal(field: string): string {
  if (!field.includes('\\')) return field;
  const bytes = Buffer.from(field, 'utf8').toString('latin1');
  const unescaped = bytes.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
  return Buffer.from(unescaped, 'latin1').toString('utf8');
}

/**
 * Parses /proc/self/mountinfo (proc_pid_mountinfo(5)), in mount order. Skips lines of another form.
 */
export function parseMountInfo(text: string): MountEntry[] {
  const entries: MountEntry[] = [];
  for (const line of text.split('\n')) {
    const [left, right] = line.split(' - ');
    const fields = left?.split(' ') ?? [];
    const [fsType, source, options = ''] = right?.split(' ') ?? [];
    const ownerUid = Number(/(?:^|,)user_id=(\d+)/.exec(options)?.[1] ?? 0);
    const [device, root, mountPoint] = [fields[2], fields[3], fields[4]];
    if (device === undefined || root === undefined || mountPoint === undefined || fsType === undefined) {
      continue;
    }
    entries.push({
      device,
      root: unescapeOctal(root),
      mountPoint: unescapeOctal(mountPoint),
      flags: fields[5]?.split(',') ?? [],
      fsType,
      source: unescapeOctal(source ?? ''),
      ...(ownerUid !== 0 && { ownerUid }),
    });
  }
  return entries;
}

/** The mounts of this namespace, in mount order. */
export async function readMounts(): Promise<MountEntry[]> {
  // Other systems than Linux lack the file.
  return parseMountInfo(await readFile('/proc/self/mountinfo', 'utf8').catch(() => ''));
}

/** The mount that contains this absolute path. Does not access the path itself. */
export function mountOf(mounts: readonly MountEntry[], path: string): MountEntry | undefined {
  const around = mounts.filter(({ mountPoint }) => isWithin(path, mountPoint));
  const deepest = Math.max(...around.map(({ mountPoint }) => mountPoint.length));
  // A later mount covers an earlier one at the same place.
  return around.findLast(({ mountPoint }) => mountPoint.length === deepest);
}

/** The topmost mount at this absolute path. Does not access the path itself. */
export async function findMount(path: string): Promise<MountEntry | undefined> {
  return (await readMounts()).findLast((entry) => entry.mountPoint === path);
}

/** Number of mounts that lie on each other at this absolute path. */
export async function layersAt(path: string): Promise<number> {
  return (await readMounts()).filter((entry) => entry.mountPoint === path).length;
}

/** Like `findMount`, also if the path has symbolic links. */
export async function resolveMount(path: string): Promise<MountEntry | undefined> {
  const target = await resolveMountPath(path);
  // realpath(3) comes second, because it fails or hangs on a mount whose process is dead.
  return (await findMount(target)) ?? (await findMount(await realpath(target).catch(() => target)));
}

/** Like `resolveMount`, but undefined for a mount of another file system. */
export async function resolveRingfs(path: string): Promise<MountEntry | undefined> {
  const mounted = await resolveMount(path);
  return mounted !== undefined && isRingfs(mounted) ? mounted : undefined;
}

/** Mount points that show the file system of this device or a part of it, in mount order. */
export async function mountPointsOf(device: string): Promise<string[]> {
  const mounts = await readMounts();
  const isOnTop = ({ mountPoint }: MountEntry): boolean =>
    mounts.findLast((entry) => entry.mountPoint === mountPoint)?.device === device;
  return mounts.filter((entry) => entry.device === device && isOnTop(entry)).map((entry) => entry.mountPoint);
}

/** Whether any mount shows the file system of this device, or a part of it. */
export async function isDeviceMounted(device: string): Promise<boolean> {
  return (await readMounts()).some((entry) => entry.device === device);
}

/** The other mounts of the same file system, including those of a part of it. */
export async function otherMountsOf({ device, mountPoint }: MountEntry): Promise<MountEntry[]> {
  return (await readMounts()).filter((entry) => entry.device === device && entry.mountPoint !== mountPoint);
}

const mountsOf = (device: string): MountEntry[] =>
  parseMountInfo(readFileSync('/proc/self/mountinfo', 'utf8')).filter((entry) => entry.device === device);

/** Whether a mount of the device honours setuid bits or device files. Throws as node:fs does. */
export function honoursPrivileges(device: string): boolean {
  return mountsOf(device).some(({ flags }) => !(flags.includes('nosuid') && flags.includes('nodev')));
}

/**
 * Whether all mounts of the device have `noatime`. FUSE does not tell through which of them a
 * program reads. Undefined if it is not mounted. Throws as node:fs does.
 */
export function sparesAccessTimes(device: string): boolean | undefined {
  const mounts = mountsOf(device);
  return mounts.length === 0 ? undefined : mounts.every(({ flags }) => flags.includes('noatime'));
}

/** True for a RingFS of either front end. */
export function isRingfs({ fsType, source }: MountEntry): boolean {
  return /^fuse(blk)?\.ringfs$/.test(fsType) || (fsType.startsWith('fuse') && source === 'ringfs');
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

/**
 * The absolute path, with symbolic links resolved in all but the last component. That one may be a
 * mount whose process is dead or does not answer.
 */
async function resolveMountPath(path: string): Promise<string> {
  const { dir, base } = parse(resolve(path));
  return join(await realpath(dir).catch(() => dir), base);
}

/** True if the process of this mount was killed and cannot end, see serving-process.ts. */
export function isStuck({ device, ownerUid = 0 }: Pick<MountEntry, 'device' | 'ownerUid'>): Promise<boolean> {
  return isServerStuck(device, recordFolder(ownerUid));
}

/**
 * True if no process serves the mount at `path`. Waits for a mount that is slow for other reasons.
 */
export async function isDead(path: string, mounted: MountEntry): Promise<boolean> {
  if (await isStuck(mounted)) return true;
  // The question would wait for the end of the takeover.
  const kept = await keptMount(mounted);
  if (kept !== undefined && isAlive(kept.state.keeper) && !hasWorker(kept)) return false;
  try {
    // The kernel would answer stat(2) from its cache, also after the end of the connection.
    await statfs(path);
    return false;
  } catch (error) {
    // A call that was under way when the process died gets ECONNABORTED.
    return codeOf(error) === 'ENOTCONN' || codeOf(error) === 'ECONNABORTED';
  }
}

/**
 * The absolute path of a directory that can be mounted on. Throws MountError with advice for
 * others.
 */
export async function checkMountPoint(path: string): Promise<string> {
  const unresolved = await resolveMountPath(path);
  const mounted = await findMount(unresolved);
  if (mounted !== undefined) await refuseMounted(unresolved, mounted);
  let resolved: string;
  try {
    resolved = await realpath(unresolved);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') {
      throw new MountError('missing', `${path} does not exist; create it first: mkdir -p ${path}`);
    }
    if (codeOf(error) === 'ENOTDIR') throw new MountError('not-directory', `${path} is not a directory`);
    throw new MountError('failed', `${path} cannot be used: ${(error as Error).message}`, { cause: error });
  }
  const mountedThere = resolved === unresolved ? undefined : await findMount(resolved);
  if (mountedThere !== undefined) await refuseMounted(resolved, mountedThere);
  if (!(await stat(resolved)).isDirectory()) {
    throw new MountError('not-directory', `${path} is not a directory`);
  }
  if ((await readdir(resolved)).length > 0) {
    throw new MountError(
      'not-empty',
      `${path} is not empty; choose an empty directory, since a mount would hide its content`,
    );
  }
  return resolved;
}

async function refuseMounted(path: string, mounted: MountEntry): Promise<never> {
  const { fsType } = mounted;
  if (fsType.startsWith('fuse') && (await isDead(path, mounted))) {
    throw new MountError(
      'dead-mount',
      `${path} is a mount whose process is gone (transport endpoint is not connected); run: ringfs umount ${path}`,
    );
  }
  throw new MountError('mounted', `${path} is already a mount point (${fsType}); choose another directory`);
}

/** Throws MountError unless this user can open /dev/fuse. `fusermount` opens it as the user too. */
export async function checkFuseDevice(): Promise<void> {
  try {
    await access('/dev/fuse', constants.R_OK | constants.W_OK);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') {
      throw new MountError(
        'no-device',
        '/dev/fuse is missing; load the module (modprobe fuse), or in a container pass --device /dev/fuse --cap-add SYS_ADMIN',
      );
    }
    throw new MountError(
      'no-device',
      'this user may not open /dev/fuse; mount as root, or ask root to run: chmod 666 /dev/fuse',
    );
  }
}

export interface CommandResult {
  readonly failed: boolean;
  /** The command was killed at its time limit. */
  readonly timedOut: boolean;
  readonly output: string;
}

export function runCommand(
  file: string,
  args: readonly string[],
  { timeoutMs = 0 } = {},
): Promise<CommandResult> {
  return new Promise((done) => {
    const options = {
      env: programEnvironment(),
      timeout: timeoutMs,
      killSignal: 'SIGKILL' as const,
    };
    execFile(file, args, options, (error, stdout, stderr) => {
      const output = `${stdout}${stderr}`.trim();
      done({
        failed: error !== null,
        timedOut: error?.killed === true,
        output: output === '' && error !== null ? error.message : output,
      });
    });
  });
}

/**
 * Mount options that make umount(8) run the helper umount.ringfs, if it is installed. Without them,
 * it takes every FUSE mount for the type fuse.
 */
export function umountHelperOptions(): string[] {
  return existsSync('/sbin/umount.ringfs') ? ['helper=ringfs'] : [];
}

function umountCommand(path: string, { lazy, force }: StopOptions): [string, string[]] {
  if (process.platform !== 'linux') return ['umount', [...(lazy || force ? ['-f'] : []), path]];
  if (ownUid() !== 0) {
    return [findFusermount('fusermount3') ?? 'fusermount', ['-u', ...(lazy || force ? ['-z'] : []), path]];
  }
  // -i: run no helper. -c: do not access the path, whose process may not answer.
  return ['umount', ['-i', '-c', ...(force ? ['-f'] : []), ...(lazy || force ? ['-l'] : []), path]];
}

/**
 * Fails all requests of a mount, as umount -f does for root. The owner of a mount may do that in
 * the file system fusectl. Where that is not mounted, the requests fail when the process ends.
 */
async function abortConnection({ device }: Pick<MountEntry, 'device'>): Promise<void> {
  const control = `/sys/fs/fuse/connections/${device.replace(/^0:/, '')}/abort`;
  await writeFile(control, '1', { flag: constants.O_WRONLY }).catch(() => {});
}

/** Fails all requests of a mount, and leaves it in place as a dead one. */
export async function abortMount(mounted: MountEntry): Promise<void> {
  if (ownUid() !== 0) return await abortConnection(mounted);
  // umount -f aborts first, and then finds the mount in use.
  await using _inUse = await open(mounted.mountPoint, O_PATH);
  await runCommand('umount', ['-i', '-c', '-f', mounted.mountPoint]);
}

/** Like `abortMount`, also for a detached mount. The connection must not have ended. */
export async function abortDevice(device: string): Promise<void> {
  const [mountPoint] = await mountPointsOf(device);
  const mounted = mountPoint === undefined ? undefined : await findMount(mountPoint);
  await (mounted?.device === device ? abortMount(mounted) : abortConnection({ device }));
}

/** Throws MountError unless this user may unmount it. */
export function checkMayUnmount({ mountPoint, ownerUid = 0 }: MountEntry): void {
  if (ownUid() === 0 || ownUid() === ownerUid) return;
  const owner = ownerUid === 0 ? 'root' : `user ${ownerUid}`;
  throw new MountError('not-root', `${mountPoint} was mounted by ${owner}; unmount it as that user`);
}

/**
 * Unmounts a directory, even if its process is dead. Uses force if the process was killed and
 * cannot end, see serving-process.ts. Throws MountError `busy`, `not-mounted`, `not-root` or
 * `failed`.
 */
export async function umountPath(path: string, options: StopOptions = {}): Promise<void> {
  const mounted = await resolveMount(path);
  if (process.platform === 'linux' && mounted === undefined) {
    throw new MountError('not-mounted', `${path} is not mounted`);
  }
  const target = mounted?.mountPoint ?? (await resolveMountPath(path));
  let { force = false } = options;
  if (mounted !== undefined) {
    checkMayUnmount(mounted);
    force ||= isRingfs(mounted) && (await isStuck(mounted));
    if (force && ownUid() !== 0) await abortConnection(mounted);
  }
  const layers = await layersAt(target);
  await runUmount(target, { ...options, force });
  // A dead mount that could only be covered goes with its successor.
  if (layers > 1) await unmountDead(target);
}

/** Detaches one mount, and keeps those beneath it. Throws MountError. */
export function detachTopmost(mountPoint: string): Promise<void> {
  return runUmount(mountPoint, { lazy: true });
}

async function runUmount(path: string, options: StopOptions): Promise<void> {
  const { failed, output } = await runCommand(...umountCommand(path, options));
  if (!failed) return;
  if (/busy/i.test(output)) {
    throw new MountError(
      'busy',
      `${path} is in use; end the programs that use it (fuser -vm ${path} lists them), or unmount with --lazy`,
    );
  }
  if (/not mounted|not found in/i.test(output)) throw new MountError('not-mounted', `${path} is not mounted`);
  throw new MountError('failed', `unmounting ${path} failed: ${output}`);
}

/** The RingFS at `path`, if its process is gone. */
export async function findDeadMount(path: string): Promise<MountEntry | undefined> {
  const mounted = await resolveRingfs(path);
  return mounted !== undefined && (await isDead(mounted.mountPoint, mounted)) ? mounted : undefined;
}

/**
 * Unmounts a RingFS at `path` whose process is gone, for a directory that is no longer wanted.
 * Returns false if there was none. Throws MountError `failed`.
 */
export async function unmountDead(path: string): Promise<boolean> {
  const dead = await findDeadMount(path);
  if (dead !== undefined) await umountPath(dead.mountPoint, { lazy: true });
  return dead !== undefined;
}

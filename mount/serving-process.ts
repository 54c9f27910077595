import { constants, mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { PathStep } from '../src/client/files/subdirectory.ts';
import { hasDied, type ProcessState, processState } from '../src/io/os/process-state.ts';
import { rewriteFile } from '../src/io/os/state-file.ts';
import { isPrivateFolder } from '../src/io/os/state-folder.ts';
import type { WriteMode } from './front-end.ts';
import { isAlive, type KeptMount, readKept } from './keeper/kept-mount.ts';
import { ownUid, rootFolder, userFolder } from './user-folder.ts';

/**
 * Records which process serves a mount, because the kernel does not tell.
 *
 * A mount process can be killed while one of its threads writes an invalidation. That thread waits
 * in the kernel for a page, and the reader of that page waits for an answer of the same process. No
 * signal interrupts this wait, so the process cannot end. Its first thread is then a zombie, and
 * every access to the mount hangs until the connection is aborted with umount -f, or until the
 * keeper has started a successor.
 */

/** Below a device, nothing can be read or written. */
const NO_FOLDER = '/dev/null';
/** The sticky bit keeps systemd-tmpfiles(8) from deleting an old file in /tmp. */
const RECORD_MODE = 0o1644;
/** Enough for the deepest directory of a source, and for the paths of the options. */
const RECORD_BYTES_MAX = 128 * 1024;

/** The folder with the records of the mounts of this user. */
export function recordFolder(uid = ownUid()): string {
  if (uid === 0) return join(rootFolder(), 'mounts');
  return isPrivateFolder(userFolder(uid), uid) ? join(userFolder(uid), 'mounts') : NO_FOLDER;
}

export interface ServedClient {
  readonly name: string;
  readonly keyId: string | undefined;
  readonly keyFile: string | undefined;
  /** The root of a subtree-restricted key in the whole tree. `steps` begin there. */
  readonly root: { readonly path: string; readonly ino: number } | undefined;
}

/** What two mounts must have in common to share a file system, beside commonOptions(). */
export interface ServedFileSystem {
  readonly clusterId: string;
  /** The way to the root of the file system. Absent if that is the root of the cluster. */
  readonly steps?: readonly PathStep[];
  /** The squash options. Absent if no user is squashed. */
  readonly squash?: string;
  /** Other users than its owner have access. */
  readonly allowOther?: boolean;
  /** Absent with the key of the cluster. */
  readonly client?: ServedClient;
  /** It has the driver fuse-native, and so only one mount point. */
  readonly isNative?: boolean;
  /** Absent in earlier releases, and while the mount starts. */
  readonly mode?: WriteMode;
}

/** What `ringfs warmup` needs to know about a mount. */
export interface ServedCache {
  /** host:port of meta servers. */
  readonly addresses: readonly string[];
  /** The key file of the mount. Undefined if the cluster has no keys. */
  readonly key?: string | undefined;
  readonly directory: string;
  readonly bytesMax: number;
}

export interface ServedRecord {
  /** Undefined if no other mount may share the file system. */
  readonly shared?: ServedFileSystem | undefined;
  /** The cache on disk, if the mount has one. */
  readonly cache?: ServedCache | undefined;
  /** The folder of the mount's keeper, if it has one. */
  readonly kept?: string | undefined;
}

const fileOf = (device: string, folder: string): string => join(folder, device.replace(':', '-'));

/**
 * `device` is the device number of the mount, as `major:minor`. Rejects if the record cannot be
 * written, as on a read-only root file system.
 */
export async function recordServing(
  device: string,
  { shared, cache, kept }: ServedRecord = {},
  folder?: string,
): Promise<void> {
  if (ownUid() !== 0) await mkdir(userFolder(ownUid()), { recursive: true, mode: 0o700 });
  folder ??= recordFolder();
  await mkdir(folder, { recursive: true });
  const server = `${process.pid} ${processState(process.pid)?.startTicks}`;
  // An earlier release takes a file system in the second line for the whole tree with all rights.
  // It would also bind one in the fourth line, whatever its key and its driver are.
  const isPlain = shared?.steps === undefined && shared?.squash === undefined;
  const line = shared?.client !== undefined || shared?.isNative === true ? 6 : isPlain ? 2 : 4;
  const inLine = (each: number): ServedFileSystem | undefined => (each === line ? shared : undefined);
  const parts = [inLine(2), cache, inLine(4), kept, inLine(6)];
  const lines = [server, ...parts.map((part) => (part === undefined ? '' : JSON.stringify(part)))];
  rewriteFile(fileOf(device, folder), `${lines.join('\n')}\n`, RECORD_MODE);
}

export interface ServedMount extends ServedRecord {
  readonly device: string;
  readonly pid: number;
  /** Absent without a living keeper. */
  readonly keeperPid?: number;
}

/** The mounts of one user whose processes are alive. */
export async function servedMounts(folder = recordFolder()): Promise<ServedMount[]> {
  const found: ServedMount[] = [];
  for (const name of await readdir(folder).catch(() => [])) {
    if (name.endsWith('.tmp')) continue;
    const device = name.replace('-', ':');
    const record = await readRecord(device, folder);
    const [server = '', , cache = ''] = record.split('\n');
    if (!(await isServed(device, folder))) continue;
    const keeperPid = await livingKeeper(device, folder);
    found.push({
      ...(keeperPid !== undefined && { keeperPid }),
      device,
      pid: Number.parseInt(server, 10),
      shared: sharedIn(record),
      ...(cache !== '' && { cache: JSON.parse(cache) as ServedCache }),
    });
  }
  return found;
}

function sharedIn(record: string): ServedFileSystem | undefined {
  const [, plain, , other, , keyed] = record.split('\n');
  const shared = plain || other || keyed;
  return shared ? (JSON.parse(shared) as ServedFileSystem) : undefined;
}

/** The file system of another user's living mount. That user can write anything into the record. */
export async function sharedOfUser(device: string, uid: number): Promise<ServedFileSystem | undefined> {
  const folder = recordFolder(uid);
  const now = await servingState(device, folder);
  if (now === undefined || hasDied(now)) return undefined;
  try {
    const shared = sharedIn(await readRecord(device, folder));
    const names = [shared?.client?.root?.path ?? '', ...(shared?.steps ?? []).map(({ name }) => name)];
    return names.every((name) => typeof name === 'string') ? shared : undefined;
  } catch {
    return undefined;
  }
}

/** True if the process that serves this mount is alive, or will get a successor. */
export async function isServed(device: string, folder = recordFolder()): Promise<boolean> {
  const now = await servingState(device, folder);
  return (now !== undefined && !hasDied(now)) || (await livingKeeper(device, folder)) !== undefined;
}

/** Undefined if the mount never had a keeper, or if this user may not know. */
export async function keptMount(
  { device, ownerUid = 0 }: { readonly device: string; readonly ownerUid?: number },
  folder = recordFolder(ownerUid),
): Promise<KeptMount | undefined> {
  const [, , , , line = ''] = (await readRecord(device, folder)).split('\n');
  const kept = line.startsWith('"') ? readKept(JSON.parse(line) as string) : undefined;
  return kept?.state.attachment?.deviceNumber === device ? kept : undefined;
}

async function livingKeeper(device: string, folder: string): Promise<number | undefined> {
  const keeper = (await keptMount({ device }, folder))?.state.keeper;
  return keeper !== undefined && isAlive(keeper) ? keeper.pid : undefined;
}

async function readRecord(device: string, folder: string): Promise<string> {
  // In the folder of another user, the record may be a FIFO, a link or a huge file.
  const flags = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;
  try {
    await using file = await open(fileOf(device, folder), flags);
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(RECORD_BYTES_MAX) });
    return buffer.toString('utf8', 0, bytesRead);
  } catch {
    return '';
  }
}

/** Undefined if there is no record, or if the process is gone. */
async function servingState(device: string, folder: string): Promise<ProcessState | undefined> {
  const [, pid, startTicks] = /^(\d+) (\d+)\n/.exec(await readRecord(device, folder)) ?? [];
  const now = pid === undefined ? undefined : processState(Number(pid));
  return now?.startTicks === Number(startTicks) ? now : undefined;
}

/**
 * Deletes the record of this process. If the kernel has reused the device number, the record
 * belongs to another process and stays. Never rejects.
 */
export async function forgetServing(device: string, folder = recordFolder()): Promise<void> {
  const record = await readRecord(device, folder);
  if (record.startsWith(`${process.pid} `)) await rm(fileOf(device, folder), { force: true }).catch(() => {});
}

/**
 * True if the process that serves this mount was killed and cannot end. False without a record,
 * and with a keeper. Also false if the process is gone: the kernel has then closed the connection,
 * and every access fails with ENOTCONN.
 */
export async function isServerStuck(device: string, folder = recordFolder()): Promise<boolean> {
  const now = await servingState(device, folder);
  return now !== undefined && hasDied(now) && (await livingKeeper(device, folder)) === undefined;
}

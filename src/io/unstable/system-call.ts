import { closeSync, constants, openSync, read } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import { O_PATH } from '../../base/posix.ts';
import { ifReadable, readProc } from '../os/if-readable.ts';
import { isEnabled } from './switches.ts';

/** For each number of syscalls(2), the position of the argument with the path. */
type PathArguments = Readonly<Partial<Record<number, number>>>;

interface Calls {
  /** The forms of mkdir, mknod, symlink, link and rename, with their new paths. */
  readonly making: PathArguments;
  /** The forms of open. The flags follow the path. */
  readonly opening: PathArguments;
  /** The forms of stat. */
  readonly probing: PathArguments;
}

const CALLS: Partial<Record<NodeJS.Architecture, Calls>> = {
  x64: {
    making: { 82: 1, 83: 0, 85: 0, 86: 1, 88: 1, 133: 0, 258: 1, 259: 1, 264: 3, 265: 3, 266: 2, 316: 3 },
    opening: { 2: 0, 257: 1 },
    probing: { 4: 0, 6: 0, 262: 1, 332: 1 },
  },
  arm64: {
    making: { 33: 1, 34: 1, 36: 2, 37: 3, 38: 3, 276: 3 },
    opening: { 56: 1 },
    probing: { 79: 1, 291: 1 },
  },
};
/** These programs first look whether an entry of their copy exists. */
const COPIERS: readonly string[] = ['cp', 'rsync'];
/** With such an option, these programs call mkdir(2) for each ancestor, also if it exists. */
const ANCESTOR_MAKERS: readonly string[] = ['mkdir', 'install'];
const ANCESTORS = /^(-\w*[pdD]|--[pd])/;
/** A thread runs for a moment after it has sent its request. */
const READS_MAX = 64;
/** The line of a call has nine numbers of up to 18 characters. */
const CALL_LINE_BYTES_MAX = 256;
const PATH_BYTES_MAX = 4096;
const AT_FDCWD = -100n;

/**
 * Whether a thread waits in a system call that makes an entry of this name, or that decides whether
 * a copy makes it. False if this process may not trace the thread.
 */
export async function isMakingName(thread: number, name: string): Promise<boolean> {
  const calls = CALLS[process.arch];
  if (calls === undefined || !isEnabled('caller-syscall')) return false;
  const call = describe(calls, await currentCall(thread));
  if (call === undefined) return false;
  const program = readProc(`${thread}/comm`).trim();
  if (!call.makes && !COPIERS.includes(program)) return false;
  const path = await pathAt(thread, call.pathAddress);
  if (posix.basename(path) !== name) return false;
  const words = (await textOf(thread, 'cmdline')).split('\0').slice(1, -1);
  if (call.makes) {
    const makesAncestors = ANCESTOR_MAKERS.includes(program) && words.some((word) => ANCESTORS.test(word));
    // These programs cut their argument after the ancestor, so its rest shows as a further word.
    return !makesAncestors || posix.basename(words.at(-1) ?? '') === name;
  }
  // The user may have named the hidden directory: as a source, or on the way to another path.
  const isSource = call.isFromCwd && words.slice(0, -1).includes(path);
  return !isSource && !words.some((word) => word.includes(`${name}/`) || word.startsWith('--files-from'));
}

interface PathCall {
  /** False: it only asks whether the path exists. */
  readonly makes: boolean;
  readonly pathAddress: bigint;
  readonly isFromCwd: boolean;
}

function describe(calls: Calls, [call = -1n, ...values]: readonly bigint[]): PathCall | undefined {
  const number = Number(call);
  const opened = calls.opening[number];
  const flags = opened === undefined ? 0 : Number(BigInt.asIntN(32, values[opened + 1] ?? 0n));
  const made = (flags & constants.O_CREAT) === 0 ? calls.making[number] : opened;
  const lists = (flags & (constants.O_DIRECTORY | O_PATH)) === constants.O_DIRECTORY;
  const position = made ?? calls.probing[number] ?? (lists ? undefined : opened);
  if (position === undefined) return undefined;
  const isFromCwd = position === 0 || BigInt.asIntN(32, values[position - 1] ?? 0n) === AT_FDCWD;
  return { makes: made !== undefined, pathAddress: values[position] ?? 0n, isFromCwd };
}

const textOf = (thread: number, file: string): Promise<string> =>
  readFile(`/proc/${thread}/${file}`, 'utf8').catch(() => '');

/**
 * Only the read may wait for a lock of the thread, so only the read takes the thread pool. Each
 * path through `.snapshots` needs this line. Empty if it cannot be read.
 */
async function callLineOf(thread: number): Promise<string> {
  const fd = ifReadable(() => openSync(`/proc/${thread}/syscall`, 'r'));
  if (fd === undefined) return '';
  const bytes = Buffer.allocUnsafe(CALL_LINE_BYTES_MAX);
  const length = await new Promise<number>((resolve) => {
    read(fd, bytes, 0, bytes.length, 0, (error, count) => resolve(error === null ? count : 0));
  });
  closeSync(fd);
  return bytes.toString('latin1', 0, length);
}

/** The number of the call and its arguments (proc_pid_syscall(5)). Empty if they are unknown. */
async function currentCall(thread: number): Promise<bigint[]> {
  for (let reads = 0; reads < READS_MAX; reads++) {
    const line = await callLineOf(thread);
    if (!line.startsWith('running')) return line === '' ? [] : line.trim().split(' ').map(BigInt);
  }
  return [];
}

/** The kernel has just read the path, so its page is present. Empty if it cannot be read. */
async function pathAt(thread: number, address: bigint): Promise<string> {
  const bytes = Buffer.alloc(PATH_BYTES_MAX);
  try {
    await using memory = await open(`/proc/${thread}/mem`);
    // The next page may be absent, and belong to a file of this mount. It is read only if needed.
    const first = PATH_BYTES_MAX - Number(address % BigInt(PATH_BYTES_MAX));
    await memory.read(bytes, 0, first, Number(address));
    if (!bytes.subarray(0, first).includes(0)) {
      await memory.read(bytes, first, PATH_BYTES_MAX - first, Number(address) + first);
    }
  } catch {
    return '';
  }
  return bytes.toString('utf8', 0, Math.max(0, bytes.indexOf(0)));
}

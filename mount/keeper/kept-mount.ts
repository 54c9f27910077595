/** The private folder that the processes of a kept mount share. See docs/internals/keeper.md. */
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifReadable, readProc } from '../../src/io/os/if-readable.ts';
import { isInMemory } from '../../src/io/os/in-memory.ts';
import { isRunning, ownPidSpace, startTicksOf } from '../../src/io/os/process-state.ts';
import { rewriteFile } from '../../src/io/os/state-file.ts';
import { isPrivateFolder } from '../../src/io/os/state-folder.ts';
import { loadDescriptorCalls } from '../descriptor-calls.ts';
import { ownUid, rootFolder, userFolder } from '../user-folder.ts';

export interface ProcessId {
  readonly pid: number;
  readonly startTicks: number;
  readonly pidSpace: string;
}

/** How to start ringfs. */
export interface Program {
  readonly node: string;
  readonly flags: readonly string[];
  /** The path of dist/cli/main.js. */
  readonly entry: string;
  /** The files of the package that a worker needs, besides native packages. */
  readonly files: readonly string[];
  /** Only a keeper of 0.4.0 reads it. */
  readonly reportsProgress?: true;
}

/** What a worker needs besides the intent log. The keeper reads only these fields of it. */
export interface KeptSettings {
  readonly source: string;
  readonly mountPoint: string;
  /** Variables that replace those of the keeper. PWD also replaces its working directory. */
  readonly environment?: Readonly<Record<string, string>> | undefined;
}

/** A KernelConnection without its descriptor. */
export interface Attachment {
  readonly directory: string;
  readonly deviceNumber: string;
  readonly allowOther: boolean;
}

/** The first worker writes it once, and then only the keeper. Later releases may only add to it. */
export interface KeptState {
  readonly bootId: string;
  readonly keeper: ProcessId;
  readonly worker: ProcessId;
  /** False while the worker starts or takes over. */
  readonly isServing: boolean;
  /** Workers that were started because one had died. */
  readonly restarts: number;
  readonly upgrades: number;
  readonly program: Program;
  readonly settings: KeptSettings;
  /** Absent until the directory is mounted. */
  readonly attachment?: Attachment;
  /** Why no worker serves. */
  readonly trouble?: string | undefined;
  /** Absent with a keeper before 0.4.0, which is refused. */
  readonly keepsPackages?: true;
}

export interface KeptMount {
  readonly folder: string;
  readonly state: KeptState;
}

/** The sticky bit keeps systemd-tmpfiles(8) from deleting an old file. */
export const KEPT_FILE_MODE = 0o1600;
const STATE_FILE = 'keeper.json';

export const bootId = (): string => readProc('sys/kernel/random/boot_id').trim();

export const processId = (pid: number): ProcessId => ({
  pid,
  startTicks: startTicksOf(pid),
  pidSpace: ownPidSpace(),
});

/** False also for a process of another PID namespace. */
export const isAlive = ({ pid, startTicks, pidSpace }: ProcessId): boolean =>
  pidSpace === ownPidSpace() && isRunning(pid, startTicks);

export const hasWorker = ({ state }: KeptMount): boolean => state.isServing && isAlive(state.worker);

export const memoryFolder = (folder: string): string => join(folder, 'memory');

/** On a disk, the kernel would write the intent log back all the time, and unencrypted. */
function keptRoot(): string {
  const uid = ownUid();
  const usual = uid === 0 ? rootFolder() : userFolder(uid);
  const stays = Boolean(process.env['RINGFS_RUN_DIR']) || isInMemory(dirname(usual));
  return join(stays ? usual : `/dev/shm/ringfs-${uid}`, 'kept');
}

function isTrusted(root: string): boolean {
  const folders = dirname(root) === rootFolder() ? [root] : [dirname(root), root];
  return folders.every((folder) => isPrivateFolder(folder, ownUid()));
}

/** Returns the new folder. Throws if it cannot be made, or if another user could reach it. */
export function createKept(state: KeptState): string {
  const root = keptRoot();
  if (dirname(root) === rootFolder()) fs.mkdirSync(rootFolder(), { recursive: true });
  fs.mkdirSync(root, { recursive: true, mode: 0o700 });
  if (!isTrusted(root)) throw new Error(`${root} is not private to this user`);
  const folder = fs.mkdtempSync(`${root}/`);
  try {
    writeKept({ folder, state });
    fs.mkdirSync(memoryFolder(folder), { mode: 0o700 });
  } catch (error) {
    removeKept(folder);
    throw error;
  }
  return folder;
}

/** Throws the errors of node:fs. */
export function writeKept({ folder, state }: KeptMount): void {
  rewriteFile(join(folder, STATE_FILE), JSON.stringify(state), KEPT_FILE_MODE);
}

/** Undefined if the mount has ended, or belongs to another user. */
export function readKept(folder: string): KeptMount | undefined {
  const state = ifReadable(() => JSON.parse(fs.readFileSync(join(folder, STATE_FILE), 'utf8')) as KeptState);
  return state && { folder, state };
}

export function removeKept(folder: string): void {
  // Without the state, no process takes the rest for a whole intent log.
  fs.rmSync(join(folder, STATE_FILE), { force: true });
  fs.rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
}

/** The mounts of this user, including the dead ones. */
export function keptMounts(): KeptMount[] {
  const root = keptRoot();
  const names = ifReadable(() => (isTrusted(root) ? fs.readdirSync(root) : [])) ?? [];
  return names.flatMap((name) => readKept(join(root, name)) ?? []);
}

/** Undefined if another process replaces this mount or clears its folder, or if that is gone. */
export async function ifUnlocked<T>(folder: string, work: () => Promise<T>): Promise<T | undefined> {
  const calls = await loadDescriptorCalls();
  const fd = ifReadable(() => fs.openSync(folder, 'r'));
  if (fd === undefined) return undefined;
  try {
    return calls.tryLock(fd, 'exclusive') ? await work() : undefined;
  } finally {
    fs.closeSync(fd);
  }
}

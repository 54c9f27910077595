import { once } from 'node:events';
import { existsSync, mkdirSync, statfsSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { hostname } from 'node:os';
import path from 'node:path';
import { checkFuseDevice, checkMountPoint, MountError, runCommand } from '../../mount/mount-point.ts';
import { ownUid, rootFolder } from '../../mount/user-folder.ts';
import { IDENTITY_FILE } from '../admin/old-release.ts';
import { isServerId } from '../base/address.ts';
import { isWithin } from '../base/is-within.ts';
import { isLeftFolder } from '../base/left-folder.ts';
import { LockHeld, lockFile } from '../io/folder/lock-file.ts';
import { splitAddress } from '../io/http/split-address.ts';
import {
  CONFIG_DIRECTORY_VARIABLE,
  configDirectory,
  DEFAULT_CONFIG_DIRECTORY,
} from '../io/os/config-directory.ts';
import { ownFunction } from '../io/os/own-functions.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { type DryRunFlags, formatBytes } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { listenAddressOf } from './file-texts.ts';
import { closedAncestorOf } from './installation.ts';
import { DEFAULT_SERVER_DATA, hiddenFolderOf, keyFileOf, mountFile, serverFile } from './layout.ts';
import type { MachineView } from './machine-view.ts';

/** Checks that come before the first change. Each one throws CliError or MountError. */

const CONNECT_MS_MAX = 10_000;
/** The reserves of a server leave little of such a disk for blocks. */
const SMALL_DISK_BYTES = 2 ** 30;

export interface SetupFlags extends DryRunFlags {
  readonly name?: string | undefined;
  readonly advertise?: string | undefined;
  readonly data?: string | undefined;
  readonly mount?: string | undefined;
}

/** Runs one command of the setup at a time, as root. */
export async function asSetup(command: string, flags: DryRunFlags, work: () => Promise<void>): Promise<void> {
  if (ownUid() !== 0) {
    throw new CliError(
      `ringfs ${command} needs root, because it manages services and the files in ${configDirectory()}`,
      command === 'init'
        ? 'repeat it with sudo; to try RingFS without root, see: ringfs up --help'
        : 'repeat it with sudo',
    );
  }
  if (configDirectory() !== DEFAULT_CONFIG_DIRECTORY) {
    throw usageError(
      `${CONFIG_DIRECTORY_VARIABLE} names ${configDirectory()}, but the services read ${DEFAULT_CONFIG_DIRECTORY}`,
      'unset the variable',
    );
  }
  const release = flags.dryRun === true ? undefined : takeLock();
  try {
    await work();
  } finally {
    release?.();
  }
}

function takeLock(): () => void {
  try {
    mkdirSync(rootFolder(), { recursive: true, mode: 0o755 });
    return lockFile(path.join(rootFolder(), 'setup.lock'));
  } catch (error) {
    if (!(error instanceof LockHeld)) throw new CliError(`cannot take a lock: ${(error as Error).message}`);
    throw new CliError(`process ${error.pid} is setting this machine up`, 'wait for its end');
  }
}

export function defaultName(): string {
  const [name = ''] = hostname().split('.');
  if (isServerId(name) && name !== 'localhost') return name;
  throw usageError(
    `the host name '${hostname()}' cannot name this machine`,
    'choose a name with --name NAME',
  );
}

/** Refuses a machine that a person has set up. With `hasKey`, its cluster key is to be used. */
export function requireNoSettings(machine: MachineView, hasKey = false): void {
  const exists = (file: string): boolean => machine.entry(file) !== undefined;
  const settings = [serverFile(), mountFile()].find(exists);
  if (settings !== undefined) {
    throw new CliError(
      `this machine belongs to a cluster already, as ${settings} says`,
      'see that cluster with: ringfs status; to take this machine out of it: ringfs leave',
    );
  }
  const key = [...(hasKey ? [] : [keyFileOf('server')]), keyFileOf('client')].find(exists);
  if (key === undefined) return;
  throw new CliError(
    `this machine has the key of a cluster already, in ${key}`,
    'if nothing here uses it, move it to a safe place, and repeat this command',
  );
}

/** `data` need not exist yet. */
export function freeBytesFor(data: string): number {
  let existing = data;
  while (!existsSync(existing)) existing = path.dirname(existing);
  const { bavail, bsize } = statfsSync(existing);
  return bavail * bsize;
}

function warnOfSmallDisk(data: string): void {
  const free = freeBytesFor(data);
  if (free >= SMALL_DISK_BYTES) return;
  warn(
    `only ${formatBytes(free)} are free for ${data}, and one small disk can limit the whole cluster\n` +
      '  --data DIR chooses another disk',
  );
}

export function requireReach(machine: MachineView, folder: string, advice: string): void {
  const barrier = (machine.hasSystemd ? hiddenFolderOf(folder) : undefined) ?? closedAncestorOf(folder);
  if (barrier !== undefined) throw new CliError(`the service cannot reach ${folder} in ${barrier}`, advice);
}

function checkData(machine: MachineView, data: string, mount: string | undefined): void {
  const another = 'name another directory with --data DIR';
  requireReach(machine, data, another);
  if (mount !== undefined && (isWithin(data, mount) || isWithin(mount, data))) {
    throw usageError(`the mount point ${mount} and the data directory ${data} must be apart`);
  }
  warnOfSmallDisk(data);
  if (machine.entry(data) === undefined) return;
  const found = machine.entry(`${data}/.`);
  if (found?.kind !== 'folder') throw new CliError(`${data} is not a directory`, another);
  if (found.names.includes(IDENTITY_FILE)) {
    throw new CliError(
      `${data} has the data of a server`,
      `start that server with its own settings, or ${another}; move the data away only if no cluster needs it`,
    );
  }
  const [name] = found.names.filter((each) => each !== 'lost+found' && !isLeftFolder(each));
  if (name !== undefined) throw new CliError(`${data} is not empty: it has ${name}`, another);
}

export async function checkMount(directory: string): Promise<void> {
  if ((await runCommand('mount', ['--version'])).failed) {
    throw new CliError('the program mount is missing', 'install the package mount, or util-linux');
  }
  await checkFuseDevice();
  if (ownFunction('getpid', 'int', () => []) === undefined) {
    throw new CliError('a hard mount needs the npm package koffi', 'install RingFS without --omit=optional');
  }
  const needed = [configDirectory(), rootFolder()].find((each) => isWithin(each, directory));
  if (needed !== undefined) throw usageError(`a mount on ${directory} would hide ${needed}`);
  await checkMountPoint(directory).catch((error: unknown) => {
    if (!(error instanceof MountError && error.code === 'missing')) throw error;
  });
}

/** Checks a machine that is to get this role. Returns its settings, with their defaults. */
export async function checkNewMachine(
  machine: MachineView,
  role: 'server' | 'client',
  { name = defaultName(), data = DEFAULT_SERVER_DATA, mount }: SetupFlags,
  hasKey = false,
): Promise<{ name: string; data: string; mount: string | undefined }> {
  requireNoSettings(machine, hasKey);
  if (role === 'server') checkData(machine, data, mount);
  if (mount !== undefined) await checkMount(mount);
  return { name, data, mount };
}

/** Checks the address of a future server, and runs `work` while its port accepts connections. */
export async function whileListening<T>(
  advertise: string,
  work: () => Promise<T>,
  advice = 'or choose another port with --advertise HOST:PORT',
): Promise<T> {
  const { host, port } = splitAddress(listenAddressOf(advertise));
  const listener = createServer((socket) => socket.on('error', () => {}).destroy());
  try {
    await once(listener.listen(port, host), 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new CliError(
      code === 'EADDRINUSE'
        ? `another program uses port ${port}`
        : `cannot listen on port ${port}: ${message}`,
      `see: ss -ltnp 'sport = ${port}', ${advice}`,
    );
  }
  try {
    await checkOwnAddress(advertise);
    return await work();
  } finally {
    listener.close();
  }
}

/** A server and its commands use its advertised address too. */
async function checkOwnAddress(advertise: string): Promise<void> {
  const { host, port } = splitAddress(advertise);
  if (port < 1024) throw usageError(`the service may not use port ${port}`, 'choose one from 1024 on');
  const socket = connect({ host, port, timeout: CONNECT_MS_MAX });
  socket.on('timeout', () => socket.destroy(new Error('no answer in time')));
  try {
    await once(socket, 'connect');
  } catch (error) {
    throw new CliError(
      `this machine cannot reach itself at ${advertise}: ${(error as Error).message}`,
      `name one of its addresses with --advertise, and open TCP port ${port} in its firewall`,
    );
  } finally {
    socket.destroy();
  }
}

export function requireUnits(machine: MachineView, units: object): void {
  if (!machine.hasSystemd || Object.keys(units).length > 0) return;
  throw new CliError(
    'this installation has no units for systemd',
    'use the archive, the Debian package or npm',
  );
}

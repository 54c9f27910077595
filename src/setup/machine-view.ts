import { spawnSync } from 'node:child_process';
import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { mountOf, parseMountInfo } from '../../mount/mount-point.ts';
import { programEnvironment } from '../../mount/system-programs.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import { type Database, idOf } from '../io/os/owner-names.ts';
import { COMMAND, SPARE_COMMAND } from './layout.ts';
import { SERVICE_USER } from './steps.ts';

export type Entry =
  | { readonly kind: 'file'; readonly text: string }
  /** `real` is undefined if the link leads nowhere. */
  | { readonly kind: 'link'; readonly target: string; readonly real: string | undefined }
  | { readonly kind: 'folder'; readonly names: readonly string[]; readonly uid: number }
  | { readonly kind: 'other' };

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** All that a plan knows of the machine. Nothing here changes it. */
export interface MachineView {
  readonly hasSystemd: boolean;
  /** Undefined if the path is missing. Never call it for a mount point, which could hang. */
  entry(path: string): Entry | undefined;
  /** The mount point of the file system that has this path, or would get it. */
  diskOf(path: string): string;
  /** Whether root can make or replace this name. */
  canWrite(path: string): boolean;
  serviceUser(): Account | undefined;
  isEnabled(unit: string): boolean;
  /** Also while it starts, or waits for a restart. */
  isActive(unit: string): boolean;
}

/** The output of a program of the system. Empty if the program is missing. */
export function outputOf(program: string, ...args: string[]): string {
  const { stdout } = spawnSync(program, args, { encoding: 'utf8', env: programEnvironment() });
  return (stdout ?? '').trim();
}

const serviceId = (database: Database): number | undefined =>
  idOf(database, SERVICE_USER, programEnvironment());

export const hasServiceGroup = (): boolean => serviceId('group') !== undefined;

function entry(path: string): Entry | undefined {
  const found = ifReadable(() => lstatSync(path));
  if (found === undefined) return undefined;
  if (found.isSymbolicLink()) {
    return { kind: 'link', target: readlinkSync(path), real: ifReadable(() => realpathSync(path)) };
  }
  if (found.isDirectory()) return { kind: 'folder', names: readdirSync(path).sort(), uid: found.uid };
  return found.isFile() ? { kind: 'file', text: readFileSync(path, 'utf8') } : { kind: 'other' };
}

/** The real path of `path`, or of its nearest ancestor that exists. */
const nearestOf = (path: string): string => ifReadable(() => realpathSync(path)) ?? nearestOf(dirname(path));

function diskOf(path: string): string {
  const table = ifReadable(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '';
  return mountOf(parseMountInfo(table), nearestOf(path))?.mountPoint ?? '/';
}

function canWrite(path: string): boolean {
  try {
    accessSync(nearestOf(dirname(path)), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** The place of the link to the program. */
export const commandOf = (machine: MachineView): string =>
  machine.entry(COMMAND) !== undefined || machine.canWrite(COMMAND) ? COMMAND : SPARE_COMMAND;

export function thisMachine(): MachineView {
  // The test of sd_booted(3).
  const hasSystemd = existsSync('/run/systemd/system');
  const ask = (verb: string, unit: string): string => (hasSystemd ? outputOf('systemctl', verb, unit) : '');
  return {
    hasSystemd,
    entry,
    diskOf,
    canWrite,
    serviceUser: () => {
      const [uid, gid] = [serviceId('passwd'), serviceId('group')];
      return uid === undefined || gid === undefined ? undefined : { uid, gid };
    },
    isEnabled: (unit) => ask('is-enabled', unit) === 'enabled',
    isActive: (unit) => ['active', 'activating', 'reloading'].includes(ask('is-active', unit)),
  };
}

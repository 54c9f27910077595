import path from 'node:path';
import { IDENTITY_FILE } from '../admin/old-release.ts';
import { DISK_FILES } from '../daemon/disks/disk-marker.ts';
import { isUnedited } from './file-texts.ts';
import {
  configPath,
  DATA_DROP_IN,
  diskDropInOf,
  keyFileOf,
  mountUnitOf,
  recordFile,
  SERVER_UNIT,
  serverFile,
} from './layout.ts';
import type { MachineView } from './machine-view.ts';
import { type MachineRecord, recordStep } from './record.ts';
import type { Step } from './steps.ts';

/** The mount of a file in /etc/ringfs/mount. */
export interface MountService {
  readonly file: string;
  /** Undefined if it is not mounted. */
  readonly mountPoint: string | undefined;
}

export interface Leaving {
  /** Its state is `leaving` or `left`. */
  readonly record: MachineRecord & { readonly leftFolder: string };
  readonly mounts: readonly MountService[];
  readonly serverAnswers: boolean;
}

/** Without systemd, the operator must stop the server before its data can be moved. */
export const waitsForStop = (machine: MachineView, { serverAnswers }: Leaving): boolean =>
  serverAnswers && !machine.isActive(SERVER_UNIT);

const stopOf = (machine: MachineView, unit: string): Step[] =>
  machine.isEnabled(unit) || machine.isActive(unit) ? [{ kind: 'stop', unit }] : [];

/** What a server keeps in its data directory (FORMAT.md). A person may have other files there. */
const SERVER_FILES = ['meta', 'block', '.probe', 'members.json', IDENTITY_FILE];

/** The directory may be the mount point of a disk, so only its content can be moved. */
function dataSteps(machine: MachineView, data: string, names: readonly string[], leftFolder: string): Step[] {
  return names
    .map((name) => path.join(data, name))
    .filter((file) => machine.entry(file) !== undefined)
    .map((file) => ({ kind: 'move', path: file, folder: path.join(data, leftFolder) }));
}

/** The mounts end first, because they may need the server and their keys to store their data. */
export const planUnmounts = (machine: MachineView, { record, mounts }: Leaving): Step[] =>
  mounts.flatMap(({ file, mountPoint }): Step[] => [
    ...(mountPoint === undefined
      ? []
      : [{ kind: 'unmount', path: mountPoint, force: record.isForced === true } as const]),
    ...stopOf(machine, mountUnitOf(file)),
  ]);

/**
 * Follows `planUnmounts`. The server runs until the cluster has taken over its blocks. The record
 * goes last, so a repetition finds all the rest.
 */
export function planLeave(machine: MachineView, leaving: Leaving): Step[] {
  const { record, mounts } = leaving;
  const { state, role, instance, name, server, leftFolder, isForced = false } = record;
  const exists = (file: string): boolean => machine.entry(file) !== undefined;
  const keep = (file: string): Step => ({ kind: 'move', path: file, folder: configPath(leftFolder) });
  const remove = (file: string): Step => ({ kind: 'remove', path: file });
  const steps: Step[] = [];
  if (state === 'leaving') {
    const task = role === 'server' ? 'retire' : 'revoke';
    if (!isForced) steps.push(recordStep(record), { kind: 'cluster', task, name });
    steps.push(recordStep({ ...record, state: 'left' }));
  }
  if (waitsForStop(machine, leaving)) return steps;
  const disks = server?.disks ?? [];
  if (server !== undefined) {
    steps.push(...stopOf(machine, SERVER_UNIT), ...dataSteps(machine, server.data, SERVER_FILES, leftFolder));
    steps.push(...disks.flatMap((disk) => dataSteps(machine, disk, DISK_FILES, leftFolder)));
  }
  for (const file of instance === undefined ? [DATA_DROP_IN, ...disks.map(diskDropInOf)] : []) {
    const dropIn = machine.entry(file);
    if (dropIn?.kind === 'file' && isUnedited(dropIn.text)) steps.push(remove(file));
  }
  const settings = [...mounts.map(({ file }) => file), ...(instance === undefined ? [serverFile()] : [])];
  // A key that the cluster still honours may be the last way to its files.
  const key = [keyFileOf(role, instance)]
    .filter((file) => file === record.keyFile && exists(file))
    .map(isForced || record.keepsKey === true ? keep : remove);
  const guarded = record.mount === undefined ? [] : [{ kind: 'unguard', path: record.mount } as const];
  return [...steps, ...settings.filter(exists).map(keep), ...key, ...guarded, remove(recordFile(instance))];
}

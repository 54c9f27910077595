import { CliError } from '../text/cli-error.ts';
import { dataDropInText, diskDropInText, leaveCommand, mountText, serverText } from './file-texts.ts';
import {
  DATA_DROP_IN,
  DEFAULT_SERVER_DATA,
  diskDropInOf,
  keyFileOf,
  mountFile,
  mountUnitOf,
  SERVER_UNIT,
  serverFile,
} from './layout.ts';
import type { MachineView } from './machine-view.ts';
import { type Plan, planUnitFile, steps, together } from './plan-program.ts';
import { type MachineRecord, recordStep, type ServerRecord } from './record.ts';
import type { FileStep, Step } from './steps.ts';

/** The steps that make a machine a server or a client. Each function is pure. */

/** What is known of the processes and of the mount point, which no plan may touch. */
export interface Running {
  readonly serverAnswers: boolean;
  /** `bare`: an empty directory that programs can write to. */
  readonly mountPoint: 'missing' | 'bare' | 'guarded' | 'mounted';
}

/** Settings belong to the operator from the moment that they exist. */
const ifMissing = (machine: MachineView, file: Omit<FileStep, 'kind'>): Step | false =>
  machine.entry(file.path) === undefined && { kind: 'file', ...file };

const startOf = (machine: MachineView, unit: string): Step | false =>
  machine.hasSystemd && !(machine.isEnabled(unit) && machine.isActive(unit)) && { kind: 'start', unit };

export const planUser = (machine: MachineView): Plan =>
  steps(machine.serviceUser() === undefined && { kind: 'user' });

/** A running system cannot unmount these, so the sandbox has no reason to open them. */
const SYSTEM_DISKS: readonly string[] = ['/', '/etc', '/usr', '/var', '/var/lib'];

/**
 * systemd binds a writable path in the sandbox, unless it is a mount point. Such a bind would keep
 * a failed disk in use after its unmount. So the drop-in names the mount point of a data disk.
 */
export function planDataDropIn(machine: MachineView, data: string): Plan {
  if (!machine.hasSystemd || data === DEFAULT_SERVER_DATA) return steps();
  const disk = machine.diskOf(data);
  return planUnitFile(machine, DATA_DROP_IN, dataDropInText(data, SYSTEM_DISKS.includes(disk) ? data : disk));
}

/** The same for a further disk, which must be mounted now. */
export function planDiskDropIn(machine: MachineView, directory: string): Plan {
  if (!machine.hasSystemd) return steps();
  const disk = machine.diskOf(directory);
  const text = diskDropInText(disk, SYSTEM_DISKS.includes(disk) ? directory : disk);
  return planUnitFile(machine, diskDropInOf(directory), text);
}

/** What needs no key. It comes before the invitation is used, since any step can fail. */
export function planPlaces(machine: MachineView, { server, mount }: MachineRecord, running: Running): Plan {
  const makes = mount !== undefined && running.mountPoint === 'missing';
  const directory = steps(makes && { kind: 'folder', path: mount });
  if (server === undefined) return directory;
  const { data } = server;
  const found = machine.entry(data);
  const isReady = found?.kind === 'folder' && found.uid === machine.serviceUser()?.uid;
  return together(
    planUser(machine),
    steps(!isReady && { kind: 'folder', path: data, isForService: true }),
    planDataDropIn(machine, data),
    directory,
  );
}

/** Throws CliError if the key is lost. */
function planKey(machine: MachineView, { role, instance, key, mount, restore }: MachineRecord): Plan {
  const file = keyFileOf(role, instance);
  // The operator may have put the old key here, where the server could not read it.
  const replaces = restore !== undefined && key !== undefined && machine.entry(serverFile()) === undefined;
  if (machine.entry(file) !== undefined && !replaces) return steps();
  if (key === undefined) {
    throw new CliError(
      `${file} is missing`,
      role === 'server'
        ? 'copy it from another server, with mode 640 and the group ringfs'
        : `run ${leaveCommand({ instance, mount })} --force, and join with a new invitation`,
    );
  }
  const isForService = role === 'server';
  const mode = isForService ? 0o640 : 0o600;
  return steps({
    kind: 'file',
    path: file,
    text: key,
    mode,
    isForService,
    isSecret: true,
    ...(replaces && { replaces }),
  });
}

/** Without systemd, the operator must start the server before the cluster can take it. */
export const waitsForOperator = (machine: MachineView, record: MachineRecord, running: Running): boolean =>
  record.server !== undefined && !machine.hasSystemd && !running.serverAnswers;

/** These settings must not stay, or a disk that is not mounted would pass for a new one. */
const afterFirstStart = ({ restores: _, ...server }: ServerRecord): ServerRecord => ({
  ...server,
  rejoin: false,
});

function endOfFirstStart(machine: MachineView, record: MachineRecord, server: ServerRecord): Step | false {
  const found = machine.entry(serverFile());
  const isOwn = found === undefined || (found.kind === 'file' && found.text === serverText(record, server));
  const text = serverText(record, afterFirstStart(server));
  return (
    text !== serverText(record, server) &&
    isOwn && { kind: 'file', path: serverFile(), text, mode: 0o644, replaces: true }
  );
}

/** The record of a finished setup has no secret. */
export const asMember = (record: MachineRecord): MachineRecord => ({
  ...record,
  state: 'member',
  claim: undefined,
  key: undefined,
  keyFile: undefined,
  leftFolder: undefined,
  server: record.server && afterFirstStart(record.server),
});

/** All that follows the admission by the cluster. Throws CliError. */
export function planMember(machine: MachineView, record: MachineRecord, running: Running): Plan {
  const { state, command, name, server, mount, instance } = record;
  const files = steps(
    server !== undefined &&
      ifMissing(machine, { path: serverFile(), text: serverText(record, server), mode: 0o644 }),
    mount !== undefined && ['missing', 'bare'].includes(running.mountPoint) && { kind: 'guard', path: mount },
    mount !== undefined &&
      ifMissing(machine, { path: mountFile(instance), text: mountText(record, mount), mode: 0o644 }),
  );
  const enrols = state !== 'member' && server !== undefined;
  const services = steps(
    server !== undefined && startOf(machine, SERVER_UNIT),
    enrols && { kind: 'cluster', task: command === 'init' ? 'begin' : 'enrol', name },
    enrols && endOfFirstStart(machine, record, server),
    enrols && record.restore !== undefined && { kind: 'cluster', task: 'restore', name },
    mount !== undefined && startOf(machine, mountUnitOf(mountFile(instance))),
    state !== 'member' && recordStep(asMember(record)),
  );
  return together(
    planKey(machine, record),
    files,
    waitsForOperator(machine, record, running) ? steps() : services,
  );
}

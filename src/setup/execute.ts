import * as fs from 'node:fs';
import path from 'node:path';
import { setGuard } from '../../mount/guard/seal.ts';
import { findMount, runCommand } from '../../mount/mount-point.ts';
import { defined } from '../base/assert.ts';
import { markDisk } from '../daemon/disks/disk-marker.ts';
import { FAILPOINT_VARIABLE } from '../daemon/server/failpoint.ts';
import { syncDirectorySync } from '../io/os/sync-directory.ts';
import { CliError } from '../text/cli-error.ts';
import type { DryRunFlags } from '../text/output.ts';
import { printable, warn } from '../text/terminal-text.ts';
import { DEFAULT_SERVER_DATA, PACKAGE_COMMAND } from './layout.ts';
import { type Account, commandOf, hasServiceGroup, thisMachine } from './machine-view.ts';
import {
  actionOf,
  type ClusterTask,
  type FileStep,
  previewOf,
  resultOf,
  SERVICE_USER,
  type Step,
} from './steps.ts';

/** Carries out steps. Each one takes effect at once or not at all, and is durable when it ends. */

export type ClusterTasks = Partial<Record<ClusterTask, () => Promise<void>>>;

export const DRY_RUN_END = 'This was a dry run, and nothing has changed.';

export function say(...lines: readonly string[]): void {
  for (const line of lines) process.stdout.write(`${printable(line)}\n`);
}

/** The path at which this machine has the command. */
export function installedCommand(): string {
  const command = commandOf(thisMachine());
  return fs.existsSync(command) ? command : PACKAGE_COMMAND;
}

/** A fixed name, so that a repetition clears what an interruption has left. */
const draftOf = (file: string): string => path.join(path.dirname(file), `.${path.basename(file)}.ringfs-new`);

const serviceUser = (): Account => defined(thisMachine().serviceUser(), `the user ${SERVICE_USER}`);

async function run(program: string, ...args: string[]): Promise<void> {
  const { failed, output } = await runCommand(program, args);
  if (failed) throw new Error(output.replace(/^ringfs: /, '').replaceAll(/\n */g, '\n  '));
}

/** Unlike `recursive`, this makes each new name durable. */
function makeFolder(folder: string, mode = 0o755): void {
  if (fs.existsSync(folder)) return;
  makeFolder(path.dirname(folder));
  fs.mkdirSync(folder, { mode });
  syncDirectorySync(path.dirname(folder));
}

/** Lets `make` fill a draft, which then takes the name `file`. */
async function publish(file: string, replaces: boolean, make: (draft: string) => unknown): Promise<void> {
  const draft = draftOf(file);
  makeFolder(path.dirname(file));
  fs.rmSync(draft, { recursive: true, force: true });
  try {
    await make(draft);
    // link(2) fails if the file has appeared since the plan was made.
    if (replaces) fs.renameSync(draft, file);
    else fs.linkSync(draft, file);
  } finally {
    fs.rmSync(draft, { recursive: true, force: true });
  }
  syncDirectorySync(path.dirname(file));
}

const writeFile = ({ path: file, text, mode, isForService, owner, replaces }: FileStep): Promise<void> =>
  publish(file, replaces === true, (draft) => {
    fs.writeFileSync(draft, '', { mode, flag: 'wx' });
    if (isForService === true) fs.chownSync(draft, 0, serviceUser().gid);
    if (owner !== undefined) fs.chownSync(draft, owner.uid, owner.gid);
    fs.writeFileSync(draft, text, { flush: true });
  });

/** The copy belongs to root and all may read it, whoever has unpacked the archive. */
function copyTree(from: string, to: string): void {
  const found = fs.lstatSync(from);
  if (found.isSymbolicLink()) fs.symlinkSync(fs.readlinkSync(from), to);
  else if (found.isDirectory()) {
    fs.mkdirSync(to);
    for (const name of fs.readdirSync(from)) copyTree(path.join(from, name), path.join(to, name));
  } else {
    fs.copyFileSync(from, to);
    fs.chownSync(to, 0, 0);
    fs.chmodSync(to, found.mode & 0o100 ? 0o755 : 0o644);
  }
}

async function copyProgram(from: string, draft: string): Promise<void> {
  copyTree(from, draft);
  await run('sync', '-f', draft);
}

function addUser(): Promise<void> {
  const group = hasServiceGroup() ? ['--gid', SERVICE_USER] : ['--user-group'];
  const home = ['--home-dir', DEFAULT_SERVER_DATA, '--no-create-home'];
  const program = ['/usr/sbin/useradd', '/sbin/useradd'].find((file) => fs.existsSync(file)) ?? 'useradd';
  return run(program, '--system', ...group, ...home, '--shell', '/usr/sbin/nologin', SERVICE_USER);
}

function prepareForService(folder: string): void {
  const { uid, gid } = serviceUser();
  makeFolder(folder, 0o700);
  fs.chmodSync(folder, 0o700);
  fs.chownSync(folder, uid, gid);
}

function move(file: string, folder: string): void {
  makeFolder(folder, 0o700);
  fs.renameSync(file, path.join(folder, path.basename(file)));
  for (const changed of [folder, path.dirname(file)]) syncDirectorySync(changed);
}

/** The step is optional, and this machine cannot do it. The message is a warning. */
class Skipped extends Error {}

/** Tries for half a day or more. A stop of `unit` ends that, and so does a reboot. */
const RETRY = [
  'Restart=on-failure',
  'RestartSec=10',
  'StartLimitIntervalSec=infinity',
  'StartLimitBurst=4320',
];

async function reloadLater(unit: string): Promise<never> {
  const options = [
    '--quiet',
    '--collect',
    `--description=Reload of ${unit}`,
    ...RETRY.map((each) => `--property=${each}`),
  ];
  await run('systemd-run', ...options, 'systemctl', 'try-reload-or-restart', unit);
  throw new Skipped(
    `${unit} is not reloaded yet, and systemd keeps trying: a mount needs a leader\n  go on with the other servers; if it lasts after that, see: journalctl -u ${unit}`,
  );
}

async function apply(step: Step, tasks: ClusterTasks): Promise<void> {
  switch (step.kind) {
    case 'file':
      return await writeFile(step);
    case 'copy':
      return await publish(step.path, true, (draft) => copyProgram(step.from, draft));
    case 'link':
      return await publish(step.path, true, (draft) => fs.symlinkSync(step.target, draft));
    case 'user':
      return await addUser();
    case 'folder':
      return step.isForService === true ? prepareForService(step.path) : makeFolder(step.path);
    case 'own':
      return await run('chown', '-R', `${SERVICE_USER}:`, step.path);
    case 'mark':
      return await markDisk(step.path, step);
    case 'guard':
      if (await setGuard(step.path, true)) return;
      throw new Skipped(
        `${step.path} cannot be made immutable, so programs can write to the local disk until it is mounted`,
      );
    case 'unguard':
      return void (await setGuard(step.path, false));
    case 'remove':
      fs.rmSync(step.path, { force: true });
      return syncDirectorySync(path.dirname(step.path));
    case 'move':
      if ((await findMount(step.path)) === undefined) return move(step.path, step.folder);
      throw new Skipped(
        `${step.path} stays, because it is a mount point; empty it before this machine joins again`,
      );
    case 'remount':
      return await run(installedCommand(), 'mount', '--replace', step.path);
    case 'unmount':
      return await (await import('../daemon/mount/unmount.ts')).unmount(step.path, { force: step.force });
    case 'reload':
      return await run('systemctl', 'daemon-reload');
    case 'start':
      // An interrupted run may have written the unit.
      await run('systemctl', 'daemon-reload');
      return await run('systemctl', 'enable', '--now', step.unit);
    case 'stop':
      return await run('systemctl', 'disable', '--now', step.unit);
    case 'restart':
      // The start may wait for servers on other machines.
      return await run('systemctl', 'restart', ...(step.waits === true ? [] : ['--no-block']), step.unit);
    case 'refresh':
      return await run('systemctl', 'reload', step.unit).catch((error: unknown) => {
        if (!step.mayWait) throw error;
        return reloadLater(step.unit);
      });
    case 'cluster':
      return await defined(tasks[step.task], step.task)();
  }
}

/** Prints each step, and executes it unless this is a dry run. Throws CliError. */
export async function execute(
  steps: readonly Step[],
  { dryRun, json }: DryRunFlags & { readonly json?: boolean | undefined },
  tasks: ClusterTasks = {},
): Promise<void> {
  const tell = json === true ? warn : say;
  if (dryRun === true) return steps.flatMap(previewOf).forEach((line) => void tell(line));
  // Services must be able to read what root makes here.
  process.umask(0o022);
  for (const step of steps) {
    const warning = await apply(step, tasks).catch((error: unknown) => {
      if (error instanceof Skipped) return error.message;
      if (error instanceof CliError) throw error;
      const remedy =
        step.kind === 'refresh'
          ? 'a mount needs a leader, so give the servers their new addresses first'
          : 'mend that';
      throw new CliError(
        `cannot ${actionOf(step)}: ${(error as Error).message}`,
        `${remedy}, and repeat this command; it goes on where it has stopped`,
      );
    });
    if (warning === undefined) tell(resultOf(step));
    else warn(warning);
    // For tests of interruptions: the process dies after the step that the variable names.
    if (process.env[FAILPOINT_VARIABLE] === actionOf(step)) process.kill(process.pid, 'SIGKILL');
  }
}

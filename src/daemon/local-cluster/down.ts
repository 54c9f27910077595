import path from 'node:path';
import { unmountDead } from '../../../mount/mount-point.ts';
import { servesOnlyOthers } from '../../../mount/shared-mount.ts';
import { maySignal, processesOfUp, signalAll, waitForExit } from '../../admin/discovery/processes.ts';
import {
  type RunFile,
  readCluster,
  readRun,
  removeRun,
  runningProcesses,
} from '../../admin/discovery/run-state.ts';
import { clusterRefusal } from '../../admin/old-release.ts';
import { CliError } from '../../text/cli-error.ts';
import { numbered } from '../../text/output.ts';
import { linkToMount, type MountLink, notStored } from '../mount/mount-link.ts';
import { unmountStale } from '../mount/unmount.ts';

const STOP_TIMEOUT_MS = 90_000;
const KILL_TIMEOUT_MS = 5_000;

interface Running {
  readonly pid: number;
  /** `client`: the mount or the gateway. */
  readonly role: 'supervisor' | 'client' | 'server';
  /** Only of the mount. */
  readonly mountPoint: string | undefined;
}

/**
 * Stops the processes that `ringfs up` of any release has started in this data directory, even if
 * their supervisor or run.json is gone. Throws CliError if one goes on, or if written data is not
 * stored.
 */
export async function runDown(flags: { data: string; force?: boolean; json?: boolean }): Promise<void> {
  const data = path.resolve(flags.data);
  const run = readRun(data);
  const running = await runningIn(data, run);
  const stopped = running.map(({ pid }) => pid);
  const foreign = stopped.filter((pid) => !maySignal(pid));
  if (foreign.length > 0) {
    throw new CliError(
      `the processes of ${data} belong to another user (${foreign.join(', ')})`,
      'run this command as that user, or as root',
    );
  }
  // The supervisor stops its children. Each later step stops what is left.
  const stop = async (role: Running['role'], timeoutMs: number): Promise<void> =>
    stopAll(
      (await runningIn(data, run)).filter((each) => each.role === role),
      timeoutMs,
    );
  const mounts = await StoppingMounts.of(running, flags.force === true);
  await mounts.store();
  await stop('supervisor', STOP_TIMEOUT_MS);
  await mounts.store();
  // The servers stop last, because the mount and the gateway flush to them.
  await stop('client', STOP_TIMEOUT_MS / 3);
  for (const { mountPoint } of running) {
    if (mountPoint !== undefined) await unmountStale(mountPoint);
  }
  // If run.json is old, another cluster may be mounted there by now.
  if (run !== undefined) await unmountDead(run.mount);
  await stop('server', STOP_TIMEOUT_MS / 3);
  const left = (await runningIn(data, run)).map(({ pid }) => pid).join(', ');
  if (left !== '') {
    throw new CliError(
      `processes of ${data} are still running (${left})`,
      'they may wait for a disk; see their state with ps, and run this command again',
    );
  }
  removeRun(data);
  await mounts.finish();
  const isIdle = run === undefined && stopped.length === 0;
  const text = isIdle
    ? `nothing is running in ${data}`
    : `stopped ${numbered(stopped.length, 'process', 'processes')} of ${data}`;
  process.stdout.write(`${flags.json === true ? JSON.stringify({ data, stopped }) : text}\n`);
  noteOldFormat(data);
}

/** Leaves out a mount process that stays only for other mount points. */
async function runningIn(data: string, run: RunFile | undefined): Promise<readonly Running[]> {
  const found = new Map<number, Running>();
  for (const pid of run === undefined ? [] : runningProcesses(run)) {
    const isClient = pid === run?.mountPid || pid === run?.gatewayPid;
    const role = pid === run?.pid ? 'supervisor' : isClient ? 'client' : 'server';
    found.set(pid, { pid, role, mountPoint: pid === run?.mountPid ? run.mount : undefined });
  }
  for (const { pid, args } of processesOfUp(data)) {
    const [command, , mountPoint] = args;
    const role = command === 'up' ? 'supervisor' : args.includes('--data') ? 'server' : 'client';
    found.set(pid, { pid, role, mountPoint: command === 'mount' ? mountPoint : undefined });
  }
  const running: Running[] = [];
  for (const each of found.values()) if (!(await isReleased(each))) running.push(each);
  return running;
}

const isReleased = async ({ pid, mountPoint }: Running): Promise<boolean> =>
  mountPoint !== undefined && (await servesOnlyOthers(pid, mountPoint));

async function stopAll(running: readonly Running[], timeoutMs: number): Promise<void> {
  const pids = running.map(({ pid }) => pid);
  signalAll(pids, 'SIGTERM');
  const stubborn = await waitForExit(pids, timeoutMs, (pid) => isReleased(running[pids.indexOf(pid)]!));
  signalAll(stubborn, 'SIGKILL');
  await waitForExit(stubborn, KILL_TIMEOUT_MS);
}

function noteOldFormat(data: string): void {
  try {
    const refusal = clusterRefusal(data, readCluster(data)?.servers ?? []);
    if (refusal !== undefined) process.stderr.write(`${refusal.message}: ringfs migrate --data ${data}\n`);
  } catch (error) {
    // A damaged cluster.json is for the next start to report. The processes are stopped.
    if (!(error instanceof CliError)) throw error;
  }
}

interface LinkedMount {
  readonly pid: number;
  readonly mountPoint: string;
  readonly link: MountLink;
}

/** The data of the mounts that `ringfs down` is about to stop. */
class StoppingMounts {
  readonly #mounts: readonly LinkedMount[];
  readonly #force: boolean;
  #loss: CliError | undefined;

  private constructor(mounts: readonly LinkedMount[], force: boolean) {
    this.#mounts = mounts;
    this.#force = force;
  }

  static async of(running: readonly Running[], force: boolean): Promise<StoppingMounts> {
    const linked = running.map(async ({ pid, mountPoint }) =>
      mountPoint === undefined ? [] : { pid, mountPoint, link: await linkToMount(mountPoint) },
    );
    return new StoppingMounts((await Promise.all(linked)).flat(), force);
  }

  /**
   * Call before a step that may kill a mount or a server. Throws CliError if it would lose data.
   */
  async store(): Promise<void> {
    for (const { link, mountPoint } of this.#mounts) {
      const report = await link.ask(this.#force ? 'give-up' : 'store');
      if (report.state === 'pending') {
        throw new CliError(
          `the cluster keeps running, because the data of ${mountPoint} cannot be stored: ${report.reason}`,
          'check it with ringfs status and try again, or give up unsent writes with --force',
        );
      }
      if (report.state !== 'lost' || this.#loss !== undefined) continue;
      this.#loss = notStored(report, mountPoint);
      // The worker may hang, and its supervisor would wait for it.
      const pids = this.#mounts.filter((each) => each.mountPoint === mountPoint).map(({ pid }) => pid);
      if (this.#force) signalAll(pids, 'SIGKILL');
    }
  }

  /** Call after everything has stopped. Throws CliError if data was lost. */
  async finish(): Promise<void> {
    for (const { link, mountPoint } of this.#mounts) {
      const report = await link.ask('store');
      link.close();
      if (report.state !== 'stored') this.#loss ??= notStored(report, mountPoint);
    }
    if (this.#loss !== undefined) throw this.#loss;
  }
}

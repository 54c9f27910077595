import { deferred, raceAbort } from '../../base/async.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { Health, MetricFamily } from '../../ports/metrics.ts';
import { gauge } from '../../ports/metrics.ts';
import { CliError } from '../../text/cli-error.ts';
import { type Attempt, Supervisor } from '../children/supervisor.ts';
import { tryDisk } from './disk-marker.ts';
import { DISK_VARIABLE, type DiskTask } from './disk-node.ts';

/** A node that ends soon after its start waits twice as long each time. */
const RESTART_PAUSE = { minMs: 2_000, maxMs: 60_000 };
/** The start of a server waits no longer for a node. Its disk may hang, or be full. */
const START_MS = 60_000;
const STOP_MS = 30_000;

const endOf = (disk: string, reason: string): string => `the node of ${disk} has ended: ${reason}`;

/** Runs a block node for each disk of a server, as a process, whenever that disk works. */
export class DiskNodes {
  readonly #disks: readonly string[];
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #abort = new AbortController();
  /** Why the node of a disk is not running, or cannot write. */
  readonly #problems = new Map<string, string>();
  /** Resolves when the first node serves. */
  readonly #served = deferred();
  readonly #supervisors: readonly Supervisor[];

  constructor(
    disks: readonly string[],
    { logger, timers }: { readonly logger: Logger; readonly timers: Timers },
  ) {
    this.#disks = disks;
    this.#timers = timers;
    this.#logger = logger;
    this.#supervisors = disks.map(() => new Supervisor(timers, RESTART_PAUSE));
  }

  /**
   * Resolves when each node serves or has failed once, after START_MS, or at stop(). Unless
   * `mayBeNone`, it waits until one node serves, and throws CliError if all have failed.
   */
  async start(clusterId: string | undefined, mayBeNone: boolean): Promise<void> {
    const { signal } = this.#abort;
    for (const disk of this.#disks) this.#problems.set(disk, `the node of ${disk} has not started yet`);
    const tries = this.#supervisors.map((supervisor, at) => {
      const task = { disk: this.#disks[at]!, at, clusterId };
      return new Promise<void>(
        (tried) => void supervisor.repeat(() => this.#attempt(supervisor, task, tried)),
      );
    });
    const overdue = deferred();
    const timer = this.#timers.after(START_MS, () =>
      overdue.resolve(mayBeNone ? undefined : this.#served.promise),
    );
    await raceAbort(Promise.race([Promise.all(tries), overdue.promise]), signal).catch(() => undefined);
    timer.cancel();
    if (mayBeNone || this.#problems.size < this.#disks.length || signal.aborted) return;
    await this.stop();
    throw new CliError(`no disk can be used: ${this.problem}`);
  }

  get problem(): string | undefined {
    return [...this.#problems.values()][0];
  }

  async health(): Promise<Health> {
    const { problem } = this;
    return problem === undefined ? { status: 'ok', detail: '' } : { status: 'degraded', detail: problem };
  }

  async metrics(): Promise<readonly MetricFamily[]> {
    const samples = this.#disks.map((disk) => ({
      labels: { disk },
      value: Number(!this.#problems.has(disk)),
    }));
    return [gauge('ringfs_disk_up', '1 if the block node of this disk runs, and the disk works', samples)];
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await Promise.all(this.#supervisors.map((supervisor) => supervisor.stop('SIGTERM', STOP_MS)));
  }

  /** Runs the node of a disk to its end, if the disk works. */
  async #attempt(supervisor: Supervisor, task: DiskTask, tried: () => void): Promise<Attempt> {
    const startMs = this.#timers.nowMs();
    const unusable = await tryDisk(task.disk).then(
      () => undefined,
      ({ message, hint }: CliError) => `${message}: ${hint}`,
    );
    const problem = unusable ?? endOf(task.disk, await this.#run(supervisor, task, tried));
    if (!supervisor.isHalted) this.#note(task.disk, problem);
    tried();
    return unusable === undefined && this.#timers.nowMs() - startMs < RESTART_PAUSE.maxMs ? 'failed' : 'done';
  }

  #note(disk: string, problem: string): void {
    if (problem !== this.#problems.get(disk)) this.#logger.error({ disk }, problem);
    this.#problems.set(disk, problem);
  }

  /** Resolves with the reason when the process has ended. */
  async #run(supervisor: Supervisor, task: DiskTask, onReady: () => void): Promise<string> {
    const child = supervisor.start({
      program: process.execPath,
      args: [...process.execArgv, ...process.argv.slice(1)],
      env: { ...process.env, [DISK_VARIABLE]: JSON.stringify(task) },
      detached: false,
    });
    child.onMessage(({ ready, error, diskProblem }) => {
      if (diskProblem === '') this.#problems.delete(task.disk);
      else if (diskProblem !== undefined) this.#problems.set(task.disk, diskProblem);
      // The process cannot end while one of its threads waits for a hung disk.
      if (error !== undefined) this.#note(task.disk, endOf(task.disk, error));
      if (ready === undefined) return;
      this.#problems.delete(task.disk);
      this.#served.resolve();
      onReady();
    });
    const how = await child.ended;
    return child.failure?.error ?? how;
  }
}

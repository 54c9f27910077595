import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { deferred, raceAbort } from '../../base/async.ts';
import { Backoff } from '../../base/backoff.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { Health, MetricFamily } from '../../ports/metrics.ts';
import { gauge } from '../../ports/metrics.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ChildMessage } from '../local-cluster/ringfs-child.ts';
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
  readonly #children = new Map<string, { readonly child: ChildProcess; readonly ended: Promise<void> }>();

  constructor(
    disks: readonly string[],
    { logger, timers }: { readonly logger: Logger; readonly timers: Timers },
  ) {
    this.#disks = disks;
    this.#timers = timers;
    this.#logger = logger;
  }

  /**
   * Resolves when each node serves or has failed once, after START_MS, or at stop(). Unless
   * `mayBeNone`, it waits until one node serves, and throws CliError if all have failed.
   */
  async start(clusterId: string | undefined, mayBeNone: boolean): Promise<void> {
    const { signal } = this.#abort;
    for (const disk of this.#disks) this.#problems.set(disk, `the node of ${disk} has not started yet`);
    const tries = this.#disks.map(
      (disk, at) => new Promise<void>((tried) => void this.#keep({ disk, at, clusterId }, tried)),
    );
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
    await Promise.all(
      [...this.#children.values()].map(async ({ child, ended }) => {
        child.kill('SIGTERM');
        // A process that waits for a dead disk may never end.
        await Promise.race([ended, sleep(STOP_MS, undefined, { ref: false })]);
        child.kill('SIGKILL');
      }),
    );
  }

  /** Never rejects. */
  async #keep(task: DiskTask, tried: () => void): Promise<void> {
    const { signal } = this.#abort;
    const backoff = new Backoff(RESTART_PAUSE);
    while (!signal.aborted) {
      const startMs = performance.now();
      const unusable = await tryDisk(task.disk).then(
        () => undefined,
        ({ message, hint }: CliError) => `${message}: ${hint}`,
      );
      if (signal.aborted) break;
      const problem = unusable ?? endOf(task.disk, await this.#run(task, tried));
      if (signal.aborted) break;
      this.#note(task.disk, problem);
      tried();
      const isRepeated = unusable === undefined && performance.now() - startMs < RESTART_PAUSE.maxMs;
      if (!isRepeated) backoff.reset();
      await sleep(isRepeated ? backoff.nextMs() : RESTART_PAUSE.minMs, undefined, { signal }).catch(
        () => undefined,
      );
    }
    tried();
  }

  #note(disk: string, problem: string): void {
    if (problem !== this.#problems.get(disk)) this.#logger.error({ disk }, problem);
    this.#problems.set(disk, problem);
  }

  /** Resolves with the reason when the process has ended. */
  async #run(task: DiskTask, onReady: () => void): Promise<string> {
    const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, [DISK_VARIABLE]: JSON.stringify(task) },
    });
    const ended = deferred();
    let reason: string | undefined;
    this.#children.set(task.disk, { child, ended: ended.promise });
    child.on('message', ({ ready, error, diskProblem }: ChildMessage) => {
      if (diskProblem === '') this.#problems.delete(task.disk);
      else if (diskProblem !== undefined) this.#problems.set(task.disk, diskProblem);
      reason = error;
      // The process cannot end while one of its threads waits for a hung disk.
      if (error !== undefined) this.#note(task.disk, endOf(task.disk, error));
      if (ready === undefined) return;
      this.#problems.delete(task.disk);
      this.#served.resolve();
      onReady();
    });
    child.on('error', ({ message }) => {
      reason = message;
      if (child.pid === undefined) ended.resolve();
    });
    child.once('close', () => ended.resolve());
    await ended.promise;
    this.#children.delete(task.disk);
    return reason ?? child.signalCode ?? `status ${child.exitCode}`;
  }
}

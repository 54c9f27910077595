import { isRingfsProcess, signalAll } from '../../admin/discovery/processes.ts';
import { type RunFile, readRun } from '../../admin/discovery/run-state.ts';
import { askServers, leaderAmong } from '../../admin/server-statuses.ts';
import { FsError } from '../../base/errno.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { LocalCluster } from '../../protocols/mcp/scenario-tools.ts';
import { CliError } from '../../text/cli-error.ts';

/** Breaks the servers that `ringfs up` has started in a data directory, and no others. */
export class StartedCluster implements LocalCluster {
  readonly #data: string;
  readonly #timers: Timers;
  readonly #paused = new Map<number, TimerHandle>();

  /** Throws CliError if no cluster runs there. */
  constructor(data: string, timers: Timers) {
    this.#data = data;
    this.#timers = timers;
    if (readRun(data) === undefined) {
      throw new CliError(`ringfs up runs no cluster in ${data}`, 'name its data directory with --data');
    }
  }

  async leader(): Promise<{ readonly id: string; readonly term: number } | null> {
    const { statuses } = await askServers(this.#run().servers.map(({ address }) => address));
    const leader = leaderAmong(statuses);
    return leader === undefined ? null : { id: leader.id, term: leader.raft?.term ?? 0 };
  }

  async kill(id: string): Promise<void> {
    signalAll([this.#pidOf(id)], 'SIGKILL');
  }

  async pause(id: string, seconds: number): Promise<void> {
    const pid = this.#pidOf(id);
    this.#paused.get(pid)?.cancel();
    signalAll([pid], 'SIGSTOP');
    this.#paused.set(
      pid,
      this.#timers.after(seconds * 1000, () => this.#wake(pid)),
    );
  }

  /** Wakes all paused servers. */
  close(): void {
    for (const [pid, timer] of this.#paused) {
      timer.cancel();
      this.#wake(pid);
    }
  }

  #wake(pid: number): void {
    this.#paused.delete(pid);
    if (isRingfsProcess(pid)) signalAll([pid], 'SIGCONT');
  }

  /** Read each time, because a restarted server has another process. */
  #run(): RunFile {
    const run = readRun(this.#data);
    if (run === undefined) throw new FsError('ENOENT', 'the cluster was stopped; start it with: ringfs up');
    return run;
  }

  #pidOf(id: string): number {
    const { servers, startTicks } = this.#run();
    const server = servers.find((known) => known.id === id);
    if (server === undefined) {
      const names = servers.map((known) => known.id).join(', ');
      throw new FsError('ENOENT', `there is no server ${id}; there are ${names}`);
    }
    if (!isRingfsProcess(server.pid, startTicks[server.pid])) {
      throw new FsError('EAGAIN', `${id} is not running; ringfs up starts it again after some seconds`);
    }
    return server.pid;
  }
}

import { once } from 'node:events';
import { createServer } from 'node:net';
import { getPriority, setPriority } from 'node:os';
import type { GatewayStatus } from '../../gen/ringfs/v1/gateway.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { Child } from '../children/child.ts';
import { type Attempt, Supervisor } from '../children/supervisor.ts';
import { GATEWAY_CHILD_STOP_MS } from '../limits.ts';
import { listenReason } from '../listen-on.ts';
import { GATEWAY_VARIABLE, type GatewayTask } from './gateway-task.ts';

/** A gateway that ends soon after its start waits twice as long each time. */
const RESTART_PAUSE = { minMs: 1_000, maxMs: 30_000 };
/** A gateway that has sent no report for this long hangs. A start on a busy machine takes less. */
const SILENT_MS_MAX = 120_000;
/** A gateway may be without its cluster for this long, as during an election. */
const WAITING_MS_MAX = 60_000;
/** Added to the nice value, for half the server's share of a busy core. More would starve it. */
const NICENESS = 3;

export type ChildStatus = Pick<GatewayStatus, 'state' | 'version' | 'problem' | 'advice'>;

/** Keeps one gateway process running on one address. */
export class GatewayChild {
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #supervisor: Supervisor;
  #task: GatewayTask;
  #status: ChildStatus;

  constructor({ timers, logger }: { readonly timers: Timers; readonly logger: Logger }, task: GatewayTask) {
    this.#timers = timers;
    this.#logger = logger;
    this.#task = task;
    this.#status = { state: 'starting', version: task.version };
    this.#supervisor = new Supervisor(timers, RESTART_PAUSE);
    void this.#supervisor.repeat(() => this.#attempt());
  }

  get status(): ChildStatus {
    return this.#status;
  }

  /** `task` must have the same address. */
  update(task: GatewayTask): void {
    const { certificate, version } = this.#task;
    this.#task = task;
    if (task.certificate !== certificate || task.version !== version) this.#send();
  }

  async stop(): Promise<void> {
    await this.#supervisor.stop('SIGTERM', GATEWAY_CHILD_STOP_MS);
  }

  #send(): void {
    // After an error, the process ends, and its successor gets the task.
    this.#supervisor.child?.process.send(this.#task, () => {});
  }

  /** Never throws, because the server must go on. */
  async #attempt(): Promise<Attempt> {
    const { listen, version } = this.#task;
    const refusal = await listenProblem(listen);
    if (refusal !== undefined) {
      const advice = 'free the port, or choose another: ringfs gateway enable --port PORT';
      this.#fail(`cannot listen on ${listen}: ${refusal}`, advice);
      return 'done';
    }
    // The problem stays through restarts, unless an operator has changed the settings since.
    if (this.#status.version !== version) this.#status = { state: 'starting', version };
    const startMs = this.#timers.nowMs();
    const reason = await this.#run().catch(({ message }: Error) => message);
    if (!this.#supervisor.isHalted) this.#fail(`its process has ended: ${reason}`);
    return this.#timers.nowMs() - startMs < RESTART_PAUSE.maxMs ? 'failed' : 'done';
  }

  /** Resolves with the reason when the process has ended. */
  async #run(): Promise<string> {
    const child = this.#supervisor.start({
      program: process.execPath,
      args: [...process.execArgv, ...process.argv.slice(1)],
      env: { ...process.env, [GATEWAY_VARIABLE]: '1' },
      detached: false,
    });
    const { pid } = child.process;
    // On Linux, only threads that start later inherit the value. So it is set before Node.js runs.
    if (pid !== undefined) ifReadable(() => setPriority(pid, Math.min(19, getPriority() + NICENESS)));
    this.#send();
    return await this.#follow(child);
  }

  async #follow(child: Child): Promise<string> {
    const timers = this.#timers;
    let hangs = false;
    const watch = () =>
      timers.after(SILENT_MS_MAX, () => {
        hangs = true;
        child.kill();
      });
    let watchdog = watch();
    let workedMs = timers.nowMs();
    child.onMessage(({ ready, waiting }) => {
      watchdog.cancel();
      watchdog = watch();
      if (ready !== undefined) {
        workedMs = timers.nowMs();
        this.#status = { state: 'serving', version: ready['version'] as number };
      } else if (waiting !== undefined && timers.nowMs() - workedMs > WAITING_MS_MAX) this.#fail(waiting);
    });
    const how = await child.ended;
    watchdog.cancel();
    return child.failure?.error ?? (hangs ? 'it did not answer' : how);
  }

  #fail(problem: string, advice?: string): void {
    if (problem !== this.#status.problem) {
      this.#logger.warn({ problem }, 'this server does not serve the gateway');
    }
    this.#status = { state: 'failed', version: this.#task.version, problem, advice };
  }
}

/** Costs far less than a process that fails. */
async function listenProblem(address: string): Promise<string | undefined> {
  const probe = createServer((socket) => socket.destroy());
  try {
    await once(probe.listen(splitAddress(address)), 'listening');
    await once(probe.close(), 'close');
    return undefined;
  } catch (error) {
    return listenReason(error);
  }
}

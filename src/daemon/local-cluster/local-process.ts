import { settlesWithin } from '../../base/async.ts';
import { hasDied, processState } from '../../io/os/process-state.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError } from '../../text/cli-error.ts';
import type { Child } from '../children/child.ts';
import { type Attempt, Supervisor } from '../children/supervisor.ts';
import { ringfsCommand, untilReady } from './ringfs-child.ts';

/** Interval of checks for a child that was killed and cannot end. */
const STUCK_CHECK_MS = 2_000;
/**
 * Delay before a dead child is restarted: short for its users, long enough to keep a failing one
 * from spinning.
 */
const RESTART_DELAY_MS = 3_000;

export interface ChildSpec {
  readonly name: string;
  /** Arguments of ringfs. */
  readonly args: readonly string[];
  readonly logFile: string;
  /** Time limit for the ready message of the child. */
  readonly readyTimeoutMs: number;
  readonly beforeRestart?: () => Promise<void>;
  /** Unblocks a child that was killed and cannot end, see mount/serving-process.ts. */
  readonly release?: () => Promise<void>;
}

interface Components {
  readonly logger: Logger;
  readonly timers: Timers;
  /** Program of the child. Default: ringfs. */
  readonly entry?: string;
  /** Reads /proc. Tests replace it. */
  readonly stateOf?: typeof processState;
}

/** A process of `ringfs up`. Once it was ready, it is restarted when it dies. */
export class LocalProcess {
  readonly #spec: ChildSpec;
  readonly #components: Components;
  readonly #onChange: () => void;
  readonly #supervisor: Supervisor;

  constructor(components: Components, spec: ChildSpec, onChange: () => void) {
    this.#components = components;
    this.#spec = spec;
    this.#onChange = onChange;
    this.#supervisor = new Supervisor(components.timers, {
      minMs: RESTART_DELAY_MS,
      maxMs: RESTART_DELAY_MS,
    });
  }

  /** 0 while the child is not running. */
  get pid(): number {
    return this.#supervisor.child?.process.pid ?? 0;
  }

  /** Resolves with the ready message of the child. Rejects with CliError if it fails before. */
  async start(): Promise<Record<string, unknown>> {
    const first = this.#launch();
    const ready = await this.#untilReady(first);
    void this.#supervisor.repeat((isFirst) => this.#run(isFirst ? first : undefined));
    return ready;
  }

  async stop(signal: NodeJS.Signals, timeoutMs: number): Promise<void> {
    const { child } = this.#supervisor;
    if (await this.#supervisor.stop(signal, timeoutMs)) return;
    this.#log('warn', { timeoutMs }, 'a process did not stop in time; killing it');
    await child?.ended;
  }

  /** Follows the running child, or a new one, to its end. Never rejects. */
  async #run(running: Child | undefined): Promise<Attempt> {
    try {
      const child = running ?? (await this.#restart());
      await child.ended;
      if (this.#supervisor.isHalted) return 'done';
      const { exitCode: code, signalCode: signal } = child.process;
      this.#log('warn', { code, signal, restartInMs: RESTART_DELAY_MS }, 'a process ended; restarting it');
      this.#onChange();
      return 'done';
    } catch (err) {
      if (this.#supervisor.isHalted) return 'failed';
      this.#log('error', { err }, 'a process could not be restarted; trying again');
      this.#supervisor.child?.process.kill('SIGKILL');
      return 'failed';
    }
  }

  async #restart(): Promise<Child> {
    await this.#spec.beforeRestart?.();
    const child = this.#launch();
    this.#onChange();
    await this.#untilReady(child);
    this.#log('info', { pid: this.pid }, 'restarted a process');
    this.#onChange();
    return child;
  }

  #launch(): Child {
    const { args, logFile, release } = this.#spec;
    const child = this.#supervisor.start(ringfsCommand(args, logFile, this.#components.entry));
    if (release !== undefined) this.#watch(child, release);
    return child;
  }

  async #untilReady(child: Child): Promise<Record<string, unknown>> {
    const { name, logFile, readyTimeoutMs } = this.#spec;
    const ready = untilReady(child, this.#spec);
    if (await settlesWithin(ready, readyTimeoutMs, this.#components.timers)) return await ready;
    throw new CliError(`${name}: not ready within ${readyTimeoutMs / 1000} s`, `its log is ${logFile}`);
  }

  /**
   * Looks for a child that was killed and cannot end: /proc shows it as a zombie. A child that has
   * ended normally is a zombie too, until this process reaps it. So `release` needs two sightings.
   */
  #watch(child: Child, release: () => Promise<void>, seen = false): void {
    this.#components.timers.after(STUCK_CHECK_MS, () => {
      if (this.#supervisor.child !== child) return;
      const state = (this.#components.stateOf ?? processState)(this.pid);
      const died = state !== undefined && hasDied(state);
      if (died && seen) {
        this.#log('warn', {}, 'a process was killed and cannot end; aborting its mount');
        release().catch((err: unknown) =>
          this.#log('error', { err }, 'the mount of a killed process could not be aborted'),
        );
      }
      this.#watch(child, release, died);
    });
  }

  #log(level: 'info' | 'warn' | 'error', fields: object, message: string): void {
    this.#components.logger[level]({ child: this.#spec.name, ...fields }, message);
  }
}

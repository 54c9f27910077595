import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readlinkSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { processesOf } from '../compare/process-cpu.ts';

/** For one step of a start. All systems start at the same time, perhaps on two cores. */
const STEP_LIMIT_MS = 120_000;
const POLL_MS = 500;

/** A set of namespaces in which programs run. Their output goes to one log file. */
export class Side {
  /** A sleeping process that keeps the namespaces alive. */
  readonly pid: number;
  /** The UTS namespace, which only the processes of this side have. */
  readonly namespace: string;
  readonly #log: string;
  readonly #kinds: readonly string[];

  private constructor(pid: number, kinds: readonly string[], log: string) {
    this.pid = pid;
    this.namespace = readlinkSync(`/proc/${pid}/ns/uts`);
    this.#kinds = kinds;
    this.#log = log;
  }

  /** The side gets new namespaces of the kinds in `own`, and shares the network of `within`. */
  static async open(own: readonly ('--net' | '--mount')[], log: string, within?: Side): Promise<Side> {
    const network = ['nsenter', `--target=${within?.pid ?? process.pid}`, '--net'];
    const words = [...network, 'unshare', '--uts', ...own, 'sh', '-c', 'echo; exec sleep infinity'];
    const holder = spawn(words[0]!, words.slice(1), { stdio: ['ignore', 'pipe', 'inherit'] });
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    return new Side(holder.pid!, ['--uts', '--net', ...own], log);
  }

  /** Leaves the program running. */
  start(...command: string[]): ChildProcess {
    const log = openSync(this.#log, 'a');
    const child = spawn('nsenter', [`--target=${this.pid}`, ...this.#kinds, ...command], {
      cwd: '/',
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    return child;
  }

  async run(...command: string[]): Promise<void> {
    if (!(await this.#succeeds(command))) throw new Error(`failed: ${command.join(' ')}`);
  }

  /** Repeats the program until it succeeds. */
  async until(...command: string[]): Promise<void> {
    const endMs = performance.now() + STEP_LIMIT_MS;
    while (!(await this.#succeeds(command))) {
      if (performance.now() > endMs) throw new Error(`waited in vain for: ${command.join(' ')}`);
      await delay(POLL_MS);
    }
  }

  untilListening(host: string, port: number): Promise<void> {
    return this.until('bash', '-c', `exec 2>/dev/null; : </dev/tcp/${host}/${port}`);
  }

  kill(): void {
    for (const pid of processesOf(this.namespace)) {
      try {
        process.kill(Number(pid), 'SIGKILL');
      } catch {
        // The process has ended meanwhile.
      }
    }
  }

  async #succeeds(command: readonly string[]): Promise<boolean> {
    const signal = AbortSignal.timeout(STEP_LIMIT_MS);
    const [status] = await once(this.start(...command), 'exit', { signal }).catch(() => []);
    return status === 0;
  }
}

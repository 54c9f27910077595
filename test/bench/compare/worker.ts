import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Sides } from './process-cpu.ts';
import type { Sample } from './results.ts';

export interface Job {
  /** The case. A job without one makes the directory, and passes a file from `a` to `b`. */
  readonly name?: string;
  /** Only without a case: then also does work that is not timed. */
  readonly warmsUp?: boolean;
  readonly a: string;
  readonly b: string;
  readonly sides?: Sides;
}

/** Runs the cases in another process, because a call on a broken mount may never return. */
export class Worker<J extends object> {
  readonly #program: string;
  readonly #args: string[];
  #child: ChildProcess | undefined;

  /** The program answers each job with a sample. */
  constructor(program: string, ...args: string[]) {
    this.#program = program;
    this.#args = args;
  }

  async run(job: J, limitS: number): Promise<Sample> {
    this.#child ??= fork(this.#program, this.#args, {
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, UV_THREADPOOL_SIZE: '16' },
    });
    const ended = new AbortController();
    const timer = setTimeout(() => ended.abort(`no end after ${Math.round(limitS)} s`), 1000 * limitS);
    const onExit = (): void => ended.abort('the process of the case has died');
    const child = this.#child.once('exit', onExit);
    try {
      child.send(job);
      const [sample] = await once(child, 'message', { signal: ended.signal });
      return sample as Sample;
    } catch (error) {
      this.stop();
      return { error: String(ended.signal.reason ?? error) };
    } finally {
      clearTimeout(timer);
      child.off('exit', onExit);
    }
  }

  /** Does not wait: even a killed process stays in a FUSE call until the mount answers or ends. */
  stop(): void {
    const child = this.#child;
    this.#child = undefined;
    if (child === undefined) return;
    child.unref();
    child.channel?.unref();
    try {
      process.kill(-child.pid!, 'SIGKILL');
    } catch {
      // The process group has ended already.
    }
  }
}

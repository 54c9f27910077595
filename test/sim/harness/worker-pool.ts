import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { TimerHandle, Timers } from '../../../src/ports/clock.ts';
import type { SimReport, SimTask } from './worker.ts';

/** A worker that neither answers nor reports progress for so long hangs. */
const SILENCE_SECONDS_MAX = 600;

const WORKER = fileURLToPath(new URL('./worker.js', import.meta.url));

/** The flag of `npm run sim:tight`, if this process has it. */
export const TIGHT_FLAGS = process.execArgv.filter((flag) => /^--import=.*\/tight\.js$/.test(flag));
/**
 * Runs leave much garbage, and V8 needs many runs to optimize their code. So it collects seldom,
 * and keeps the code of a process that stood still. With --single-threaded-gc it would drop it.
 */
const WORKER_FLAGS = [
  '--enable-source-maps',
  '--heap-growing-percent=300',
  '--min-semi-space-size=32',
  '--no-parallel-scavenge',
  '--no-memory-reducer',
  '--no-flush-bytecode',
];

/** Counts the seconds one by one. A time in which the process was stopped counts as one. */
export function afterSecondsAwake(timers: Timers, seconds: number, callback: () => void): TimerHandle {
  const count = (left: number): TimerHandle =>
    timers.after(1_000, () => {
      if (left > 1) timer = count(left - 1);
      else callback();
    });
  let timer = count(seconds);
  return { cancel: () => timer.cancel() };
}

/**
 * Processes that do one run at a time. If a process dies or hangs, its run counts as failed and the
 * process is replaced.
 */
export class WorkerPool {
  readonly #timers: Timers;
  readonly #idle: ChildProcess[] = [];
  readonly #all = new Set<ChildProcess>();

  constructor(components: { readonly timers: Timers }) {
    this.#timers = components.timers;
  }

  async run(task: SimTask): Promise<SimReport> {
    const child = this.#idle.pop() ?? this.#fork();
    const report = await new Promise<SimReport>((resolve) => {
      const lost = (check: string, message: string): void => {
        finish();
        this.#all.delete(child);
        child.kill('SIGKILL');
        resolve({ seed: task.seed, digest: '', check, message, counts: {} });
      };
      const onExit = (code: number | null): void => lost('crash', `the process ended with ${code}`);
      const onMessage = (message: unknown): void => {
        if (message === 'progress') {
          timer.cancel();
          timer = watch();
          return;
        }
        finish();
        this.#idle.push(child);
        resolve(message as SimReport);
      };
      const watch = (): TimerHandle =>
        afterSecondsAwake(this.#timers, SILENCE_SECONDS_MAX, () => lost('hang', 'the run does not end'));
      let timer = watch();
      const finish = (): void => {
        timer.cancel();
        child.off('exit', onExit);
        child.off('message', onMessage);
      };
      child.on('exit', onExit);
      child.on('message', onMessage);
      child.send(task);
    });
    return report;
  }

  close(): void {
    for (const child of this.#all) child.disconnect();
  }

  #fork(): ChildProcess {
    const child = fork(WORKER, [], { execArgv: [...WORKER_FLAGS, ...TIGHT_FLAGS] });
    this.#all.add(child);
    return child;
  }
}

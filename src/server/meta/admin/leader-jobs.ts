import { settlesWithin } from '../../../base/async.ts';
import type { JobStatus } from '../../../gen/ringfs/v1/block.ts';
import type { Timers } from '../../../ports/clock.ts';
import { JobProgress } from '../../../ports/long-job.ts';

/** An outcome waits this long for the next call. A later call may meet another state. */
const OUTCOME_KEPT_MS = 5_000;
/** The leader's jobs read rows, so their progress is in billionths and not in bytes. */
const WHOLE = 1e9;

export interface JobCall {
  /** At most one run has this key. All runs of a key have the same type of result. */
  readonly key: string;
  /** The call joins a run with equal options, and replaces another one. */
  readonly options?: string;
  /** The call replaces an equal run too. */
  readonly isNew?: boolean;
  /** For `ringfs status`. Absent: the run is not shown. */
  readonly shown: Pick<JobStatus, 'name' | 'node'> | undefined;
  /** Absent: the call waits for the end. */
  readonly waitMs: number | undefined;
}

/** `replaced` aborts when another run takes the key. `onProgress` takes a part from 0 to 1. */
type Work<T> = (replaced: AbortSignal, onProgress: (part: number) => void) => Promise<T>;

interface Run {
  readonly call: JobCall;
  readonly stop: AbortController;
  readonly state: { progress: JobProgress; isOver: boolean };
  readonly result: Promise<unknown>;
}

/**
 * The work that operators have asked of the leader, and that outlives its call. The command calls
 * again until it has the outcome. Nothing is stored, so the command repeats it at a new leader.
 */
export class LeaderJobs {
  readonly #timers: Timers;
  readonly #runs = new Map<string, Run>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Returns the result of `work`, or its progress after `waitMs`. Throws the error of `work`. */
  async ask<T>(call: JobCall, work: Work<T>): Promise<{ readonly done: T } | { readonly job: JobStatus }> {
    let run = this.#runs.get(call.key);
    if (run === undefined || run.call.options !== call.options || call.isNew === true) {
      run?.stop.abort();
      run = this.#start(call, work);
    }
    if (call.waitMs !== undefined && !(await settlesWithin(run.result, call.waitMs, this.#timers))) {
      return { job: statusOf(run) };
    }
    return { done: (await run.result.finally(() => this.#forget(run))) as T };
  }

  /** The runs that are under way. */
  statuses(): JobStatus[] {
    return [...this.#runs.values()].filter(({ call, state }) => call.shown && !state.isOver).map(statusOf);
  }

  #start(call: JobCall, work: Work<unknown>): Run {
    const stop = new AbortController();
    const state = { progress: new JobProgress(this.#timers, WHOLE), isOver: false };
    const result = work(stop.signal, (part) => {
      const done = Math.floor(part * WHOLE);
      // The estimate counts from the first step of a pass, which an earlier run may have begun.
      if (state.progress.doneBytes > 0 && done >= state.progress.doneBytes) state.progress.doneBytes = done;
      else state.progress = new JobProgress(this.#timers, WHOLE, done);
    });
    const run = { call, stop, state, result };
    this.#runs.set(call.key, run);
    const end = (): void => {
      state.isOver = true;
      this.#timers.after(OUTCOME_KEPT_MS, () => this.#forget(run));
    };
    result.then(end, end);
    return run;
  }

  #forget(run: Run): void {
    if (this.#runs.get(run.call.key) === run) this.#runs.delete(run.call.key);
  }
}

function statusOf({ call, state }: Run): JobStatus {
  return { ...state.progress.status('', false), ...call.shown };
}

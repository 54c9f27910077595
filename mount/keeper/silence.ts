/** The time limits of a worker that does not serve yet. Each sign of progress renews them. */
import { settlesWithin } from '../../src/base/async.ts';
import { processState } from '../../src/io/os/process-state.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import type { WorkerProcess } from './worker-process.ts';

/** The old worker serves meanwhile. */
const CHECK_SILENCE_S = 30;
/** Programs wait meanwhile. The old program must return before the session expires, after 30 s. */
const TAKEOVER_SILENCE_S = 20;
/** A program that dies of its first requests has not replaced the old one. */
const PROBATION_MS = 300;

const timers = new SystemTimers();

/** Undefined if the worker has finished `step`. Otherwise it is dead. */
async function problemOfStep(
  worker: WorkerProcess,
  step: Promise<unknown>,
  limitS: number,
  progress = (): number | undefined => worker.progress,
): Promise<string | undefined> {
  // Polls are counted, so that the time in which both processes were stopped is no silence.
  for (let silentS = 0, last = progress(); !(await settlesWithin(step, 1_000, timers)); ) {
    const now = progress();
    [silentS, last] = [now === last ? silentS + 1 : 0, now];
    if (silentS === limitS) worker.kill(`it has made no progress for ${limitS} s`);
  }
  return worker.exit === undefined ? undefined : `the new program ${worker.fate}`;
}

export const problemOfCheck = (candidate: WorkerProcess): Promise<string | undefined> =>
  problemOfStep(candidate, candidate.checked, CHECK_SILENCE_S);

export function problemOfTakeover(candidate: WorkerProcess): Promise<string | undefined> {
  const proven = candidate.serving.then(() => settlesWithin(candidate.ended, PROBATION_MS, timers));
  return problemOfStep(candidate, proven, TAKEOVER_SILENCE_S);
}

/** Node.js hangs if it cannot start its threads. A sound successor waits for no server. */
export function killIfIdle(successor: WorkerProcess): void {
  const cpuTicks = (): number | undefined => processState(successor.id.pid)?.cpuTicks;
  void problemOfStep(successor, successor.serving, TAKEOVER_SILENCE_S, cpuTicks);
}

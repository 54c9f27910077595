/** A candidate is the worker of a new program, until it has shown that it can serve. */
import { settlesWithin } from '../../src/base/async.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import type { WorkerProcess } from './worker-process.ts';

/** The old worker serves meanwhile, and stores its data. */
const CHECK_MS_MAX = 300_000;
/** Programs wait meanwhile. The old program must return before the session expires, after 30 s. */
const TAKEOVER_MS_MAX = 20_000;
/** A program that dies of its first requests has not replaced the old one. */
const PROBATION_MS = 300;

const timers = new SystemTimers();

async function problemOfStep(
  candidate: WorkerProcess,
  step: Promise<unknown>,
  limitMs: number,
): Promise<string | undefined> {
  if (await settlesWithin(step, limitMs, timers)) {
    if (candidate.exit === undefined) return undefined;
    return candidate.failure?.error ?? `the new program ${candidate.fate}`;
  }
  candidate.signal('SIGKILL');
  await candidate.ended;
  return `the new program was not ready within ${limitMs / 1000} s`;
}

/** Undefined if the candidate has passed its checks. Otherwise it is dead. */
export function problemOfCheck(candidate: WorkerProcess): Promise<string | undefined> {
  return problemOfStep(candidate, candidate.checked, CHECK_MS_MAX);
}

/** Undefined if the candidate has taken over. Otherwise it is dead. */
export function problemOfTakeover(candidate: WorkerProcess): Promise<string | undefined> {
  const proven = candidate.serving.then(() => settlesWithin(candidate.ended, PROBATION_MS, timers));
  return problemOfStep(candidate, proven, TAKEOVER_MS_MAX);
}

import { CliError } from './cli-error.ts';

export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** A signal has ended a command that can be resumed. */
export class Stopped extends CliError {
  constructor() {
    super('stopped', 'the same command goes on from here');
  }
}

/** Runs `work`. A signal of the process meanwhile aborts it with `reason`. */
export async function untilSignal<T>(reason: Error, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController();
  const onSignal = (): void => stop.abort(reason);
  for (const name of SIGNALS) process.once(name, onSignal);
  try {
    return await work(stop.signal);
  } finally {
    for (const name of SIGNALS) process.off(name, onSignal);
  }
}

/** Resolves with the name of the first SIGINT, SIGTERM or SIGHUP. */
export function stopSignal(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of SIGNALS) process.on(name, () => resolve(name));
  });
}

/** A signal that is aborted once `stopped` resolves. */
export function abortedAfter(stopped: Promise<unknown>): AbortSignal {
  const stop = new AbortController();
  void stopped.then(() => stop.abort());
  return stop.signal;
}

import { SystemTimers } from '../io/os/system-timers.ts';
import { Chore } from '../ports/chore.ts';
import type { Logger } from '../ports/logger.ts';
import { asVolumeError } from './volume-error.ts';

/** Begins a Chore at once. It ends when the result is disposed, and logs each new failure. */
export function volumeChore(
  logger: Logger,
  what: string,
  intervalMs: number,
  task: () => Promise<unknown>,
): Disposable {
  let logged: string | undefined;
  const run = (): Promise<undefined> => task().then(() => (logged = undefined));
  const failure = (error: unknown): void => {
    const reason = asVolumeError(error).message;
    if (reason !== logged) logger.warn({ reason }, `${what} failed`);
    logged = reason;
  };
  const chore = new Chore({ timers: new SystemTimers(), logger }, { intervalMs, run, failure });
  chore.soon();
  return { [Symbol.dispose]: () => void chore.stop() };
}

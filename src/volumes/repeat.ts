import { SystemTimers } from '../io/os/system-timers.ts';
import type { Logger } from '../ports/logger.ts';
import { asVolumeError } from './volume-error.ts';

interface Schedule {
  readonly logger: Logger;
  readonly what: string;
  readonly intervalMs: number;
}

/** Runs `task` now, and after each pause, until the result is disposed. Logs each new failure. */
export function repeat({ logger, what, intervalMs }: Schedule, task: () => Promise<void>): Disposable {
  const timers = new SystemTimers();
  let isStopped = false;
  let logged: string | undefined;
  const run = async (): Promise<void> => {
    if (isStopped) return;
    const reason = await task().then(
      () => undefined,
      (error: unknown) => asVolumeError(error).message,
    );
    if (reason !== undefined && reason !== logged && !isStopped) logger.warn({ reason }, `${what} failed`);
    logged = reason;
    timers.after(intervalMs, () => void run());
  };
  void run();
  return {
    [Symbol.dispose]: () => {
      isStopped = true;
    },
  };
}

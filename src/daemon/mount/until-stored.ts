import type { ControlRequest, StoreReport } from '../../../mount/control-socket.ts';
import { deferred } from '../../base/async.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';

/**
 * After this time the user is told of the wait, and may end it. An earlier SIGINT is not meant so:
 * npm repeats the one of the terminal.
 */
export const NOTICE_AFTER_MS = 2_000;
export const STORE_RETRY_MS = 10_000;

export interface UntilStoredComponents {
  readonly ask: (request: ControlRequest) => Promise<StoreReport>;
  readonly timers: Pick<Timers, 'after'>;
  readonly logger: Logger;
  /** Ends the pause between two attempts. */
  readonly wake?: Promise<unknown>;
  /** Called after a failed attempt. True ends the wait, with the data still pending. */
  readonly leave?: (() => boolean) | undefined;
  /** Default: this process. */
  readonly signals?: Pick<NodeJS.EventEmitter, 'once' | 'off'>;
}

/** Asks a mount to store its data until nothing is pending, or until SIGINT gives the data up. */
export async function untilStored(components: UntilStoredComponents): Promise<StoreReport> {
  const { ask, timers, logger, wake, leave, signals = process } = components;
  const interrupted = deferred<undefined>();
  const interrupt = (): void => interrupted.resolve(undefined);
  const notice = timers.after(NOTICE_AFTER_MS, () => {
    signals.once('SIGINT', interrupt);
    logger.warn({}, 'waiting until written data is stored; Ctrl-C or SIGINT gives it up and ends the mount');
  });
  try {
    for (;;) {
      const report = await Promise.race([interrupted.promise, ask('store')]);
      if (report === undefined) return await ask('give-up');
      if (report.state !== 'pending' || leave?.() === true) return report;
      logger.error(
        { reason: report.reason },
        'written data cannot be stored now; keeping it and trying again',
      );
      const pause = deferred();
      const timer = timers.after(STORE_RETRY_MS, () => pause.resolve());
      await Promise.race([pause.promise, interrupted.promise, wake ?? pause.promise]);
      timer.cancel();
    }
  } finally {
    notice.cancel();
    signals.off('SIGINT', interrupt);
  }
}

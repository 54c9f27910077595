import type { ControlRequest, StoreReport } from '../../../mount/control-socket.ts';
import type { FrontEnd } from '../../../mount/front-end.ts';
import { MountError } from '../../../mount/mount-point.ts';
import { settlesWithin } from '../../base/async.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { DataKeeper } from './data-keeper.ts';

/** Time that programs have to close their files in a detached mount. */
export const DETACHED_WAIT_MS_MAX = 30_000;

/** A command waits this long for the end of the session. The data is stored by then. */
export const SESSION_END_MS_MAX = 5_000;

export interface StopMountComponents {
  readonly frontEnd: Pick<FrontEnd, 'stop' | 'unmounted' | 'mountPoints'>;
  /** See untilStored. Never rejects. */
  readonly store: (leave?: () => boolean) => Promise<StoreReport>;
  /** Tells when the user has given the data up. */
  readonly keeper: Pick<DataKeeper, 'givenUp' | 'isGivenUp' | 'conclude' | 'leave'>;
  /** Flushes and closes the clients behind the front end. */
  readonly close: () => Promise<void>;
  /** Called if this process stays for other mount points of the file system. */
  readonly servesOthers?: () => void;
  /** Called before the unmount, to put a placeholder in the place of the mount. Never rejects. */
  readonly hold?: () => Promise<void>;
  readonly timers: Pick<Timers, 'after'>;
  readonly logger: Logger;
}

/**
 * Stores the data, unmounts and closes. Resolves with the fate of the data. The directory stays
 * mounted while data can neither be stored nor be kept on the local disk, unless the user gives
 * it up.
 */
export async function stopMount(components: StopMountComponents): Promise<StoreReport> {
  const { frontEnd, store, keeper, close } = components;
  let report = await store(() => keeper.leave());
  await components.hold?.();
  if (!keeper.isGivenUp) {
    await Promise.race([unmount(components), keeper.givenUp]);
    // Programs may have written meanwhile.
    report = await store();
  }
  keeper.conclude(report);
  // Closing would wait for the servers again.
  if (keeper.isGivenUp) await frontEnd.stop({ force: true, lazy: true }).catch(ignoreMountError);
  if (report.state === 'stored' || (!keeper.isGivenUp && report.file === undefined)) await close();
  return report;
}

export interface AnswerComponents {
  readonly frontEnd: Pick<FrontEnd, 'hasEnded'>;
  readonly keeper: Pick<DataKeeper, 'ask'>;
  /** Resolves after stopMount. */
  readonly stopped: Promise<unknown>;
  readonly timers: Pick<Timers, 'after'>;
}

/**
 * Answers a request of the control socket. After the last unmount, the answer waits for the end of
 * the session. The machine may be turned off next, and its delegations would stall other mounts.
 */
export async function answerCommand(
  { frontEnd, keeper, stopped, timers }: AnswerComponents,
  request: ControlRequest,
): Promise<StoreReport> {
  const report = await keeper.ask(request);
  if (report.state !== 'pending' && (await frontEnd.hasEnded())) {
    await settlesWithin(stopped, SESSION_END_MS_MAX, timers);
  }
  return report;
}

/** The command that has given up unmounts at the same time. */
function ignoreMountError(error: unknown): void {
  if (!(error instanceof MountError)) throw error;
}

/**
 * A mount in use is detached: open files keep working until they are closed or the time is over,
 * and no new ones can be opened. Waits while the file system has other mount points.
 */
async function unmount(components: StopMountComponents): Promise<void> {
  const { frontEnd, logger } = components;
  try {
    await frontEnd.stop();
  } catch (error) {
    if (!(error instanceof MountError)) throw error;
    if (error.code === 'busy') {
      logger.warn({ err: error, waitMs: DETACHED_WAIT_MS_MAX }, 'programs are using the mount; detaching it');
      await frontEnd.stop({ lazy: true });
      if ((await frontEnd.mountPoints()).length === 0) await detached(components);
    } else if (error.code !== 'not-mounted') throw error;
  }
  const mountPoints = await frontEnd.mountPoints();
  if (mountPoints.length > 0) {
    logger.info(
      { mountPoints },
      'the file system has other mount points; this process stays until they are unmounted',
    );
    components.servesOthers?.();
    await frontEnd.unmounted;
  }
}

async function detached({ frontEnd, timers, logger }: StopMountComponents): Promise<void> {
  if (!(await settlesWithin(frontEnd.unmounted, DETACHED_WAIT_MS_MAX, timers))) {
    logger.error({}, 'programs are still using the detached mount; their open files fail from now on');
  }
}

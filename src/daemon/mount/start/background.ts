/** The option `bg` of nfs(5): a mount that finds no server keeps trying. */
import { checkMountable, mountPlaceholder } from '../../../../mount/guard/mount-on.ts';
import { resolveMount } from '../../../../mount/mount-point.ts';
import { FsError } from '../../../base/errno.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { NoServersError } from '../../../library/tree-client.ts';
import type { Logger } from '../../../ports/logger.ts';
import { CliError } from '../../../text/cli-error.ts';
import { reportToParent } from '../../local-cluster/ringfs-child.ts';
import type { MountOptions } from '../mount-client.ts';

/** Between two attempts, and between two looks at the mount table. */
const PAUSE_MS = 500;

const isOutage = (error: unknown): error is Error =>
  (error instanceof NoServersError && !error.refused) ||
  (error instanceof FsError && error.code === 'ETIMEDOUT');

/**
 * Repeats `mount` while no server answers. Meanwhile a placeholder keeps programs from the bare
 * directory, and its unmount ends the attempts. Rejects as `mount` does, and with CliError.
 */
export async function startInBackground<T>(
  options: MountOptions,
  mount: (signal: AbortSignal) => Promise<T>,
  logger: Logger,
  stop: AbortSignal,
): Promise<T> {
  const { mountPoint } = options;
  const timers = new SystemTimers();
  try {
    return await mount(stop);
  } catch (error) {
    if (!isOutage(error) || stop.aborted) throw error;
    // An earlier command that waits here ends when its own placeholder is gone.
    await checkMountable(mountPoint);
    await mountPlaceholder(mountPoint, logger);
    logger.warn({ reason: error.message }, 'not mounted yet; trying until a server answers');
    reportToParent({ waiting: error.message });
  }
  const over = new AbortController();
  const signal = AbortSignal.any([stop, over.signal]);
  const placeholder = (await resolveMount(mountPoint))?.device;
  const watch = async (): Promise<void> => {
    while ((await resolveMount(mountPoint))?.device === placeholder) await timers.sleep(PAUSE_MS, signal);
  };
  void watch().then(
    () => over.abort(),
    () => {},
  );
  try {
    for (;;) {
      try {
        await timers.sleep(PAUSE_MS, signal);
        return await mount(signal);
      } catch (error) {
        if (over.signal.aborted) throw new CliError(`${mountPoint} was unmounted, or has another mount`);
        if (!isOutage(error)) throw error;
      }
    }
  } finally {
    over.abort();
  }
}

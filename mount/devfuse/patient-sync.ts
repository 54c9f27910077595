import { FsError } from '../../src/base/errno.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { FileSystem, OpContext } from '../../src/ports/file-system.ts';

/** Pause between two attempts, and between two looks at the mount table. */
const LOOK_INTERVAL_MS = 1_000;

export interface SyncPatience {
  readonly timers: Pick<Timers, 'sleep'>;
  /** Whether the file system still has a mount point. */
  readonly isMounted: () => Promise<boolean>;
}

/**
 * sync(2) and syncfs(2) on a hard mount. sync(2) reports no error, so a timeout would look like
 * success. The wait therefore lasts until the data is stored.
 *
 * The waiting caller holds the lock `s_umount`, which the last unmount needs, and no signal ends an
 * unmount. So the usual time limit holds once the file system has left the mount table.
 */
export async function syncPatiently(
  fileSystem: Pick<FileSystem, 'syncfs'>,
  ctx: OpContext,
  { timers, isMounted }: SyncPatience,
): Promise<void> {
  const over = new AbortController();
  const signal = ctx.signal === undefined ? over.signal : AbortSignal.any([ctx.signal, over.signal]);
  let timeout: FsError | undefined;
  const store = async (): Promise<void> => {
    for (;;) {
      try {
        return await fileSystem.syncfs({ ...ctx, signal });
      } catch (error) {
        if (!(error instanceof FsError && error.code === 'ETIMEDOUT')) throw error;
        timeout = error;
      }
      await timers.sleep(LOOK_INTERVAL_MS, signal);
    }
  };
  const giveWay = async (): Promise<never> => {
    for (;;) {
      await timers.sleep(LOOK_INTERVAL_MS, signal);
      if (timeout !== undefined && !(await isMounted())) throw timeout;
    }
  };
  try {
    await Promise.race([store(), giveWay()]);
  } finally {
    over.abort();
  }
}

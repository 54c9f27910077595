/** Keeps the cleaners of /tmp away from the records, the sockets and the intent log of a mount. */
import { lutimesSync, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { loadDescriptorCalls } from '../../../mount/descriptor-calls.ts';
import { memoryFolder } from '../../../mount/keeper/kept-mount.ts';
import { recordFolder } from '../../../mount/serving-process.ts';
import { ifReadable } from '../../io/os/if-readable.ts';

/** Cleaners count ages in days. */
const RENEWAL_MS = 3_600_000;

/**
 * systemd-tmpfiles skips a tree whose directory has a flock (tmpfiles.d(5)). Other cleaners go by
 * the times of files, which stores into a map do not renew. The guard ends with this process.
 */
export async function guardAgainstCleaners(keptFolder: string): Promise<void> {
  const calls = await loadDescriptorCalls();
  const trees = new Set([join(keptFolder, '../..'), join(recordFolder(), '..')]);
  const locks = [...trees].flatMap((tree) => ifReadable(() => openSync(tree, 'r')) ?? []);
  const sessions = join(recordFolder(), '../sessions');
  const renew = (): void => {
    // A cleaner has its own lock while it runs, so the first attempt may fail.
    for (const fd of locks) calls.tryLock(fd, 'shared');
    const now = new Date();
    for (const folder of [...trees, recordFolder(), sessions, keptFolder, memoryFolder(keptFolder)]) {
      for (const name of ['.', ...(ifReadable(() => readdirSync(folder)) ?? [])]) {
        ifReadable(() => lutimesSync(join(folder, name), now, now));
      }
    }
  };
  renew();
  setInterval(renew, RENEWAL_MS).unref();
}

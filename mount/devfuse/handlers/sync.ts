import { readFileSync } from 'node:fs';
import { syncPatiently } from '../patient-sync.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import type { Handler } from './handler.ts';

/** The kernel sends it for the type fuseblk, and with HAS_SYNCFS. */
export const syncfs: Handler = async ({ ctx }, { fileSystem, syncPatience }) => {
  await (syncPatience === undefined ? fileSystem.syncfs(ctx) : syncPatiently(fileSystem, ctx, syncPatience));
  return { message: encodeEmpty() };
};

/**
 * The last unmount of the type fuseblk. The kernel ignores the result, and no signal ends its wait.
 * So the time limit holds on a hard mount too.
 */
export const destroy: Handler = async ({ ctx }, { fileSystem }) => {
  await fileSystem.syncfs(ctx);
  return { message: encodeEmpty() };
};

/**
 * True if the caller is umount(8). The kernel does not announce the unmount of the type fuse. But
 * given an absolute path, umount(8) first asks for the type with statfs(2), and waits for the
 * answer.
 */
export function isUmountCommand(pid: number): boolean {
  try {
    return pid !== 0 && readFileSync(`/proc/${pid}/comm`, 'latin1') === 'umount\n';
  } catch {
    return false;
  }
}

import { readFileSync } from 'node:fs';
import { encodeEmpty } from '../protocol/plain.ts';
import type { Handler } from './handler.ts';

/**
 * SYNCFS and DESTROY. The kernel sends them for the type fuseblk, and SYNCFS also with HAS_SYNCFS.
 * It ignores the result of DESTROY.
 */
export const syncfs: Handler = async ({ ctx }, { fileSystem }) => {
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

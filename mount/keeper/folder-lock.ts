import { closeSync, openSync } from 'node:fs';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { loadDescriptorCalls } from '../descriptor-calls.ts';

/**
 * Runs `work` unless this mount is being replaced, or its folder cleared. Undefined in that case,
 * and if the folder is gone.
 */
export async function ifUnlocked<T>(folder: string, work: () => Promise<T>): Promise<T | undefined> {
  const calls = await loadDescriptorCalls();
  const fd = ifReadable(() => openSync(folder, 'r'));
  if (fd === undefined) return undefined;
  try {
    return calls.tryLock(fd, 'exclusive') ? await work() : undefined;
  } finally {
    closeSync(fd);
  }
}

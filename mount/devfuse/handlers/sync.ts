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

import { asFsError, FsError } from '../../../base/errno.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { UnstoredBlocks } from '../../../ports/meta-service.ts';
import { FULL_RING_PAUSE_MS } from '../../limits.ts';
import { patiently, type ReplayPort } from '../replay/cluster-access.ts';

/**
 * Stores the blocks of a change that was answered before they were stored. It waits for block nodes
 * that are away or full, because no program could repeat the change. Resolves to the error if they
 * refuse the blocks for good, or if the client is closed.
 */
export async function storeAnswered(
  { port, logger }: { readonly port: Pick<ReplayPort, 'timers' | 'isClosed'>; readonly logger: Logger },
  blocks: UnstoredBlocks,
): Promise<FsError | undefined> {
  try {
    for (let tries = 1; ; tries++) {
      try {
        await patiently(port, () => blocks.store());
        return undefined;
      } catch (error) {
        const isFull = error instanceof FsError && error.code === 'ENOSPC';
        if (!isFull || port.isClosed()) return asFsError(error);
        if (tries === 1) logger.warn({ err: error }, 'a closed file waits for space on the block nodes');
        await port.timers.sleep(FULL_RING_PAUSE_MS);
      }
    }
  } finally {
    blocks.release();
  }
}

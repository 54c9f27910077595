import { rmSync } from 'node:fs';

const TRIES_MAX = 10;

/**
 * Removes a folder that may hold the log of a mount. The processes of a mount write their last
 * lines after the unmount, and make a removed log anew. Node.js 20's `maxRetries` misses that.
 */
export function removeFolder(folder: string): void {
  for (let tries = 1; ; tries++) {
    try {
      rmSync(folder, { recursive: true, force: true });
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY' || tries === TRIES_MAX) throw error;
    }
  }
}

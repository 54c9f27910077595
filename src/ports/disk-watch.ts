import type { DiskHealth } from '../gen/ringfs/v1/health.ts';

/** A server's watch on its own disks. It reports facts; src/core/health decides what follows. */
export interface DiskWatch {
  /**
   * One entry for each use that the server has. Touches no disk, so it answers while one hangs.
   * `waitingMs` is as of the call. Times are whole milliseconds without stalls of the process.
   */
  disks(): DiskHealth[];
}

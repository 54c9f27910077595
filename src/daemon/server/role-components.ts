import type { Random } from '../../base/random.ts';
import type { Audit } from '../../ports/audit.ts';
import type { Timers } from '../../ports/clock.ts';
import type { ClusterHealth } from '../../ports/cluster-health.ts';
import type { Logger } from '../../ports/logger.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import type { OwnHealth } from '../../server/health/own-health.ts';

/** Components that all roles of a process share. */
export interface RoleComponents {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly ownHealth: OwnHealth;
  readonly health: ClusterHealth;
  readonly audit: Audit;
  /** The watch on the disk of a role of this server. */
  readonly diskOf: (role: 'meta' | 'block') => OwnDisk;
  /** The file system of the blocks, and the free bytes that the metadata needs there. */
  readonly blockDisk: { readonly id: string; readonly keptBytes: () => number };
  /** Aborted when the process is told to stop, also during its start. */
  readonly stopping: AbortSignal;
  /** Ends the process, which can do nothing useful any more. */
  readonly fail: (reason: string) => void;
}

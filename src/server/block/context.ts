import type { Semaphore } from '../../base/async.ts';
import type { Buffers } from '../../base/buffer-pool.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import type { ClientWaits } from '../../ports/client-waits.ts';
import type { DrainJob } from './drain.ts';
import type { ExcessReplicas } from './excess-replicas.ts';
import type { LocalBlocks } from './local-blocks.ts';
import type { RegistryView } from './registry-view.ts';
import type { Repair } from './repair.ts';
import type { Replication } from './replication.ts';
import type { RingDriver } from './ring-driver.ts';
import type { Scrub } from './scrub.ts';
import type { Tiers } from './tiers/tiers.ts';

/** The parts of a block node that request handlers use. */
export interface BlockContext {
  readonly nodeId: string;
  readonly address: string;
  readonly clusterId: string;
  readonly ring: RingDriver;
  readonly local: LocalBlocks;
  readonly replication: Replication;
  readonly repair: Repair;
  readonly drainJob: DrainJob;
  readonly excess: ExcessReplicas;
  readonly scrub: Scrub;
  readonly tiers: Tiers | undefined;
  readonly registry: RegistryView;
  readonly waits: ClientWaits;
  /** Copies of each block. */
  readonly replicas: number;
  /** Failure domain of this node. */
  readonly domain: string | undefined;
  /** Limits the blocks that are read for replies at one time. */
  readonly gets: Semaphore;
  /**
   * Limits the bytes that are stored for other nodes at one time. Puts of clients have a budget of
   * their own. They wait for this budget on other nodes, so with a shared one, nodes could wait for
   * each other without end.
   */
  readonly copyBytes: Semaphore;
  readonly workers: BlockWorkers;
  /** A handler holds the buffer of its request, and those of the blocks that it reads. */
  readonly buffers: Buffers;
}

import path from 'node:path';
import { Backoff } from '../../base/backoff.ts';
import {
  BLOCK_NODE_REPORT_MS,
  GC_GRACE_MS_DEFAULT,
  GC_PACE_MS_MAX,
  RECONCILE_INTERVAL_GRACES,
} from '../../base/limits.ts';
import { KnownServers } from '../../client/meta/connection/known-servers.ts';
import { MetaObserver, ReportRefused } from '../../client/meta/meta-observer.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import { ClientTable } from '../../core/rules/client-table.ts';
import { spaceAfterCompaction } from '../../core/space/dead-space.ts';
import type { NodeInfo } from '../../gen/ringfs/v1/block.ts';
import type { DiskHealth } from '../../gen/ringfs/v1/health.ts';
import type { BlockNodeReportReply } from '../../gen/ringfs/v1/meta.ts';
import { type BlockCopy, BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { blockConnector, metaConnector } from '../../io/grpc/connectors.ts';
import { BLOCK_BUFFERS } from '../../io/os/block-buffers.ts';
import { memoryBudget } from '../../io/os/memory-budget.ts';
import { PoolShare } from '../../io/os/pool-share.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { openBlockStore } from '../../io/segments/open-block-store.ts';
import { LOOP_WORKERS } from '../../io/threads/loop-workers.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import { ClientWaits } from '../../ports/client-waits.ts';
import type { TimerHandle } from '../../ports/clock.ts';
import { BlockServer } from '../../server/block/block-server.ts';
import { ClusterPin } from '../../server/block/cluster-pin.ts';
import { GuardedStore } from '../../server/block/guarded-store.ts';
import { numbered } from '../../text/output.ts';
import { type MembersFile, openMembersFile } from './members-file.ts';
import { openPinFile } from './pin-file.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';
import { TierDisk } from './tier-adapters.ts';

const REMOVED_MESSAGE =
  'this block node was removed from the cluster; it serves no blocks until an operator adds it again';

/**
 * The interval of reports doubles from this one after the start, and again after the first answer.
 * Servers that start together thus learn soon of their leader, and then of each other.
 */
const FIRST_REPORT_INTERVAL_MS = 50;

/**
 * An error if a block node has another number of copies than the cluster. It would place copies
 * where other nodes do not look for them.
 */
export function replicasMismatch(own: number, cluster: number): string | undefined {
  // 0: the cluster is not initialised yet.
  if (cluster === 0 || own === cluster) return undefined;
  return `--replicas is ${own}, but the cluster has ${numbered(cluster, 'copy', 'copies')} of each block: start this server with --replicas ${cluster}`;
}

const newStartId = (): number => systemRandom.below(2 ** 31);

interface Stores {
  readonly store: GuardedStore;
  readonly waits: ClientWaits;
  readonly pin: ClusterPin;
  readonly tierDisk: TierDisk;
  readonly hadFragments: boolean;
  /** Undefined with the role meta, whose replica knows the members. */
  readonly membersFile: MembersFile | undefined;
}

/**
 * A block node, composed with the disk and network of this machine. It joins and leaves the ring as
 * the registry of the metadata cluster says.
 */
export class BlockRole {
  readonly #components: RoleComponents;
  readonly #options: ServerOptions;
  readonly #store: GuardedStore;
  readonly #waits: ClientWaits;
  readonly #pin: ClusterPin;
  readonly #metaServers: KnownServers;
  readonly #membersFile: MembersFile | undefined;
  readonly #observer: MetaObserver;
  /** A separate connection, so that a walk over all blocks does not delay reports. */
  readonly #reconciler: MetaObserver;
  /** Another one, because reads of cold blocks wait for it. */
  readonly #formReader: MetaObserver;
  readonly #tierDisk: TierDisk;
  readonly #hadFragments: boolean;
  /** Replaced when a removed node is added again. */
  #server: BlockServer;
  /** An operator has removed this node, so it serves no blocks. */
  #removed = false;
  #reportTimer: TimerHandle | undefined;
  readonly #reportPauses = new Backoff({ minMs: FIRST_REPORT_INTERVAL_MS, maxMs: BLOCK_NODE_REPORT_MS });
  #knownNodes: readonly string[] = [];
  #clients: ClientTable | undefined;
  #stopping = false;
  /** A new one tells the other nodes to compare their copies with those here. */
  #startId = newStartId();

  private constructor(
    components: RoleComponents,
    options: ServerOptions,
    { store, waits, pin, tierDisk, hadFragments, membersFile }: Stores,
  ) {
    this.#tierDisk = tierDisk;
    this.#hadFragments = hadFragments;
    this.#components = components;
    this.#options = options;
    this.#store = store;
    this.#waits = waits;
    this.#pin = pin;
    // The other servers may have moved. The role meta of this process knows where they are.
    const own = options.roles.includes('meta') ? [options.advertise] : [];
    this.#metaServers = new KnownServers([...options.contacts, ...own]);
    this.#metaServers.setMembers(membersFile?.stored ?? []);
    this.#membersFile = membersFile;
    this.#observer = this.#makeObserver(`block node ${options.id}`);
    this.#reconciler = this.#makeObserver(`copies of block node ${options.id}`, pin);
    this.#formReader = this.#makeObserver(`tiers of block node ${options.id}`, pin);
    this.#server = this.#makeServer();
    components.ownHealth.add({ transfers: () => this.#server.replication.transfers() });
  }

  /**
   * Opens the store. The node serves after start(). Throws the store's error for a damaged
   * directory, and the reason of `stopping`.
   */
  static async open(
    components: RoleComponents,
    options: ServerOptions,
    onRebuilt: (doneBytes: number, totalBytes: number) => void,
  ): Promise<BlockRole> {
    const { timers, logger, blockDisk, stopping: signal } = components;
    const { id, clusterId, data, capacityBytes } = options;
    let role: BlockRole | undefined;
    const share = new PoolShare();
    const waits = new ClientWaits(timers);
    const open = (onIndexDamaged: (reason: string) => void): Promise<BlockStore> =>
      openBlockStore(
        path.join(data, 'block'),
        {
          timers,
          random: systemRandom,
          logger,
          onIndexDamaged,
          share,
          waits,
          workers: LOOP_WORKERS,
          signal,
          onRebuilt,
        },
        {
          clusterId,
          nodeId: id,
          keptBytes: blockDisk.keptBytes,
          padsRecords: () => role !== undefined && (role.#pin.known?.level ?? 0) >= LEVEL.paddedRecords,
          otherBytes: () => role?.server.tiers?.held.bytes ?? 0,
          ...(capacityBytes === undefined ? {} : { capacityBytes }),
        },
      );
    const onReopened = (): void => {
      if (role !== undefined) role.#storeReopened();
    };
    const store = await GuardedStore.open({
      disk: components.diskOf('block'),
      open,
      onReopened,
      timers,
      logger,
    });
    const pinFile = await openPinFile(path.join(data, 'block'), logger);
    const stats = await store.stats();
    const tierDisk = new TierDisk(components, options, stats, share);
    const hadFragments = await tierDisk.hasFragments();
    const pin = new ClusterPin(
      { store: pinFile, timers, logger },
      { blocks: stats.blocks + Number(hadFragments) },
    );
    const membersFile = options.roles.includes('meta') ? undefined : await openMembersFile(options, logger);
    role = new BlockRole(components, options, { store, waits, pin, tierDisk, hadFragments, membersFile });
    return role;
  }

  /** Clients with keys of their own. Undefined until the first answer of the cluster. */
  get clients(): ClientTable | undefined {
    return this.#clients;
  }

  /** The addresses of the metadata servers, as this node last heard them. */
  get metaServers(): readonly string[] {
    return this.#metaServers.members;
  }

  get server(): BlockServer {
    return this.#server;
  }

  get diskHealth(): DiskHealth {
    return this.#store.health();
  }

  start(): void {
    this.#components.ownHealth.add({
      leftRing: () => this.#server.ownHealth.leftRing,
      repairing: () => this.#server.ownHealth.repairing,
    });
    this.#server.start();
    this.#reportSoon(0);
  }

  /** Why this node serves no blocks; undefined if it does. */
  get outage(): string | undefined {
    const { id } = this.#options;
    if (this.#removed) {
      return `block node ${id} was removed and serves no blocks: retire it, or add it again with: ringfs node add ${id}`;
    }
    if (this.#pin.problem !== undefined) return this.#pin.problem;
    if (this.#store.problem !== undefined) return this.#store.problem;
    if (this.#server.ownHealth.leftRing) {
      return 'this block node has left the ring because of its disk, and returns once the disk has worked for a while';
    }
    return undefined;
  }

  /** A problem that needs an operator; undefined if there is none. */
  problem(info: NodeInfo): string | undefined {
    const { outage } = this;
    if (outage !== undefined) return outage;
    const { readOnly, badCopies = 0 } = info;
    if (readOnly) return 'the disk is full, and no new blocks are accepted: free or add space';
    if (badCopies > 0) {
      return `${numbered(badCopies, 'copy of a block is', 'copies of blocks are')} damaged, and not replaced yet: if that lasts, run ringfs fsck`;
    }
    return info.tiers?.problem || undefined;
  }

  /** Returns the number of segments that may still have deleted blocks. */
  async erase(): Promise<number> {
    if (!this.#removed) await this.#server.tiers?.erase();
    await this.#tierDisk.cache.clear();
    return await this.#store.erase();
  }

  /** Stops the reports, and ignores further changes of the registry. */
  quiesce(): void {
    this.#stopping = true;
    this.#reportTimer?.cancel();
    this.#observer.close();
    this.#reconciler.close();
    this.#formReader.close();
  }

  async stop(): Promise<void> {
    await this.#server.stop();
  }

  async close(): Promise<void> {
    await this.#pin.save();
    await this.#store.close();
  }

  #storeReopened(): void {
    this.#startId = newStartId();
    this.#server.storeReopened();
  }

  #makeObserver(name: string, pin?: ClusterPin): MetaObserver {
    const { timers, random, logger } = this.#components;
    const { clusterId } = this.#options;
    return new MetaObserver(
      { connector: metaConnector(), timers, random, logger, pin },
      { addresses: this.#metaServers, name, clusterId },
    );
  }

  #makeServer(): BlockServer {
    const { timers, random, logger } = this.#components;
    const { id, clusterId, contacts, advertise, replicas, virtualNodes, domain } = this.#options;
    const { gcGraceMs = GC_GRACE_MS_DEFAULT, scrubIntervalMs, scrubBytesPerSecond } = this.#options;
    const { repairBytesPerSecond, repairDelayMs, rebuildDelayMs } = this.#options;
    const seeds = (): readonly string[] =>
      [...new Set([...this.#knownNodes, ...contacts])].filter((address) => address !== advertise);
    const reconcile = (copies: readonly BlockCopy[]): Promise<number> => this.#reconciler.reconcile(copies);
    return new BlockServer(
      {
        store: this.#store,
        connector: blockConnector(),
        workers: LOOP_WORKERS,
        buffers: BLOCK_BUFFERS,
        reconcile,
        waits: this.#waits,
        tiers: this.#tierDisk.adapters((request) => this.#formReader.forms(request)),
        timers,
        random,
        logger,
      },
      {
        nodeId: id,
        address: advertise,
        clusterId,
        lineage: this.#pin.known,
        replicas,
        virtualNodes,
        domain,
        seeds,
        reconcileIntervalMs: RECONCILE_INTERVAL_GRACES * Math.min(gcGraceMs, GC_PACE_MS_MAX),
        scrubIntervalMs,
        scrubBytesPerSecond,
        repairBytesPerSecond,
        repairDelayMs,
        rebuildDelayMs,
        awaitRegistry: true,
        memory: memoryBudget().shares,
      },
    );
  }

  #reportSoon(delayMs: number): void {
    this.#reportTimer = this.#components.timers.after(delayMs, () => {
      this.#report()
        .catch((error: unknown) => {
          if (error instanceof ReportRefused) this.#pin.refused(error.message);
          else if (!this.#stopping) {
            this.#components.logger.debug({ err: error }, 'no leader accepted the report of this block node');
          }
        })
        .finally(() => {
          if (!this.#stopping) this.#reportSoon(this.#reportPauses.nextMs());
        });
    });
  }

  async #report(): Promise<void> {
    const { id, advertise, virtualNodes, replicas, domain } = this.#options;
    const stats = await this.#store.stats();
    const { usedBytes, availableBytes, diskAvailableBytes, lackingBytes } = spaceAfterCompaction(stats);
    const { fragments = 0, bytes: fragmentBytes = 0 } = this.#server.tiers?.held ?? {};
    const blocks = stats.blocks + fragments + Number(this.#hadFragments);
    this.#tierDisk.noteSpace(stats);
    const disk = { id: this.#components.blockDisk.id, availableBytes: diskAvailableBytes };
    const reply = await this.#observer.report(
      {
        id,
        address: advertise,
        virtualNodes,
        capacityBytes: stats.capacityBytes,
        usedBytes: usedBytes + fragmentBytes,
        availableBytes,
        domain,
      },
      {
        ...(await this.#server.registryDetails()),
        ...this.#pin.claim(blocks),
        disk,
        lackingBytes,
        startId: this.#startId,
        clientsVersion: this.#clients?.isWhole === true ? this.#clients.version : undefined,
        clientShelves: this.#clients?.shelves,
        health: this.#components.ownHealth.report(),
      },
    );
    if (reply.cluster !== undefined) await this.#pin.accepted(reply.cluster);
    if (reply.clients !== undefined) this.#clients = new ClientTable(reply.clients, this.#clients);
    const mismatch = replicasMismatch(replicas, reply.replicas);
    if (mismatch !== undefined) return this.#components.fail(mismatch);
    const serving = reply.nodes.filter((node) => node.mode !== BlockNodeMode.REMOVED);
    const isFirstAnswer = this.#knownNodes.length === 0 && serving.length > 0;
    if (isFirstAnswer) this.#reportPauses.reset();
    this.#knownNodes = serving.flatMap((node) => node.info?.address || []);
    await this.#followRegistry(reply);
    await this.#membersFile?.save(this.#metaServers.members);
  }

  /** Applies the registry: the placement of blocks, and whether this node is in the ring. */
  async #followRegistry({ nodes, ...rest }: BlockNodeReportReply): Promise<void> {
    const { id } = this.#options;
    if (this.#stopping) return;
    const removed = nodes.find((node) => node.info?.id === id)?.mode === BlockNodeMode.REMOVED;
    if (removed && !this.#removed) {
      this.#removed = true;
      this.#components.logger.error({ id }, REMOVED_MESSAGE);
      await this.#server.stop();
    } else if (!removed && this.#removed) {
      this.#removed = false;
      this.#server = this.#makeServer();
      this.#server.start();
      this.#components.logger.info({ id }, 'this block node was added again and joins the ring');
    }
    this.#server.setRegistry(nodes, rest);
    this.#server.setOut(rest.verdict?.out.includes(id) === true);
  }
}

import path from 'node:path';
import { isWildcard } from '../../base/address.ts';
import type { ServerId } from '../../base/ids.ts';
import { GC_GRACE_MS_DEFAULT } from '../../base/limits.ts';
import { ReadPoints } from '../../client/meta/read-points.ts';
import { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import { stampOf } from '../../core/namespace/identity.ts';
import { KEEP_SECONDS_DEFAULT } from '../../core/namespace/limits.ts';
import { readCluster } from '../../core/namespace/read.ts';
import { diskBudget } from '../../core/space/budget.ts';
import { blockConnector, metaConnector } from '../../io/grpc/connectors.ts';
import { GrpcRaftTransport } from '../../io/grpc/raft-transport.ts';
import { memoryBudget } from '../../io/os/memory-budget.ts';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { GarbageGrace } from '../../server/meta/grace/garbage-grace.ts';
import { keepDroppingKeys } from '../../server/meta/invitations/content-keys.ts';
import { leasesFor } from '../../server/meta/limits.ts';
import { Dumps, dumpOf } from '../../server/meta/maintenance/dumps.ts';
import { MetaServer } from '../../server/meta/meta-server.ts';
import { logLimitsOf } from '../../server/meta/raft/compactor.ts';
import { MemberSearch, type SearchComponents } from '../../server/meta/raft/member-search.ts';
import { RaftReplica } from '../../server/meta/raft/raft-replica.ts';
import type { RaftReplicaComponents } from '../../server/meta/raft/replica-parts.ts';
import { VoterKeeper } from '../../server/meta/voters/voter-keeper.ts';
import { asksBy, deletesBy, listsBy, packsClient } from './copies-by-rpc.ts';
import { failpointOf } from './failpoint.ts';
import type { FirstStart } from './first-start.ts';
import { garbageGraceOf } from './garbage-grace.ts';
import { askStatus, refuseMovedClone } from './refuse-clone.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

interface Parts {
  readonly replica: RaftReplica;
  readonly server: MetaServer;
  readonly transport: GrpcRaftTransport;
  readonly blockNodes: BlockNodePool;
  readonly blocks: BlockService;
  readonly readPoints: ReadPoints;
  readonly grace: GarbageGrace;
  readonly voters: VoterKeeper;
  readonly search: MemberSearch;
  /** Ends the work that has no object of its own. */
  readonly stopping: AbortController;
}

/** A replica of the metadata and its server, composed with the disk and network of this machine. */
export class MetaRole {
  readonly replica: RaftReplica;
  readonly server: MetaServer;
  readonly dumps: Dumps;
  readonly grace: GarbageGrace;
  readonly voters: VoterKeeper;
  readonly #parts: Parts;
  readonly #options: ServerOptions;

  private constructor(parts: Parts, options: ServerOptions) {
    this.replica = parts.replica;
    this.server = parts.server;
    this.dumps = new Dumps(dumpOf(parts.replica, parts.server.unleased));
    this.grace = parts.grace;
    this.voters = parts.voters;
    this.#parts = parts;
    this.#options = options;
  }

  /**
   * Opens the stores. Raft starts with start(). Throws the stores' errors for a damaged directory.
   */
  static async open(
    {
      timers,
      random,
      logger,
      audit,
      health,
      onFailed,
    }: RoleComponents & Required<Pick<RaftReplicaComponents, 'onFailed'>>,
    options: ServerOptions,
    firstStart: FirstStart,
    initialMembers: InitialMembers,
  ): Promise<MetaRole> {
    const { id, clusterId, peers, advertise, data, replicas, rootOwner, contentKey } = options;
    const serverId = id as ServerId;
    let replica: RaftReplica | undefined;
    const transport = new GrpcRaftTransport(
      { logger, onUnreachable: (peer) => replica?.reportUnreachable(peer) },
      { id: serverId, address: advertise, clusterId },
    );
    const storage = await openMetaStorage(path.join(data, 'meta'), {
      onDamaged: (error) => replica?.damaged(error.message),
      // The next start finds out whether the files are gone for good.
      onLost: (reason) => replica?.diskFailed(reason),
    });
    const { failpoint: spec } = options;
    if (spec !== undefined) logger.warn(spec, 'RINGFS_FAILPOINT is set: this process will kill itself');
    const asking: SearchComponents = {
      ask: askStatus,
      lineage: async () => {
        const row = replica && (await readCluster(replica.state));
        return row && stampOf(row, 0);
      },
    };
    replica = new RaftReplica(
      {
        timers,
        random,
        logger,
        transport,
        storage,
        nextTurn: () => new Promise((resolve) => setImmediate(resolve)),
        onFailed,
        beforeMoving: (former) => refuseMovedClone(former, asking, options),
        ...(!firstStart.restarts && { beforeTakingPart: () => firstStart.record(initialMembers) }),
        ...(spec && { failpoint: failpointOf(spec, () => replica?.isLeader() === true, die) }),
      },
      {
        id: serverId,
        address: advertise,
        clusterId,
        replicas,
        rootOwner,
        contentKey,
        restores: options.restores,
        keepSeconds: firstRetentionSeconds(options),
        restarts: firstStart.restarts,
        memory: memoryBudget().shares,
        logLimits: logLimitsOf(diskBudget((await storage.use()).totalBytes)),
        members: peers.map((peer) => ({ id: peer.id as ServerId, address: peer.address })),
      },
    );
    const blockNodes = new BlockNodePool(
      { connector: blockConnector(), timers, random, logger },
      { name: `meta server ${id}`, clusterId },
    );
    const connector = metaConnector();
    const readPoints = new ReadPoints(
      { connector, timers, random, logger },
      { name: `reads at ${id}`, clusterId },
    );
    const blocks = packsClient(
      { replica, timers, random, logger },
      { clientName: `packs at ${id}`, clusterId, replicas },
    );
    const grace = await garbageGraceOf(replica, transport, { timers, logger }, options);
    const server = new MetaServer(
      {
        blocks,
        replica,
        askLeader: readPoints.ask,
        connector,
        timers,
        random,
        logger,
        audit,
        health,
        garbage: { graceMs: GC_GRACE_MS_DEFAULT, grace, deleteCopies: deletesBy(blockNodes) },
        clusterKeys: () => options.keys?.clusterKey?.fingerprints ?? [],
        hasCopies: asksBy(blockNodes),
        listCopies: listsBy(blockNodes),
      },
      { leasesMax: leasesFor(memoryBudget().shares.leaseBytes) },
    );
    const voters = new VoterKeeper({ replica, timers, logger, audit, nodes: () => server.nodeStates() });
    const stopping = new AbortController();
    keepDroppingKeys({ replica, timers, logger, signal: stopping.signal });
    const search = new MemberSearch(
      { ...asking, timers, logger, signal: stopping.signal, members: () => replica.routes },
      options,
    );
    return new MetaRole(
      { replica, server, transport, blockNodes, blocks, readPoints, grace, voters, search, stopping },
      options,
    );
  }

  async start(): Promise<void> {
    this.server.start();
    await this.replica.start();
    this.grace.start();
    this.#parts.search.start();
  }

  /** The reason why this server accepts no changes; undefined if it does. */
  withoutLeader(holdsBlocks: boolean): string | undefined {
    if (this.replica.leader() !== undefined) return undefined;
    const { id, advertise, listen } = this.#options;
    const { role } = this.replica.status();
    if (role === 'joining') {
      return `not in the cluster yet; add it with: ringfs cluster add ${id}=${advertise}`;
    }
    if (role === 'removed') {
      const blocks = `it is still a block node: restart it with --roles block, or run: ringfs node drain ${id}`;
      return `removed from the metadata cluster; ${holdsBlocks ? blocks : 'stop it'}`;
    }
    const lost = this.replica.routes?.lost().map(({ id, address }) => `${id} at ${address}`) ?? [];
    if (listen === advertise || isWildcard(listen)) {
      return `no leader is known${lost.length === 0 ? '' : `; it does not reach ${lost.join(', ')}`}`;
    }
    return `no leader is known; it tells others the address ${advertise}: if it has moved, start it with --advertise ${listen}`;
  }

  /** Stops answering clients and calling other servers. */
  quiesce(): void {
    this.server.stop();
    this.voters.stop();
    this.#parts.stopping.abort();
    this.#parts.blockNodes.close();
    void this.#parts.blocks.close();
    this.#parts.readPoints.close();
  }

  async close(): Promise<void> {
    this.quiesce();
    try {
      await this.grace.stop().finally(() => this.replica.stop());
    } finally {
      await this.#parts.transport.close();
    }
  }
}

const die = (): void => void process.kill(process.pid, 'SIGKILL');

/**
 * The history that a new cluster keeps. A grace period below the default asks for the space of
 * deleted files soon, so that cluster begins without history.
 */
export function firstRetentionSeconds({ gcGraceMs }: Pick<ServerOptions, 'gcGraceMs'>): number | undefined {
  return gcGraceMs !== undefined && gcGraceMs < GC_GRACE_MS_DEFAULT ? undefined : KEEP_SECONDS_DEFAULT;
}

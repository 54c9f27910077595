import { msOfInstant } from '../../base/instant.ts';
import { type RequestSnapshot, RequestStats } from '../../base/request-stats.ts';
import { readMirror, takesWrites } from '../../core/namespace/mirror/row.ts';
import { readCluster } from '../../core/namespace/read.ts';
import type { Principal } from '../../core/rules/access.ts';
import type {
  BlockNodesReply,
  BlockNodesRequest,
  ClientsReply,
  ClientsRequest,
  ErasedGarbage,
  GarbageOfCluster,
  GraceStatus,
  MirrorStatus,
  RestoreReply,
  RestoreRequest,
  ServerLevel,
  SessionsReply,
  SessionsRequest,
  SilentClients,
  TierStatus,
  UpgradeReply,
  UpgradeRequest,
} from '../../gen/ringfs/v1/admin.ts';
import type {
  BlockNodeState,
  ClientCounts,
  HistoryStatus,
  MetaReply,
  MetaRequest,
} from '../../gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { RpcAcceptor, RpcPeer, RpcStreamHandler } from '../../ports/rpc.ts';
import { LeaderJobs } from './admin/leader-jobs.ts';
import type { ClientConnection } from './admin/list-clients.ts';
import { listSessions } from './admin/list-sessions.ts';
import { manageAsJob } from './admin/manage-block-nodes.ts';
import { manageClients } from './admin/manage-clients.ts';
import { manageRestore } from './admin/manage-restore.ts';
import { tierStatuses } from './admin/manage-tiers.ts';
import { raiseLevel } from './admin/raise-level.ts';
import { readPoint } from './handlers/read-point.ts';
import { CoherenceCounters } from './leader/coherence/counters.ts';
import { flushHolders } from './leader/coherence/flush-holders.ts';
import { LeaderState, type LeaderStateOptions, servingNodes } from './leader/leader-state.ts';
import { eraseGarbage } from './leader/purge/erase-garbage.ts';
import type { Session } from './leader/sessions/sessions.ts';
import { leaderReply, NotLeaderError, WrongClusterError } from './replica/replica.ts';
import { ClientRegistry } from './requests/client-registry.ts';
import type { LeaderContext, MetaServerComponents, ServerContext } from './requests/context.ts';
import { evictSession } from './requests/evict.ts';
import { UnleasedReads } from './requests/unleased-reads.ts';
import { ClientStream, type RequestCounters } from './streams/client-stream.ts';

/** A silent mount must not keep an operator from adding a client. */
const PATH_FLUSH_MS_MAX = 1_000;

export interface MetaServerOptions extends Omit<LeaderStateOptions, 'term'> {
  readonly callsInFlightMax?: number;
}

export interface MetaServerStats extends Readonly<RequestCounters> {
  readonly leading: boolean;
  readonly streams: number;
  /** Streams that this server carries to the leader. */
  readonly streamsRelayed: number;
  /** This value and all that follow are 0 on a follower. */
  readonly sessions: number;
  readonly sessionsExpired: number;
  readonly leases: number;
  readonly leasesEvicted: number;
  readonly recallsSent: number;
  readonly recallsPending: number;
  readonly recallsExpired: number;
  readonly delegationRecallsPending: number;
  readonly coherence: Readonly<CoherenceCounters>;
  readonly orphansQueued: number;
  readonly orphansReaped: number;
}

/**
 * The session service of a metadata server. It connects the streams of clients with a replica of
 * the namespace. Only the leader serves sessions. `LeaderState` has all state that exists only
 * there, for one term.
 */
export class MetaServer {
  readonly #c: MetaServerComponents;
  readonly #options: MetaServerOptions;
  readonly #streams = new Set<ClientStream>();
  readonly #context: ServerContext;
  readonly #counters: RequestCounters = { requests: 0, failed: 0, notLeader: 0, overloaded: 0 };
  readonly #requests = new RequestStats();
  readonly unleased: UnleasedReads;
  readonly jobs: LeaderJobs;
  #leadership: LeaderState | undefined;
  /** This process has seen a leader at work, itself or another. */
  #knewLeader = false;
  #started = false;
  #stopped = false;

  constructor(components: MetaServerComponents, options: MetaServerOptions = {}) {
    this.#c = components;
    this.#options = options;
    const { replica, timers } = components;
    this.jobs = new LeaderJobs(timers);
    const unleased = new UnleasedReads({
      replica,
      timers,
      ownPoint: () => {
        const lead = this.#leadership;
        return lead === undefined ? undefined : readPoint({ ...this.#context, lead });
      },
      askLeader: components.askLeader,
    });
    this.unleased = unleased;
    this.#context = {
      blocks: components.blocks,
      replica,
      timers,
      unleased,
      connector: components.connector,
      health: components.health,
      clusterKeys: components.clusterKeys,
      cluster: () => readCluster(replica.state),
      leadership: () => this.#leadership,
      clients: new ClientRegistry({
        replica,
        timers,
        logger: components.logger,
        onChange: () => {
          for (const stream of [...this.#streams]) stream.closeIfRevoked();
        },
      }),
    };
  }

  /** Begins to serve. Call it before the replica starts, so that no change of role is missed. */
  start(): void {
    if (this.#started) return;
    this.#started = true;
    const { replica } = this.#c;
    replica.onApplied((batch) => {
      this.#knewLeader ||= (replica.leader()?.id ?? replica.id) !== replica.id;
      this.#leadership?.onApplied(batch);
    });
    replica.onRoleChange((role, term) => {
      this.#endLeadership();
      if (role === 'leader') this.#beginLeadership(term);
    });
    if (replica.isLeader() && this.#leadership === undefined) this.#beginLeadership(replica.status().term);
  }

  /** Ends all streams. */
  stop(): void {
    this.#stopped = true;
    this.#endLeadership();
    for (const stream of [...this.#streams]) stream.close();
  }

  /** Accepts the streams of clients. For the RPC server. */
  readonly accept: RpcAcceptor<MetaRequest, MetaReply> = (peer) => {
    if (this.#stopped) return refuseStream(peer);
    const { callsInFlightMax } = this.#options;
    const stream = new ClientStream(
      {
        peer,
        server: this.#context,
        logger: this.#c.logger,
        audit: this.#c.audit,
        counters: this.#counters,
        stats: this.#requests,
        onClosed: (closed) => void this.#streams.delete(closed),
      },
      callsInFlightMax === undefined ? {} : { callsInFlightMax },
    );
    this.#streams.add(stream);
    return stream;
  };

  /** Sums of what the clients have counted. Undefined: this server does not lead. */
  clientCounts(): ClientCounts | undefined {
    return this.#leadership?.sessions.counts();
  }

  /** The registered block nodes, removed ones included. None if this server does not lead. */
  async nodeStates(): Promise<readonly BlockNodeState[]> {
    return (await this.#leadership?.registry.states()) ?? [];
  }

  /** Undefined if this server does not lead. */
  silentClients(): SilentClients | undefined {
    const clients = this.#leadership?.sessions.silent.list(this.#c.timers.nowMs());
    return clients && { clients };
  }

  stats(): MetaServerStats {
    const lead = this.#leadership;
    const leases = lead?.leases.stats();
    return {
      ...this.#counters,
      leading: lead !== undefined,
      streams: this.#streams.size,
      streamsRelayed: [...this.#streams].filter((stream) => stream.relayed).length,
      sessions: lead?.sessions.size ?? 0,
      sessionsExpired: lead?.sessions.expiries ?? 0,
      leases: leases?.leases ?? 0,
      leasesEvicted: leases?.evicted ?? 0,
      recallsSent: leases?.recallsSent ?? 0,
      recallsPending: leases?.recallsPending ?? 0,
      recallsExpired: leases?.recallsExpired ?? 0,
      delegationRecallsPending: lead?.coherence.delegations.recallsPending ?? 0,
      coherence: lead?.coherence.counters ?? new CoherenceCounters(),
      orphansQueued: lead?.reaper.queued ?? 0,
      orphansReaped: lead?.reaper.reaped ?? 0,
    };
  }

  /**
   * Requests since the start of this server, by kind and outcome. Pings, answers to messages of the
   * leader, and requests that are carried to the leader are not counted.
   */
  requestsByKind(): readonly RequestSnapshot[] {
    return this.#requests.snapshot();
  }

  /**
   * Counts the blocks that wait for their deletion. With `collect` it first runs a round of garbage
   * collection. Undefined: this server does not lead, or does not collect garbage. Throws
   * NotLeaderError and WrongClusterError.
   */
  async garbage(collect: boolean): Promise<GarbageOfCluster | undefined> {
    const garbage = (collect ? this.#unfenced() : this.#leadership)?.garbage;
    if (garbage === undefined) return undefined;
    if (collect) await garbage.runNow();
    return { ...(await garbage.summary()), history: await this.history() };
  }

  /** Undefined: this server does not lead. */
  async history(): Promise<HistoryStatus | undefined> {
    return await this.#leadership?.past.history.status();
  }

  /**
   * Turns the past that is not needed into garbage, also the history that is older than `keepMs`.
   * Only the leader does anything. Throws WrongClusterError.
   */
  async sweepPast(keepMs?: number, onSwept?: (part: number) => void): Promise<void> {
    if (keepMs !== undefined) await this.#unfenced()?.past.history.expiry.shorten(keepMs);
    await this.#unfenced()?.past.sweeper.sweepNow(onSwept);
  }

  /** Throws NotLeaderError, WrongClusterError, and what `eraseGarbage` throws. */
  async eraseGarbage(): Promise<ErasedGarbage> {
    const { listCopies, replica } = this.#c;
    const lead = this.#unfenced();
    if (lead?.garbage === undefined || listCopies === undefined) throw new NotLeaderError(replica.leader());
    const { garbage, signal, past, registry, reaper, packLock } = lead;
    const nodes = (): ReturnType<typeof servingNodes> => servingNodes(registry);
    return await eraseGarbage({
      ...this.#c,
      garbage,
      signal,
      reaper,
      packLock,
      sweeper: past.sweeper,
      nodes,
      listCopies,
    });
  }

  /** None if this server does not lead. */
  async tiers(): Promise<TierStatus[]> {
    const registry = this.#leadership?.registry;
    return registry === undefined ? [] : await tierStatuses({ replica: this.#c.replica, registry });
  }

  /** Undefined if this server does not lead, or the cluster has no part in a mirror. */
  async mirror(): Promise<MirrorStatus | undefined> {
    const row = this.#leadership && (await readMirror(this.#c.replica.state));
    if (row === undefined || (takesWrites(row) && row.standbys.length === 0)) return undefined;
    return { row, nowMs: msOfInstant(this.#c.timers.wallTime()) };
  }

  /** The grace period in force. Undefined: this server does not lead. */
  async grace(): Promise<GraceStatus | undefined> {
    return await this.#leadership?.garbage?.grace();
  }

  /**
   * Changes a block node if the request has a change, and lists all block nodes. A refusal is an
   * answer, so it rejects only with unexpected errors.
   */
  blockNodes(request: BlockNodesRequest): Promise<BlockNodesReply> {
    const { replica, hasCopies } = this.#c;
    return leaderReply(replica, async () => {
      const { registry, signal } = this.#leading().lead;
      const cluster = await readCluster(replica.state);
      if (hasCopies === undefined || cluster === undefined) throw new NotLeaderError(replica.leader());
      return await manageAsJob(
        this.jobs,
        { replica, registry, hasCopies, replicas: cluster.replicas, signal },
        request,
      );
    });
  }

  /**
   * Raises the cluster level. A refusal is an answer, so it rejects only with unexpected errors.
   */
  upgrade(request: UpgradeRequest): Promise<UpgradeReply> {
    const { replica } = this.#c;
    const blockNodes = async (): Promise<ServerLevel[]> => {
      const { lead } = this.#leading();
      const ids = (await servingNodes(lead.registry)).flatMap(({ info }) => info?.id ?? []);
      return ids.map((id) => ({ id, levelMax: lead.nodeGate.levelMaxOf(id) }));
    };
    const sessions = (): Iterable<Session> => this.#leadership?.sessions.values() ?? [];
    return leaderReply(replica, () => raiseLevel({ replica, blockNodes, sessions }, request));
  }

  /**
   * Lets garbage collection delete the copies that it holds back. Only the leader does anything.
   */
  async releaseGarbage(): Promise<void> {
    await this.#unfenced()?.garbage?.brake.release();
  }

  /** The leadership, for a deletion that an operator asks for. Throws WrongClusterError. */
  #unfenced(): LeaderState | undefined {
    const fence = this.#leadership?.nodeGate.fence();
    if (fence !== undefined) throw new WrongClusterError(`nothing is deleted, because ${fence}`);
    return this.#leadership;
  }

  /** A doubt of the leader that its metadata belongs to the blocks. Undefined if it has none. */
  doubt(): string | undefined {
    return this.#leadership?.nodeGate.alarm() ?? this.#leadership?.garbage?.brake.alarm();
  }

  /** Why a schedule takes no snapshots. Undefined if all work, or if this server does not lead. */
  scheduleAlarm(): string | undefined {
    return this.#leadership?.past.scheduler.alarm();
  }

  /** Changes the clients if the request has a change, and lists them. */
  async clients(request: ClientsRequest): Promise<ClientsReply> {
    const connections = (): ClientConnection[] =>
      [...this.#streams].flatMap(({ remote, principal }) =>
        principal?.role === 'client' ? { name: principal.name, keyId: principal.keyId, remote } : [],
      );
    const flush = (): Promise<void> => this.flushMounts();
    const reply = await leaderReply(this.#c.replica, () =>
      manageClients({ ...this.#leading(), connections, flush }, request),
    );
    // A client with a path reads no moment from before its key, so it needs a new one.
    if (request.change !== undefined) this.#leadership?.past.ticker.changed();
    return reply;
  }

  /** At the leader: has mounts send their pending changes, but waits only briefly for them. */
  async flushMounts(): Promise<void> {
    const { replica, timers } = this.#c;
    const lead = this.#leadership;
    if (lead !== undefined) await flushHolders({ replica, timers, lead }, PATH_FLUSH_MS_MAX);
  }

  /** The clients as this replica knows them, in no order. */
  knownClients(): Promise<ClientRights[]> {
    return this.#context.clients.all();
  }

  /** Puts a change of the clients into force that did not come through `clients`. */
  async clientsChanged(): Promise<void> {
    await this.#context.clients.refresh();
    this.#leadership?.past.ticker.changed();
  }

  /** The sessions that `asker` may know of. Rejects only with unexpected errors. */
  sessions(request: SessionsRequest, asker: Principal | undefined): Promise<SessionsReply> {
    return leaderReply(this.#c.replica, () => listSessions(this.#leading(), request, asker));
  }

  /** A refusal is an answer, so it rejects only with unexpected errors. */
  restore(request: RestoreRequest): Promise<RestoreReply> {
    return leaderReply(this.#c.replica, () => manageRestore(this.#leading(), request));
  }

  /** Ends the session of a silent client. Throws FsError, and what Replica.propose throws. */
  async evict(session: number): Promise<void> {
    await evictSession(this.#leading(), session);
  }

  /** Throws NotLeaderError. */
  #leading(): LeaderContext {
    if (this.#leadership === undefined) throw new NotLeaderError(this.#c.replica.leader());
    return { ...this.#context, lead: this.#leadership };
  }

  #beginLeadership(term: number): void {
    if (this.#stopped) return;
    const { logger } = this.#c;
    logger.info({ term }, 'serving sessions as the leader');
    this.#leadership = new LeaderState(this.#c, { ...this.#options, term });
    this.#leadership.nodeGate.onFenced = () => {
      for (const stream of [...this.#streams]) stream.closeIfAttached();
    };
    if (!this.#knewLeader) this.#leadership.nodeGate.beginUnconfirmed();
    this.#knewLeader = true;
    this.#leadership.start();
  }

  #endLeadership(): void {
    const former = this.#leadership;
    if (former === undefined) return;
    this.#leadership = undefined;
    this.#c.logger.info({ term: former.term }, 'not the leader any more');
    former.close();
  }
}

/**
 * Closes a stream that begins while the server stops. It waits for the first request, because the
 * RPC server may still be setting up the stream.
 */
export function refuseStream(peer: RpcPeer<MetaReply>): RpcStreamHandler<MetaRequest, MetaReply> {
  return {
    onRequest: () => {
      peer.close();
      return Promise.resolve(undefined);
    },
    onClose: () => undefined,
  };
}

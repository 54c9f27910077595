import { hostname } from 'node:os';
import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { type ClusterReport, clusterReport } from '../../admin/health/cluster-report.ts';
import { progressText } from '../../admin/health/job-lines.ts';
import { deferred } from '../../base/async.ts';
import type { RequestSnapshot } from '../../base/request-stats.ts';
import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import { stampOf } from '../../core/namespace/identity.ts';
import { LEVEL_MAX } from '../../core/namespace/level.ts';
import { readCluster, readCounters } from '../../core/namespace/read.ts';
import { readRestoreStatus } from '../../core/namespace/restoration.ts';
import { blockRefusal } from '../../core/rules/client-rights.ts';
import type { KeyStatus, RequestCount, ServerChoices, ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import type { NodeInfo } from '../../gen/ringfs/v1/block.ts';
import { healthConnector } from '../../io/grpc/connectors.ts';
import { type AdminHandlers, GrpcServer, ListenError } from '../../io/grpc/server.ts';
import { AuditLog } from '../../io/log/audit-log.ts';
import { lockCode } from '../../io/os/lock-code.ts';
import { memoryStatus } from '../../io/os/memory-budget.ts';
import { jitterRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { limitHeapGrowth } from '../../io/unstable/heap-growth.ts';
import { isEnabled, logSwitches } from '../../io/unstable/switches.ts';
import type { Logger } from '../../ports/logger.ts';
import { JobProgress } from '../../ports/long-job.ts';
import type { Health, MetricFamily, MetricsSource } from '../../ports/metrics.ts';
import { afterHello } from '../../server/block/greeting.ts';
import { HealthMonitor } from '../../server/health/health-monitor.ts';
import { OwnHealth } from '../../server/health/own-health.ts';
import { changeMembers } from '../../server/meta/admin/change-members.ts';
import { forSender } from '../../server/meta/admin/manage-clients.ts';
import { RAFT_HEARTBEAT_TICKS, RAFT_TICK_MS } from '../../server/meta/limits.ts';
import { answerReadmit } from '../../server/meta/repair/readmit.ts';
import { watchedReplica } from '../../server/meta/watched-replica.ts';
import { CliError } from '../../text/cli-error.ts';
import { manageKeys } from '../keys/manage-keys.ts';
import { BlockRole } from './block-role.ts';
import { ClusterServices } from './cluster-services.ts';
import { enrolmentHandlers } from './enrolment-handlers.ts';
import { eraseStep, isErasure } from './erasure.ts';
import { FirstStart, StartStoppedError } from './first-start.ts';
import { garbageStep } from './garbage-step.ts';
import type { MetaRole } from './meta-role.ts';
import { refuseClone } from './refuse-clone.ts';
import { RiskMetrics } from './risk-metrics.ts';
import type { RoleComponents } from './role-components.ts';
import { ServerDisks } from './server-disks.ts';
import { keyProblem, noteKeys } from './server-keys.ts';
import { serverMetrics } from './server-metrics.ts';
import type { ServerOptions } from './server-options.ts';
import { SupervisedMeta } from './supervised-meta.ts';

/** The event loop's delay is the lateness of a timer with the interval of Raft's heartbeats. */
const LOOP_PROBE_MS = RAFT_HEARTBEAT_TICKS * RAFT_TICK_MS;

/** During a short start, a refused connection sends clients to another server at once. */
const SILENT_START_MS_MAX = 2_000;

const requestCounts = (role: 'meta' | 'block', requests: readonly RequestSnapshot[] = []): RequestCount[] =>
  requests.map(({ kind, latency }) => ({
    role,
    kind,
    count: latency.counts.reduce((sum, count) => sum + count, 0),
    totalMs: latency.sumMs,
  }));

/** A server process: its roles, composed with the adapters of this machine. */
export class ServerProcess implements MetricsSource {
  readonly #options: ServerOptions;
  readonly #logger: Logger;
  readonly #timers = new SystemTimers();
  readonly #audit: AuditLog;
  readonly #random = jitterRandom();
  readonly #eventLoop: IntervalHistogram = monitorEventLoopDelay({ resolution: LOOP_PROBE_MS });
  readonly #grpc: GrpcServer;
  readonly #disks: ServerDisks;
  readonly #ownHealth = new OwnHealth();
  readonly #monitor: HealthMonitor;
  readonly #services: ClusterServices;
  readonly #risks: RiskMetrics;
  readonly #startedMs: number;
  readonly #stopping = new AbortController();
  #firstStart: FirstStart | undefined;
  #listening: Promise<void> | undefined;
  #rebuild: JobProgress | undefined;
  #supervised: SupervisedMeta | undefined;
  #block: BlockRole | undefined;
  #state: 'starting' | 'running' | 'stopping' = 'starting';
  readonly #failure = deferred<string>();
  /** Resolves with a reason if the process can do nothing useful any more and should end. */
  readonly failed: Promise<string> = this.#failure.promise;

  /** `auditLogger` gets the lines of the audit log. */
  constructor(options: ServerOptions, logger: Logger, auditLogger: Logger) {
    this.#options = options;
    this.#logger = logger;
    this.#audit = new AuditLog({ timers: this.#timers, logger: auditLogger });
    this.#disks = new ServerDisks({
      timers: this.#timers,
      logger,
      isStalled: () => this.#meta?.replica.waitsForSpace === true,
    });
    const { keys, acceptsPlain = false } = options;
    if (keys !== undefined) noteKeys(keys, this.#audit);
    this.#grpc = new GrpcServer({ logger, keys, audit: this.#audit }, { acceptsPlain });
    this.#monitor = new HealthMonitor(
      {
        ...{ timers: this.#timers, logger, connector: healthConnector(), own: this.#ownHealth },
        replica: () => watchedReplica(this.#meta),
      },
      { id: options.id, clusterId: options.clusterId },
    );
    const report = (): Promise<ClusterReport> =>
      clusterReport([{ id: options.id, address: options.advertise }]);
    this.#risks = new RiskMetrics(this.#timers, report);
    this.#services = new ClusterServices(
      {
        ...{ timers: this.#timers, logger, signal: this.#stopping.signal, audit: this.#audit, report },
        meta: () => this.#meta,
        metaMembers: () => this.#metaMembers(),
      },
      options,
    );
    logSwitches(logger);
    limitHeapGrowth('server');
    this.#startedMs = this.#timers.nowMs();
  }

  /** Undefined while this server has no sound replica. */
  get #meta(): MetaRole | undefined {
    return this.#supervised?.supervisor.run;
  }

  /**
   * Recovers from disk and serves. Throws CliError, StartStoppedError, and the stores' errors for a
   * damaged directory.
   */
  async start(): Promise<void> {
    const meta = this.#options.roles.includes('meta');
    const firstStart = new FirstStart(
      { timers: this.#timers, logger: this.#logger },
      { ...this.#options, meta },
    );
    this.#firstStart = firstStart;
    this.#eventLoop.enable();
    this.#grpc.addAdmin(this.#adminHandlers(firstStart));
    this.#grpc.addHealth(this.#monitor.accept);
    const initialMembers = await firstStart.initialMembers(() => this.#listen());
    await this.#openRoles(firstStart, initialMembers);
    await refuseClone(this.#options);
    if (this.#supervised !== undefined && isEnabled('lock-code') && !lockCode()) {
      this.#logger.info({}, 'the program is not locked in memory; that needs a memlock limit of 256 MiB');
    }
    await this.#listen();
    await this.#supervised?.supervisor.start();
    this.#block?.start();
    this.#monitor.start();
    this.#services.start(this.#supervised !== undefined);
    this.#state = 'running';
  }

  /**
   * Interrupts a start that waits for other servers or for space, or rebuilds the block index. It
   * then rejects with StartStoppedError.
   */
  stopWaiting(): void {
    this.#firstStart?.stop();
    this.#stopping.abort(new StartStoppedError());
  }

  async #openRoles(firstStart: FirstStart, initialMembers: InitialMembers): Promise<void> {
    const { roles, data } = this.#options;
    const disks = this.#disks;
    await disks.start(data, roles, () => this.#listen(), this.#stopping.signal);
    this.#ownHealth.add({ disks: () => disks.disks(this.#block?.diskHealth) });
    if (roles.includes('block')) this.#options.onBlockDisk?.(disks.of('block'));
    const components: RoleComponents = {
      timers: this.#timers,
      random: this.#random,
      logger: this.#logger,
      audit: this.#audit,
      ownHealth: this.#ownHealth,
      health: this.#monitor,
      diskOf: disks.of,
      blockDisk: {
        id: disks.blockDiskId,
        keptBytes: () => (disks.blocksShareMetadataDisk ? (this.#meta?.replica.disk?.keptBytes ?? 0) : 0),
      },
      stopping: this.#stopping.signal,
      fail: this.#failure.resolve,
    };
    if (roles.includes('meta')) {
      this.#supervised = new SupervisedMeta(components, this.#options, firstStart, initialMembers);
    }
    if (roles.includes('block')) {
      this.#block = await BlockRole.open(components, this.#options, (...bytes) => this.#rebuilt(...bytes));
      this.#rebuild = undefined;
    }
    if (this.#supervised !== undefined) {
      this.#grpc.addMeta(this.#supervised.accept);
      this.#grpc.addRaft(this.#supervised);
    }
    const block = this.#block;
    if (block === undefined) return;
    const { clusterId } = this.#options;
    // Streams outlive the block server, which is replaced when a removed node is added again.
    this.#grpc.addBlock(({ principal, remote }) =>
      afterHello(
        clusterId,
        (...request) => block.server.serve(...request),
        (body) => {
          const reason = blockRefusal(body, principal, block.clients);
          if (reason !== undefined) {
            const refusal = { action: 'access', outcome: 'refused', target: body.$case, reason } as const;
            this.#audit.note({ ...refusal, who: principal, from: remote });
          }
          return reason;
        },
      ),
    );
  }

  /** A start that is busy with the block index listens early, so that `ringfs status` can tell. */
  #rebuilt(doneBytes: number, totalBytes: number): void {
    this.#rebuild ??= new JobProgress(this.#timers, totalBytes, doneBytes);
    this.#rebuild.doneBytes = doneBytes;
    // The start reports a failure when it listens itself.
    if (this.#timers.nowMs() - this.#startedMs >= SILENT_START_MS_MAX) this.#listen().catch(() => undefined);
  }

  #listen(): Promise<void> {
    this.#listening ??= this.#bind();
    return this.#listening;
  }

  async #bind(): Promise<void> {
    try {
      await this.#grpc.listen(this.#options.listen);
    } catch (error) {
      if (!(error instanceof ListenError)) throw error;
      throw new CliError(
        error.message,
        'another process uses the port, or this machine does not have the address; choose another with --listen',
      );
    }
  }

  #adminHandlers(firstStart: FirstStart): AdminHandlers {
    const refused = () => ({ result: { $case: 'refused', value: this.#withoutMetadata() } }) as const;
    return {
      ...enrolmentHandlers({
        meta: () => this.#meta,
        keys: this.#options.keys,
        timers: this.#timers,
        logger: this.#logger,
      }),
      status: () => this.status(),
      keys: async (request) => {
        const { id, keys } = this.#options;
        return manageKeys({ id, keys, logger: this.#logger, connections: this.#grpc.connections }, request);
      },
      changeMembers: async (request) =>
        this.#meta === undefined ? refused() : await changeMembers(this.#meta.voters, request),
      readmit: (request) => {
        const isDamaged = this.#supervised?.supervisor.report.state === 'waiting';
        return answerReadmit(
          this.#options,
          this.#meta?.replica ?? (isDamaged ? 'damaged' : undefined),
          request,
        );
      },
      checkReplica: async ({ index }) => {
        if (this.#supervised === undefined) throw new Error(this.#withoutMetadata());
        return await this.#supervised.check(index);
      },
      upgrade: async (request) => (await this.#meta?.server.upgrade(request)) ?? refused(),
      dump: async () => {
        if (this.#meta === undefined) throw new Error(this.#withoutMetadata());
        return await this.#meta.dumps.open();
      },
      garbage: (request) => {
        if (!isErasure(request)) return garbageStep({ meta: this.#meta, block: this.#block }, request);
        const isRunning =
          this.#state === 'running' && (this.#supervised === undefined || this.#meta !== undefined);
        return eraseStep({ meta: this.#meta, block: this.#block, timers: this.#timers, isRunning }, request);
      },
      manageBlockNodes: async (request) => {
        if (this.#meta !== undefined) return await this.#meta.server.blockNodes(request);
        const reason = this.#withoutMetadata();
        return { result: { $case: 'refused', value: { reason, hint: 'ask a server with the role meta' } } };
      },
      clients: async (request) =>
        this.#meta === undefined ? refused() : forSender(request, await this.#meta.server.clients(request)),
      sessions: async (request, { who }) => (await this.#meta?.server.sessions(request, who)) ?? refused(),
      ...this.#services.handlers(),
      restore: async (request) => (await this.#meta?.server.restore(request)) ?? refused(),
      bootstrap: async (request) => firstStart.answer(request),
    };
  }

  #withoutMetadata(): string {
    const { id, roles } = this.#options;
    if (roles.includes('meta')) return `${id} has not started yet, or is repairing its metadata`;
    return `${id} has no metadata; ask a server with the role meta`;
  }

  async status(): Promise<ServerStatus> {
    const { id, advertise, roles, clusterId, version } = this.#options;
    // The replica has no status before it has started.
    const raft = this.#meta?.replica.started === true ? this.#meta.replica.status() : undefined;
    const block = await this.#block?.server.info(true);
    const health = this.#health(block);
    return {
      id,
      pid: process.pid,
      host: hostname(),
      address: advertise,
      roles: [...roles],
      health: health.status,
      healthDetail: health.detail,
      clusterId,
      version,
      uptimeMs: Math.round(this.#timers.nowMs() - this.#startedMs),
      rssBytes: process.memoryUsage.rss(),
      memory: memoryStatus(),
      eventLoopP99Ms: Math.max(0, this.#eventLoop.percentile(99) / 1e6 - LOOP_PROBE_MS),
      raft: raft === undefined ? undefined : { ...raft, sessions: this.#meta?.server.stats().sessions ?? 0 },
      block,
      metaMembers: this.#metaMembers(),
      keys: this.#keyStatus(),
      requests: [
        ...requestCounts('meta', this.#meta?.server.requestsByKind()),
        ...requestCounts('block', this.#block?.server.requests()),
      ],
      metadataRoomBytes: this.#meta?.replica.disk?.ownBytes,
      clients: this.#meta?.server.clientCounts(),
      silentClients: this.#meta?.server.silentClients(),
      history: await this.#meta?.server.history(),
      tiers: (await this.#meta?.server.tiers()) ?? [],
      mirror: await this.#meta?.server.mirror(),
      jobs: this.#meta?.server.jobs.statuses() ?? [],
      choices: this.#choices(),
      levelMax: LEVEL_MAX,
      metadataRepair: this.#supervised?.supervisor.report.status(),
      ownHealth: this.#ownHealth.report(),
      gateway: this.#services.gateway.status(),
      findings: this.#monitor.findings(),
      ...(await this.#ofReplica()),
      ...(await this.#services.statusOfLeader()),
      // A leader that has just stepped down has no grace period to tell.
      grace: await this.#meta?.server.grace().catch(() => undefined),
    };
  }

  /** A server without metadata knows only addresses, which then stand for the names. */
  #metaMembers(): ServerStatus['metaMembers'] {
    if (this.#options.roles.includes('meta')) {
      return (this.#meta?.replica.members() ?? []).map(({ id, address }) => ({ id, address }));
    }
    return (this.#block?.metaServers ?? []).map((address) => ({ id: address, address }));
  }

  async #ofReplica(): Promise<Pick<ServerStatus, 'cluster' | 'votersGoal' | 'content' | 'restore'>> {
    const replica = this.#meta?.replica;
    if (replica?.started !== true) return {};
    const [{ inodes, allocatedBytes, blockBytes }, row] = await Promise.all([
      readCounters(replica.state),
      readCluster(replica.state),
    ]);
    return {
      cluster: row && stampOf(row, replica.appliedIndex()),
      restore: row?.restoration && (await readRestoreStatus(replica.state)),
      votersGoal: row?.votersGoal || undefined,
      content: { inodes, fileBytes: allocatedBytes, blockBytes },
    };
  }

  #choices(): ServerChoices {
    const { gcGraceMs, replicas, replicasChosen, peers } = this.#options;
    return { gcGraceMs, replicas: replicasChosen ? replicas : undefined, peers: peers.length };
  }

  #keyStatus(): KeyStatus | undefined {
    const { keys, acceptsPlain = false } = this.#options;
    // Lists judge keys and tokens by this answer, and a gateway may have read the file already.
    keys?.refresh(this.#logger);
    return (
      keys && {
        fingerprint: keys.fingerprint,
        oldFingerprint: keys.clusterKey?.fingerprints[1],
        certificateExpiresSec: Math.floor(keys.identity().expiresMs / 1000),
        acceptsPlain,
        plainConnections: this.#grpc.plainConnections,
      }
    );
  }

  async health(): Promise<Health> {
    const block = await this.#block?.server.info();
    const health = this.#health(block);
    return health.status === 'degraded' && this.#serves(block) ? { ...health, serves: true } : health;
  }

  /** Whether the other servers can count on this one for votes and for reads of blocks. */
  #serves(block: NodeInfo | undefined): boolean {
    if ((this.#disks.problem ?? this.#supervised?.supervisor.problem()) !== undefined) return false;
    const replica = this.#meta?.replica;
    const votes = replica?.leader() !== undefined && !replica.waitsForSpace;
    const isInRing = block?.joined === true && this.#block?.outage === undefined;
    return (this.#supervised === undefined || votes) && (block === undefined || isInRing);
  }

  async metrics(): Promise<readonly MetricFamily[]> {
    const [meta, block] = [this.#meta, this.#block];
    const status = await this.status();
    const own = serverMetrics({
      status,
      ...(meta && {
        meta: {
          server: meta.server.stats(),
          requests: meta.server.requestsByKind(),
          raft: meta.replica.counters.snapshot(),
        },
      }),
      ...(block && {
        blockRequests: block.server.requests(),
        skippedCopies: block.server.replication.skippedCopies,
      }),
    });
    return [...own, ...this.#risks.families(status.raft?.role === 'leader')];
  }

  #health(block: NodeInfo | undefined): Health {
    const waiting = this.#firstStart?.waiting ?? [];
    if (waiting.length > 0) {
      return { status: this.#state, detail: `waiting for ${waiting.join(', ')}: see the log of this server` };
    }
    if (this.#state === 'starting' && this.#rebuild !== undefined) {
      const progress = progressText(this.#rebuild.status('', false));
      return { status: 'starting', detail: `rebuilding the index of its blocks: ${progress}` };
    }
    if (this.#state !== 'running') return { status: this.#state, detail: this.#disks.waiting ?? '' };
    // A failed disk is the cause of the other problems.
    const cause = this.#disks.problem ?? this.#supervised?.supervisor.problem();
    if (cause !== undefined) return { status: 'degraded', detail: cause };
    const meta = this.#meta?.replica.health();
    if (meta !== undefined && meta.status !== 'ok') return meta;
    const problem = block === undefined ? undefined : this.#block?.problem(block);
    const detail =
      problem ??
      this.#options.diskProblem?.() ??
      this.#meta?.server.doubt() ??
      this.#meta?.server.scheduleAlarm() ??
      this.#meta?.withoutLeader(block !== undefined) ??
      keyProblem(this.#options.keys, this.#timers);
    return detail === undefined ? { status: 'ok', detail: '' } : { status: 'degraded', detail };
  }

  /** Completes running writes. Idempotent. */
  async stop(): Promise<void> {
    if (this.#state === 'stopping') return;
    this.#state = 'stopping';
    this.stopWaiting();
    await this.#services.gateway.close();
    this.#monitor.stop();
    this.#block?.quiesce();
    this.#meta?.quiesce();
    await this.#block?.stop();
    await this.#supervised?.supervisor.stop();
    await this.#block?.close();
    await this.#disks.stop();
    this.#grpc.close();
    this.#audit.close();
    this.#eventLoop.disable();
  }
}

import { assert } from '../../base/assert.ts';
import { errnoName, FsError } from '../../base/errno.ts';
import { type BlockId, type Ino, ROOT_INO } from '../../base/ids.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import { changeSetOfAnswer, recallOf } from '../../core/namespace/change-set.ts';
import { lockRequestedBy } from '../../core/namespace/operations.ts';
import type {
  ClientCounts,
  MetaReply,
  MetaRequest,
  StatFsReply,
  Topology,
} from '../../gen/ringfs/v1/meta.ts';
import type {
  Attr,
  Chunk,
  CommitOk,
  CommitRejected,
  CommitResult,
  KnownCluster,
  Op,
  SetLock,
} from '../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { Instant, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import {
  BlocksMissing,
  type CachedTree,
  type ChangeListener,
  type CommitOptions,
  type InodeChange,
  type KnownPast,
  type LockEvent,
  type MetaService,
  PreconditionFailed,
} from '../../ports/meta-service.ts';
import type { RpcConnector } from '../../ports/rpc.ts';
import type { MetaClientStats } from '../client-stats.ts';
import { Deadline } from '../deadline.ts';
import { CLIENT_CLOSE_WAIT_MS, CLIENT_GOODBYE_WAIT_MS, SESSION_CONFIRMED_MS_MAX } from '../limits.ts';
import type { Refusal } from '../refusal.ts';
import { RunningTime } from '../running-time.ts';
import { ClusterTime } from './cluster-time.ts';
import type { CommitBody } from './commit-entry.ts';
import { CommitQueue } from './commit-queue.ts';
import type { KnownServers } from './known-servers.ts';
import { LeaderConnection, type LeaderLink } from './leader-connection.ts';
import type { MetaConnection, MetaPush } from './leader-search.ts';
import { Lease } from './lease.ts';
import { Listeners } from './listeners.ts';
import { type CacheToken, type DirectoryPage, type Layout, MetaCache } from './meta-cache.ts';
import { MetaReads } from './meta-reads.ts';
import { MetaRequests } from './meta-requests.ts';
import { Packer } from './packer.ts';
import { PastTree } from './past-tree.ts';
import { Renumbering } from './renumbering.ts';
import type { ReplayPort } from './replay/cluster-access.ts';
import type { ReplayReport } from './replay/replay.ts';
import type { Adoption, UnsentChanges } from './replay/unsent.ts';
import { Session } from './session.ts';
import { SleepClock } from './sleep-clock.ts';
import { WorkAhead } from './work-ahead.ts';

export interface MetaClientComponents {
  readonly connector: RpcConnector<MetaRequest, MetaReply>;
  readonly timers: Timers;
  /**
   * Source of the session nonces. It must be seeded well, because two clients must not draw the
   * same 16 bytes.
   */
  readonly random: Random;
  readonly logger: Logger;
}

export interface MetaClientOptions {
  /** host:port of some metadata servers. The others are learned from them. */
  readonly addresses: readonly string[];
  /** Shown to people. Usually host:pid:mount point. */
  readonly clientName: string;
  /** Servers of other clusters are refused. Default: the first cluster that answers. */
  readonly clusterId?: string;
  /**
   * If the leader cannot be reached for FOLLOWERS_ASKED_AFTER_MS, a follower carries the stream to
   * it. Default true.
   */
  readonly followers?: boolean;
  /**
   * Changes in delegated directories are answered before the cluster has them, and `durable` waits
   * for the cluster. Default false: a change is durable when `commit` resolves.
   */
  readonly worksAhead?: boolean;
  /**
   * After the lease has ended, `past` answers from the cache for so long. Default 0: never. Not for
   * clients that work ahead.
   */
  readonly staleMsMax?: number;
  /** An operation without progress for this long throws ETIMEDOUT. Default 30,000 ms. */
  readonly operationTimeoutMs?: number;
}

/**
 * Client of the metadata cluster. Reads are answered from the leased cache if possible, and
 * otherwise by the leader. A commit takes effect at most once. Returned attributes and rows are
 * shared with the cache: do not change them.
 *
 * The cluster ends the session if this client is silent for SESSION_TTL_MS. Commits that were sent
 * and not answered then fail with EIO, because under a new session they could take effect twice.
 * Later commits use the new session. Changes that were answered ahead of the cluster are replayed.
 */
export class MetaClient implements MetaService {
  readonly #c: MetaClientComponents;
  readonly #timeoutMs: number;
  readonly #session: Session;
  readonly #time: ClusterTime;
  readonly #clock: SleepClock;
  readonly #runningTime: RunningTime;
  /** When the last request was sent whose answer has confirmed the session, by `#clock`. */
  #confirmedMs = 0;
  readonly #numbers = new Renumbering();
  readonly #lease: Lease;
  readonly #cache: MetaCache;
  readonly #past: PastTree | undefined;
  readonly #leader: LeaderConnection;
  #root: Ino = ROOT_INO;
  readonly #requests: MetaRequests;
  readonly #commits: CommitQueue;
  readonly #ahead: WorkAhead | undefined;
  readonly #reads: MetaReads;
  #onLoss: (inos: readonly Ino[], error: FsError) => void = () => undefined;
  #onRecovery: () => void = () => undefined;
  #namesEnd: () => Promise<void> = () => Promise.resolve();
  readonly #listeners: Listeners;
  /** The leader gets them with each ping, for `ringfs status`. */
  counts: (() => ClientCounts) | undefined;
  #commitCount = 0;
  #closed: Promise<void> | undefined;

  constructor(components: MetaClientComponents, options: MetaClientOptions) {
    const { timers, random, logger } = components;
    const { addresses, followers = true } = options;
    this.#c = components;
    this.#timeoutMs = options.operationTimeoutMs ?? CLIENT_OPERATION_TIMEOUT_MS_DEFAULT;
    this.#session = new Session(random, options);
    this.#listeners = new Listeners(logger);
    this.#time = new ClusterTime(timers);
    this.#clock = new SleepClock(timers);
    this.#runningTime = new RunningTime(timers);
    this.#lease = new Lease(timers, this.#clock, {
      onLost: (endMs) => {
        this.#past?.keep(this.#cache, endMs);
        this.#leaseChanged();
      },
      onGained: () => {
        this.#past?.forget();
        this.#leaseChanged();
      },
    });
    const { staleMsMax = 0 } = options;
    assert(staleMsMax === 0 || options.worksAhead !== true, 'a client that works ahead keeps its cache');
    if (staleMsMax > 0) this.#past = new PastTree(this.#clock, staleMsMax);
    this.#cache = new MetaCache(() => this.#lease.held);
    this.#leader = new LeaderConnection(
      { ...components, session: this.#session },
      {
        onUp: (link, sentMs, receivedMs) => this.#up(link, sentMs, receivedMs),
        onDown: () => this.#down(),
        onPing: (link, reply, sentMs, receivedMs) => {
          this.#session.sawIndex(reply.appliedIndex);
          if (reply.time !== undefined) this.#time.sample(reply.time, sentMs, receivedMs);
          this.#confirmedMs = this.#clock.at(sentMs);
          // A closing client does not extend its lease, so it caches no late replies.
          if (reply.leaseValid && this.#closed === undefined) {
            this.#lease.extend(this.#confirmedMs + link.hello.leaseTtlMs);
          }
          this.#commits.confirmed();
        },
        onPush: (connection, body) => this.#pushed(connection, this.#numbers.toLocal(body)),
        onSessionLost: (id) => this.#sessionLost(id),
        counts: () => this.counts?.(),
        unansweredBytes: () => this.#commits.bytesInFlight,
      },
      { addresses, relays: followers },
    );
    const cacheToken = (): CacheToken => this.#cache.token();
    this.#requests = new MetaRequests({
      leader: this.#leader,
      random,
      logger,
      cacheToken,
      numbers: this.#numbers,
    });
    this.#commits = new CommitQueue(
      { timers, random, logger, numbers: this.#numbers },
      {
        now: () => this.#time.now(),
        cacheToken,
        sawIndex: (index) => this.#session.sawIndex(index),
        // The cluster applies a queued commit before all changes that are answered from now on.
        onQueue: ({ ops }) => (this.#ahead === undefined ? () => undefined : this.#cache.changing(ops)),
        onSend: ({ ops }) => {
          const answered = this.#past?.sending();
          const changed = this.#cache.changing(ops);
          return () => {
            changed();
            answered?.();
          };
        },
        onAnswer: (body, result, token, abandoned) => this.#answered(body, result, token, abandoned),
        isConfirmed: () => this.#clock.nowMs() - this.#confirmedMs < SESSION_CONFIRMED_MS_MAX,
        refusal: ({ ops }) => this.#ahead?.log.replays.takeRefusal(ops),
        onNotLeader: (link, hint) => this.#leader.lost(link, 'not the leader any more', hint),
        onBroken: (link, reason) => this.#leader.lost(link, reason),
        onSessionUnknown: (link) => {
          this.#sessionLost(link.session);
          this.#leader.lost(link, 'session unknown');
        },
      },
    );
    if (options.worksAhead === true) this.#ahead = this.#makeWorkAhead(options.clientName);
    this.#reads = new MetaReads({
      cache: this.#cache,
      requests: this.#requests,
      ahead: this.#ahead,
      deadline: (what, signal) => this.#deadline(what, signal),
    });
    this.#leader.start();
  }

  #makeWorkAhead(clientName: string): WorkAhead {
    const { timers, logger } = this.#c;
    return new WorkAhead(
      { timers, logger, cache: this.#cache },
      {
        now: () => this.#time.now(),
        send: (batch, uploadAgain) => this.#commits.submitBatch(batch, uploadAgain),
        namesEnd: () => this.#namesEnd(),
        readLocks: async (wanted) => {
          const { value } = await this.#requests.ask(
            'getLock',
            { wanted },
            this.#deadline('setlk', undefined),
          );
          return value.alone?.locks;
        },
        onLocksLost: (ino) => this.#listeners.lock({ type: 'revoked', ino }),
        onForgotten: (inos) => {
          const change = { version: 0, dataChanged: true, removed: false };
          this.#listeners.changed(inos.map((ino) => ({ ino: ino as Ino, ...change })));
        },
        replay: this.#replayPort(clientName),
        onReplay: (inos) => {
          this.#dropAll();
          const change = { version: 0, dataChanged: true, removed: false, replayed: true };
          this.#listeners.changed(inos.map((ino) => ({ ino: ino as Ino, ...change })));
        },
        onReplayed: () => this.#commits.replayed(),
        onLost: (inos, error) => {
          // The cache contains the lost changes, and later ones that are based on them.
          this.#dropAll();
          this.#onLoss(inos as Ino[], error);
        },
      },
    );
  }

  /** A replay goes on while `close` waits for it. */
  #replayPort(clientName: string): ReplayPort {
    const { timers } = this.#c;
    return {
      timers,
      host: clientName.replace(/[:/].*/s, ''),
      ask: (question, value) =>
        this.#requests.ask(
          question,
          value,
          new Deadline(timers, CLIENT_OPERATION_TIMEOUT_MS_DEFAULT, 'replay'),
        ),
      submit: (body) => this.#commits.submitReplayed(body),
      swap: (a, b) => this.#numbers.swap(a, b),
      now: () => this.#time.now(),
      isClosed: () => this.#commits.closed,
      onProgress: () => this.#runningTime.progress(),
    };
  }

  // Reads -----------------------------------------------------------------------------------------

  lookup(parent: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Attr | undefined> {
    return this.#reads.lookup(parent, name, signal);
  }

  get cached(): CachedTree {
    return this.#reads.cached;
  }

  getattr(ino: Ino, signal?: AbortSignal): Promise<Attr> {
    return this.#reads.getattr(ino, signal);
  }

  readdir(
    ino: Ino,
    after: Uint8Array,
    limit: number,
    withAttrs: boolean,
    signal?: AbortSignal,
  ): Promise<DirectoryPage> {
    return this.#reads.readdir(ino, after, limit, withAttrs, signal);
  }

  getChunks(ino: Ino, first: number, count: number, signal?: AbortSignal): Promise<Layout> {
    return this.#reads.getChunks(ino, first, count, signal);
  }

  cachedChunks(file: Attr, first: number, count: number): readonly Chunk[] | undefined {
    return this.#reads.cachedChunks(file, first, count);
  }

  nextChunk(ino: Ino, first: number, signal?: AbortSignal): Promise<number | undefined> {
    return this.#reads.nextChunk(ino, first, signal);
  }

  references(ino: Ino, index: number): Promise<ReadonlyMap<BlockId, number>> {
    return this.#reads.references(ino, index);
  }

  getxattr(ino: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#reads.getxattr(ino, name, signal);
  }

  getxattrs(inos: readonly Ino[], name: Uint8Array, signal?: AbortSignal): Promise<readonly Uint8Array[]> {
    return this.#reads.getxattrs(inos, name, signal);
  }

  listxattr(ino: Ino, signal?: AbortSignal): Promise<readonly Uint8Array[]> {
    return this.#reads.listxattr(ino, signal);
  }

  statfs(signal?: AbortSignal): Promise<StatFsReply> {
    return this.#reads.statfs(signal);
  }

  past(): KnownPast | undefined {
    return this.#lease.held ? undefined : this.#past?.read();
  }

  async getLock(
    wanted: SetLock,
    signal?: AbortSignal,
  ): Promise<{ readonly held: SetLock; readonly ownSession: boolean } | undefined> {
    const deadline = this.#deadline('getlk', signal);
    const locks = this.#ahead?.locks;
    const own = locks?.conflicting(wanted);
    if (own !== undefined) return own === null ? undefined : { held: own, ownSession: true };
    if (locks?.isTelling(wanted.ino) === true) await deadline.race(this.#ahead!.log.flush());
    const { value } = await this.#requests.ask('getLock', { wanted }, deadline);
    return value.held === undefined ? undefined : { held: value.held, ownSession: value.ownSession };
  }

  async lockWaits(ino: Ino, ticket: number, signal?: AbortSignal): Promise<boolean> {
    const reply = await this.#requests.ask('lockWait', { ino, ticket }, this.#deadline('lock wait', signal));
    return reply.value.waiting;
  }

  /** Why no server could be reached. Undefined if one was, or if it is not known. */
  get connectionProblem(): string | undefined {
    return this.#leader.problem;
  }

  /** The metadata servers that this client knows now. */
  get servers(): Pick<KnownServers, 'addresses' | 'members'> {
    return this.#leader.servers;
  }

  /** Whether the cluster refuses the key of this client. */
  get refusal(): Refusal {
    return this.#leader.refusal;
  }

  /** The cluster as this client has last seen it. Undefined with servers of RingFS 0.1.0. */
  get stamp(): KnownCluster | undefined {
    return this.#session.known;
  }

  /** Known after the first `topology`. */
  get root(): Ino {
    return this.#root;
  }

  /** The members of the metadata cluster, and the block nodes. Throws FsError. */
  async topology(signal?: AbortSignal): Promise<Topology> {
    const reply = await this.#requests.ask('topology', {}, this.#deadline('topology', signal));
    this.#leader.learnTopology(reply.value);
    this.#root = (reply.value.rights?.subtree?.ino ?? ROOT_INO) as Ino;
    return reply.value;
  }

  // Commits ---------------------------------------------------------------------------------------

  async commit(
    ops: readonly Op[],
    options: CommitOptions = {},
  ): Promise<CommitOk & { readonly index: number }> {
    this.#commitCount++;
    if (this.#ahead !== undefined) {
      const ok = await this.#commitAhead(this.#ahead, ops, options);
      if (ok !== undefined) return ok;
    }
    const deadline = this.#deadline('commit', options.signal);
    const { preconditions = [], sameSession = false, uploadedAt } = options;
    // The commit must come after every change that was answered, so nothing is awaited in between.
    this.#ahead?.log.seal();
    const result = await this.#commits.submit({ ops, preconditions, uploadedAt, sameSession }, deadline);
    const lock = requestedLock(ops);
    if (lock !== undefined) this.#ahead?.locks.answered(lock);
    switch (result.body?.$case) {
      case 'ok':
        return { ...result.body.value, index: result.index };
      case 'rejected':
        throw rejection(result.body.value);
      case 'missingBlocks':
        throw new BlocksMissing(result.body.value.blockIds.length);
      default:
        throw new FsError('EIO', `a commit was answered with ${result.body?.$case ?? 'nothing'}`);
    }
  }

  /** Returns undefined if the cluster has to decide. */
  async #commitAhead(
    ahead: WorkAhead,
    ops: readonly Op[],
    options: CommitOptions,
  ): Promise<(CommitOk & { readonly index: number }) | undefined> {
    if (this.#closed !== undefined) throw new FsError('EIO', 'the client is closed');
    const race = (work: Promise<void>): Promise<void> => this.#deadline('commit', options.signal).race(work);
    const alone = (options.preconditions ?? []).length === 0;
    const chunk = alone ? ahead.neededChunk(ops, options) : undefined;
    if (chunk !== undefined) await this.getChunks(chunk.ino, chunk.index, 1, options.signal);
    const withXattrs = alone ? ahead.neededXattrs(ops) : undefined;
    if (withXattrs !== undefined) await this.listxattr(withXattrs, options.signal);
    while (ahead.log.full) await race(ahead.log.progress());
    const refusal = ahead.log.replays.takeRefusal(ops);
    if (refusal !== undefined) throw refusal;
    const lock = requestedLock(ops);
    const preparing = lock && ahead.locks.prepare(lock);
    if (preparing !== undefined) await race(preparing);
    const ok = lock === undefined ? alone && ahead.apply(ops, options) : ahead.locks.decide(lock);
    if (ok) return { results: ok.results, touched: ok.touched, index: this.#session.seenIndex };
    await race(ahead.prepare(ops));
    if (lock === undefined && options.sameSession === true) await race(ahead.locks.confirmed(ops));
    return undefined;
  }

  async durable(signal?: AbortSignal): Promise<void> {
    if (this.#ahead === undefined) return;
    const { log } = this.#ahead;
    const { losses } = log;
    await this.#deadline('fsync', signal).race(log.flush());
    log.check(losses);
  }

  /** The pending changes, for another client to `adopt`. See ChangeLog.unsent. */
  unsent(): UnsentChanges | undefined {
    this.#ahead?.keepNames();
    return this.#numbers.toCluster(this.#ahead?.log.unsent());
  }

  /** Closes at once, and sends nothing more. Call it in the turn in which `unsent` was stored. */
  abandon(): void {
    this.#ahead?.log.abandon();
    this.#closed ??= Promise.resolve();
    this.#commits.close();
    this.#lease.drop();
    this.#leader.close();
    this.#runningTime.close();
  }

  /** Needs `worksAhead`. Throws FsError if the replay makes no progress; then close the client. */
  adopt(unsent: UnsentChanges, adoption: Adoption, signal?: AbortSignal): Promise<ReplayReport> {
    assert(this.#ahead !== undefined, 'a replay needs a client that works ahead');
    return this.#deadline('replay', signal).race(this.#ahead.log.adopt(unsent, adoption));
  }

  answersAhead(attr: Attr): boolean {
    return this.#lease.held && this.#ahead?.owns(attr) === true;
  }

  packInto(blocks: BlockService): void {
    if (this.#ahead === undefined) return;
    this.#ahead.log.packer = new Packer({ ...this.#c, blocks, seenIndex: () => this.#session.seenIndex });
  }

  packs(attr: Attr): boolean {
    return this.#ahead?.log.packer?.ready === true && this.answersAhead(attr);
  }

  mayKeepNames(directory: Ino): boolean {
    return this.#ahead?.delegations.delegationOf(directory) !== undefined;
  }

  onNamesEnd(listener: () => Promise<void>): void {
    this.#namesEnd = listener;
  }

  onLoss(listener: (inos: readonly Ino[], error: FsError) => void): void {
    this.#onLoss = listener;
  }

  onRecovery(listener: () => void): void {
    this.#onRecovery = listener;
  }

  // The rest of the port --------------------------------------------------------------------------

  now(): Instant {
    return this.#time.now();
  }

  seenIndex(): number {
    return this.#session.seenIndex;
  }

  onChange(listener: ChangeListener): void {
    this.#listeners.onChange(listener);
  }

  onLocks(listener: (event: LockEvent) => void): void {
    this.#listeners.onLocks(listener);
  }

  watches(ino: Ino): boolean {
    return this.#lease.held && this.#cache.has(ino);
  }

  /** Whether a change of the inode was answered, and the cluster does not have it yet. */
  hasPendingChange(ino: Ino): boolean {
    return this.#ahead?.log.touches(ino) ?? false;
  }

  setOpenInodesProbe(probe: (inos: readonly Ino[]) => Promise<readonly Ino[]>): void {
    this.#listeners.setOpenInodesProbe(probe);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  stats(): MetaClientStats {
    const size = this.#cache.size;
    return {
      leader: this.#leader.link?.address,
      session: this.#session.id,
      leaderChanges: this.#leader.changes,
      relayed: this.#leader.relayed,
      leaseHeld: this.#lease.held,
      requests: this.#requests.sent,
      retries: this.#requests.retries,
      followerReads: this.#requests.relayed,
      commits: this.#commitCount,
      commitResends: this.#commits.resends,
      commitsPending: this.#commits.pending,
      unknownOutcomes: this.#commits.unknownOutcomes,
      delegations: this.#ahead?.delegations.size ?? 0,
      delegationsRecalled: this.#ahead?.recalls ?? 0,
      changesAhead: this.#ahead?.log.changes ?? 0,
      locksAhead: this.#ahead?.locks.decided ?? 0,
      locksUntold: this.#ahead?.locks.untold ?? 0,
      changesPending: this.#ahead?.log.pending ?? 0,
      changesLost: this.#ahead?.log.losses ?? 0,
      changesReplayed: this.#ahead?.log.replays.replayed ?? 0,
      conflicts: this.#ahead?.log.replays.conflicts ?? 0,
      batches: this.#ahead?.log.batches ?? 0,
      cacheHits: this.#reads.hits,
      cacheMisses: this.#reads.misses,
      recalls: this.#cache.recalls,
      cachedAttrs: size.attrs,
      cachedDentries: size.dentries,
      cachedExtents: size.extents,
    };
  }

  // Internals -------------------------------------------------------------------------------------

  #deadline(what: string, signal: AbortSignal | undefined): Deadline {
    if (this.#closed !== undefined) throw new FsError('EIO', 'the client is closed');
    return new Deadline(this.#runningTime, this.#timeoutMs, what, signal, this.#leader.refusal);
  }

  #up(link: LeaderLink, sentMs: number, receivedMs: number): void {
    this.#time.newServer();
    if (link.recovered) this.#epochEnded();
    if (link.hello.time !== undefined) this.#time.sample(link.hello.time, sentMs, receivedMs);
    this.#confirmedMs = this.#clock.at(sentMs);
    this.#commits.connected(link);
    this.#ahead?.connected();
    this.#listeners.lock({ type: 'reconnected' });
    this.topology().catch((error: unknown) => {
      this.#c.logger.debug({ err: error }, 'fetching the topology failed');
    });
  }

  #down(): void {
    this.#ahead?.disconnected();
    this.#commits.disconnected();
    if (this.#lease.held) this.#lease.drop();
    else this.#dropAll();
  }

  #sessionLost(id: number): void {
    if (this.#session.lost(id)) {
      this.#c.logger.warn({ session: id }, 'the cluster has ended the session');
      this.#ahead?.sessionLost();
      this.#commits.sessionLost(id);
      this.#listeners.lock({ type: 'lost' });
    }
  }

  /**
   * The session has ended, and the cluster is in another epoch now, after a restore or a forced
   * recovery. Must be called before the commits are sent under the new session. Closed files of the
   * pending changes are kept as copies, and nothing is applied by inode number or version.
   */
  #epochEnded(): void {
    this.#c.logger.warn({}, 'the cluster was restored or recovered; files that are open here are stale');
    this.#ahead?.epochEnded();
    this.#commits.epochEnded();
    this.#past?.forget();
    this.#dropAll();
    this.#onRecovery();
  }

  #leaseChanged(): void {
    const ahead = this.#ahead;
    ahead?.keepNames();
    this.#cache.resetExcept((attr) => ahead?.owns(attr) === true);
    this.#listeners.changed(undefined, (ino) => this.#cache.has(ino));
  }

  #dropAll(): void {
    this.#cache.reset();
    this.#listeners.changed(undefined);
  }

  #pushed(connection: MetaConnection, body: MetaPush): void {
    if (body.$case === 'recall') {
      const { recallId, inodes } = body.value;
      this.#cache.recall(inodes);
      this.#listeners.changed(inodes.map((i) => ({ ...i, ino: i.ino as Ino })));
      connection.send({ $case: 'recallAck', value: { recallId } });
    } else if (body.$case === 'openInodesQuery') {
      const { queryId, inos } = body.value;
      void this.#listeners.openAmong(inos as Ino[]).then((open) => {
        const value = this.#numbers.toCluster({ queryId, open });
        if (connection.open) connection.send({ $case: 'openInodesReply', value });
      });
    } else if (body.$case === 'lockGranted') {
      this.#listeners.lock({ type: 'granted', ...body.value });
    } else if (body.$case === 'granted') {
      this.#ahead?.granted(body.value);
    } else if (body.$case === 'recallDelegations') {
      void this.#ahead?.recalled(body.value);
    } else if (body.$case === 'notLeader') {
      const link = this.#leader.link;
      if (link?.connection === connection) this.#leader.lost(link, 'not the leader any more', body.value);
    }
  }

  #answered(
    { ops }: CommitBody,
    result: CommitResult,
    token: CacheToken | undefined,
    abandoned: boolean,
  ): void {
    if (result.body?.$case !== 'ok') return;
    const changes = changeSetOfAnswer(ops, result.body.value, result.edits);
    this.#cache.apply(changes, token);
    this.#ahead?.applied(ops, changes);
    this.#past?.changed(changes.inodes.map(({ attr }) => attr.ino));
    // The caller of an abandoned commit does not know its outcome. So listeners are notified as of
    // a change by another client.
    if (abandoned) this.#listeners.changed(changes.inodes.map(recallOf) as InodeChange[]);
  }

  async #close(): Promise<void> {
    this.#ahead?.log.seal();
    await this.#commits.drain(CLIENT_CLOSE_WAIT_MS);
    this.#commits.close();
    this.#lease.drop();
    await this.#sayGoodbye();
    this.#leader.close();
    this.#runningTime.close();
  }

  /** Ends the session. If that fails, nothing is lost: the session expires after SESSION_TTL_MS. */
  async #sayGoodbye(): Promise<void> {
    const { link } = this.#leader;
    if (link === undefined) return;
    try {
      await link.connection.call({ $case: 'goodbye', value: {} }, { silenceMs: CLIENT_GOODBYE_WAIT_MS });
    } catch (error) {
      this.#c.logger.debug({ err: error }, 'signing off failed');
    }
  }
}

function requestedLock(ops: readonly Op[]): SetLock | undefined {
  return ops.length === 1 ? lockRequestedBy(ops[0]!) : undefined;
}

function rejection(rejected: CommitRejected): Error {
  if (rejected.errno === 0) return new PreconditionFailed(rejected.current);
  return new FsError(errnoName(rejected.errno), rejected.detail === '' ? undefined : rejected.detail);
}

import { assert } from '../../base/assert.ts';
import { deferred } from '../../base/async.ts';
import { FsError } from '../../base/errno.ts';
import { type Ino, ROOT_INO, SNAPSHOT_NAMES_INO } from '../../base/ids.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import { changeSetOfAnswer, recallOf } from '../../core/namespace/change-set.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type {
  ClientCounts,
  MetaReply,
  MetaRequest,
  Topology,
  TopologyRequest,
} from '../../gen/ringfs/v1/meta.ts';
import type { ClientRights, CommitResult } from '../../gen/ringfs/v1/namespace.ts';
import type { InodeChange } from '../../ports/meta-service.ts';
import type { PeerHealthExchange } from '../../ports/peer-health.ts';
import type { ValuesOf } from '../../ports/rpc.ts';
import { RunningTime } from '../../ports/running-time.ts';
import { Deadline } from '../deadline.ts';
import { CLIENT_CALL_SILENCE_MS, SESSION_CONFIRMED_MS_MAX } from '../limits.ts';
import { atomically } from '../state/intent-log.ts';
import { SessionRecords } from '../state/session.ts';
import { type CacheToken, MetaCache } from './cache/meta-cache.ts';
import { StaleCache } from './cache/stale-cache.ts';
import type { CommitBody, Entry } from './commits/commit-entry.ts';
import { CommitQueue, type CommitQueueHooks } from './commits/commit-queue.ts';
import type { WindowPosition } from './commits/commit-window.ts';
import { ClusterTime } from './connection/cluster-time.ts';
import { LeaderConnection, type LeaderLink } from './connection/leader-connection.ts';
import type { MetaConnection, MetaPush } from './connection/leader-search.ts';
import { Lease } from './connection/lease.ts';
import type { MetaQuestion } from './connection/meta-requests.ts';
import { MetaRequests } from './connection/meta-requests.ts';
import { Renumbering } from './connection/renumbering.ts';
import { Session } from './connection/session.ts';
import { SleepClock } from './connection/sleep-clock.ts';
import { Listeners } from './listeners.ts';
import type { MetaClientComponents, MetaClientOptions } from './options.ts';
import { Credit } from './quota/credit.ts';
import type { ReplayPort } from './replay/cluster-access.ts';
import { WriteBehind } from './write-behind/write-behind.ts';

/**
 * The parts of a MetaClient, and what each event from the cluster means for them: a connection, a
 * lease or a session that begins or ends, a recall, the answer to a commit.
 */
export class ClientState {
  readonly session: Session;
  /** See `MetaService.host`. */
  readonly host: string;
  readonly time: ClusterTime;
  readonly runningTime: RunningTime;
  readonly numbers: Renumbering;
  readonly lease: Lease;
  readonly cache: MetaCache;
  readonly stale: StaleCache | undefined;
  readonly leader: LeaderConnection;
  readonly requests: MetaRequests;
  readonly commits: CommitQueue;
  readonly credit: Credit;
  /** Undefined if this client never works ahead. Without delegations, it passes each change on. */
  readonly writeBehind: WriteBehind | undefined;
  readonly listeners: Listeners;
  /** Undefined without an intent log. */
  readonly records: SessionRecords | undefined;
  root: Ino = ROOT_INO;
  hasPath = false;
  /** See `MetaService.blockCredit`. It counts while the lease is held. */
  blockCredit = 0;
  /** See `MetaService.sparesMetadata`. */
  sparesMetadata = false;
  /** See `MetaService.isReadOnly`. */
  isReadOnly = false;
  /** See `MetaClient.exchangeHealth`. */
  peers: PeerHealthExchange | undefined;
  /** No call may begin any more. */
  closing = false;
  /** Recoveries of the cluster that this client has met. */
  recoveries = 0;
  readonly #c: MetaClientComponents;
  readonly #timeoutMs: number;
  readonly #isHard: MetaClientOptions['isHard'];
  readonly #clock: SleepClock;
  /** When the last request was sent whose answer has confirmed the session, by `#clock`. */
  #confirmedMs = 0;
  readonly #firstLink = deferred();
  readonly connectedOnce: Promise<void> = this.#firstLink.promise;

  constructor(
    components: MetaClientComponents,
    options: MetaClientOptions,
    counts: () => ClientCounts | undefined,
  ) {
    const { timers, random, logger } = components;
    const { addresses, followers = true } = options;
    this.#c = components;
    this.host = options.clientName.replace(/[:/].*/s, '');
    this.#timeoutMs = options.operationTimeoutMs ?? CLIENT_OPERATION_TIMEOUT_MS_DEFAULT;
    this.#isHard = options.isHard;
    this.records = components.intents && new SessionRecords(components.intents);
    this.numbers = new Renumbering(components.intents);
    this.#learnRights(this.records?.client?.rights);
    this.session = new Session(random, options);
    this.listeners = new Listeners(logger);
    this.time = new ClusterTime(timers);
    this.#clock = new SleepClock(timers);
    this.runningTime = new RunningTime(timers);
    this.lease = new Lease(timers, this.#clock, {
      onLost: (endMs) => {
        this.stale?.keep(this.cache, endMs);
        this.#leaseChanged();
      },
      onGained: () => {
        this.stale?.forget();
        this.#leaseChanged();
      },
    });
    const { staleMsMax = 0 } = options;
    const mayWorkAhead = options.worksAhead === true || options.mayWorkAhead === true;
    assert(staleMsMax === 0 || !mayWorkAhead, 'a client that works ahead keeps its cache');
    if (staleMsMax > 0) this.stale = new StaleCache(this.#clock, staleMsMax);
    const leaseHeld = (): boolean => {
      this.leader.rest.use();
      return this.lease.held;
    };
    this.cache = new MetaCache(
      leaseHeld,
      options.cache,
      (ino) => this.writeBehind?.log.touches(ino) === true,
    );
    this.leader = new LeaderConnection(
      { ...components, session: this.session },
      {
        onUp: (link, sentMs, receivedMs) => this.#up(link, sentMs, receivedMs),
        onDown: () => this.#down(),
        onPing: (link, reply, sentMs, receivedMs) => {
          this.session.sawIndex(reply.appliedIndex);
          this.session.sawLevel(reply.level);
          this.sparesMetadata = reply.spareMetadata === true;
          this.isReadOnly = reply.readOnly === true;
          this.peers?.follow(reply.verdict);
          if (reply.time !== undefined) this.time.sample(reply.time, sentMs, receivedMs);
          this.#confirmedMs = this.#clock.at(sentMs);
          // A closing client does not extend its lease, so it caches no late replies.
          if (reply.leaseValid && !this.closing) {
            this.blockCredit = reply.blockCredit ?? 0;
            if (this.writeBehind !== undefined) this.writeBehind.log.sharesPacks = reply.sharedPacks === true;
            this.lease.extend(this.#confirmedMs + link.hello.leaseTtlMs);
          }
          this.commits.proceed();
        },
        onPush: (connection, body) => this.#pushed(connection, this.numbers.toLocal(body)),
        onSessionLost: (id) => this.#sessionLost(id),
        counts,
        peers: () => this.peers?.report(),
        // Only mounts work ahead.
        mayRest: () => mayWorkAhead && this.#hasNothingOpen(counts()),
        unansweredBytes: () => this.commits.bytesInFlight,
      },
      { addresses, relays: followers },
    );
    this.requests = new MetaRequests({
      leader: this.leader,
      random,
      logger,
      cacheToken: () => this.cache.token(),
      numbers: this.numbers,
    });
    this.commits = new CommitQueue({ timers, random, logger, numbers: this.numbers }, this.#commitHooks());
    this.credit = this.#makeCredit();
    if (mayWorkAhead) this.writeBehind = this.#makeWriteBehind(options);
  }

  /** Only a hello tells the leader, so the client connects again. Never rejects. */
  async workAhead(): Promise<void> {
    assert(this.writeBehind !== undefined, 'the client may work ahead');
    if (this.session.worksAhead || this.closing) return;
    this.session.workAhead();
    // A search may have sent its hello already. If it fails for so long, its next hello is new.
    const link = await this.leader.ready(this.deadline('hello', undefined)).catch(() => undefined);
    if (link !== undefined) this.leader.lost(link, 'write-behind begins');
  }

  /** A call that is under way may be opening a file. */
  #hasNothingOpen({ openFiles = 0, unsentBytes = 0 }: Partial<ClientCounts> = {}): boolean {
    return openFiles + unsentBytes + this.requests.inFlight + this.commits.pending === 0;
  }

  #commitHooks(): CommitQueueHooks {
    return {
      now: () => this.time.now(),
      cacheToken: () => this.cache.token(),
      takeLocksAhead: () => this.writeBehind?.slices.takeLocks(),
      sawIndex: (index) => this.session.sawIndex(index),
      // The cluster applies a queued commit before all changes that are answered from now on.
      onQueue: ({ ops }) => {
        this.leader.wake();
        return this.writeBehind === undefined ? () => undefined : this.cache.changing(ops);
      },
      onSend: ({ ops }) => {
        const answered = this.stale?.sending();
        const changed = this.cache.changing(ops);
        return () => {
          changed();
          answered?.();
        };
      },
      onAnswer: (body, result, token, abandoned) => this.#answered(body, result, token, abandoned),
      isConfirmed: () => this.#clock.nowMs() - this.#confirmedMs < SESSION_CONFIRMED_MS_MAX,
      hasStranded: () => this.writeBehind?.log.replaying === true,
      refusal: ({ ops, guard, uid }) =>
        guard?.refusal() ?? this.writeBehind?.log.replays.takeRefusal(ops, uid),
      onNotLeader: (link, hint) => this.leader.lost(link, 'not the leader any more', hint),
      onBroken: (link, reason) => this.leader.lost(link, reason),
      onNumbered: (entry, window) => this.#recordNumber(entry, window),
      onSessionUnknown: (link) => {
        this.#sessionLost(link.session);
        this.leader.lost(link, 'session unknown');
      },
    };
  }

  #recordNumber(entry: Entry, { session, nextSequence, lastBatch }: WindowPosition): void {
    const { intents } = this.#c;
    const lastIno = this.writeBehind?.delegations.lastIno ?? 0;
    atomically(intents, () => {
      entry.body.recorder?.numbered(entry);
      this.records?.window.update({
        session,
        nextSequence,
        lastBatch,
        lastIno,
        seenIndex: this.session.seenIndex,
      });
    });
    intents?.assertCommitted();
  }

  #recordSession(): void {
    const { clusterId, id: session, nonce } = this.session.ticket;
    if (session === 0) return;
    const servers = [...this.leader.servers.members];
    this.records?.session.update({ clusterId, session, nonce, cluster: this.session.known, servers });
  }

  #makeCredit(): Credit {
    return new Credit(this.#c.timers, {
      deadline: (signal) => this.deadline('quota', signal),
      ask: (want, deadline) => this.requests.ask('wantCredit', want, deadline).then(({ value }) => value),
      flushChanges: async () => await this.writeBehind?.log.flush(),
      hasPendingChange: (directory) => this.writeBehind?.log.touches(directory) === true,
    });
  }

  #makeWriteBehind({ keptBytesMax }: MetaClientOptions): WriteBehind {
    const { timers, logger, intents } = this.#c;
    return new WriteBehind(
      { timers, logger, cache: this.cache, credit: this.credit, intents, keptBytesMax },
      {
        now: () => this.time.now(),
        seenIndex: () => this.session.seenIndex,
        isWaiting: () => this.requests.inFlight + this.commits.pending > 0,
        undecided: () => this.commits.undecided,
        commits: this.commits,
        upgrade: (value) => this.#tell(this.leader.link?.connection, { $case: 'reclaim', value }),
        paused: () => void this.#tell(this.leader.link?.connection, { $case: 'paused', value: {} }),
        level: () => this.session.known?.level ?? LEVEL.base,
        want: async (request) => {
          if (!this.session.worksAhead) return;
          try {
            await this.ask('wantDelegation', request, 'commit');
          } catch (error) {
            logger.debug({ err: error, ino: request.ino }, 'asking for a delegation failed');
          }
        },
        readLocks: (wanted) => this.ask('getLock', { wanted }, 'setlk'),
        onLocksLost: (ino) => this.listeners.lock({ type: 'revoked', ino }),
        onTimeSlice: (directories) => this.listeners.onTurn(directories),
        onForgotten: (inos) => this.listeners.forgotten(inos),
        replay: this.#replayPort(),
        onReplay: (inos) => {
          this.dropAll();
          this.listeners.forgotten(inos, { replayed: true });
        },
        onLost: (inos, error) => {
          // The cache contains the lost changes, and later ones that are based on them.
          this.dropAll();
          this.listeners.onLoss(inos as Ino[], error);
        },
      },
      this.#c.parts,
    );
  }

  /** A replay goes on while `close` waits for it. */
  #replayPort(): ReplayPort {
    const { timers, logger } = this.#c;
    return {
      timers,
      logger,
      host: this.host,
      ask: (question, value) =>
        this.requests.ask(
          question,
          value,
          new Deadline(timers, CLIENT_OPERATION_TIMEOUT_MS_DEFAULT, 'replay'),
        ),
      submit: (body) => this.commits.submitReplayed(body),
      swap: (a, b) => this.numbers.swap(a, b),
      onDisplaced: (ino, original) => {
        const owners = this.writeBehind!.locks.displaced(ino);
        this.listeners.lock({ type: 'displaced', ino, original, owners });
      },
      now: () => this.time.now(),
      isClosed: () => this.commits.closed,
      onProgress: () => this.runningTime.progress(),
    };
  }

  /** Throws EIO if the client is closed. */
  deadline(what: string, signal: AbortSignal | undefined): Deadline {
    if (this.closing) throw new FsError('EIO', 'the client is closed');
    return new Deadline(this.runningTime, this.#timeoutMs, what, signal, this.leader.refusal, this.#isHard);
  }

  /** Asks the leader within the time of one operation. `what` names that. Throws FsError. */
  async ask<Q extends MetaQuestion>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
    what: string,
    signal?: AbortSignal,
  ): Promise<ValuesOf<MetaReply>[Q]> {
    return (await this.requests.ask(question, value, this.deadline(what, signal))).value;
  }

  /** The members of the metadata cluster, and the block nodes. Throws FsError. */
  async topology(signal?: AbortSignal, request: TopologyRequest = {}): Promise<Topology> {
    const reply = await this.ask('topology', request, 'topology', signal);
    this.leader.learnTopology(reply);
    this.#recordSession();
    this.#learnRights(reply.rights);
    if (reply.rights !== undefined) this.#c.onRights?.(reply.rights);
    return reply;
  }

  #learnRights(rights: ClientRights | undefined): void {
    this.hasPath = rights?.subtree !== undefined;
    this.root = (rights?.subtree?.ino ?? ROOT_INO) as Ino;
  }

  #up(link: LeaderLink, sentMs: number, receivedMs: number): void {
    this.#c.onSession?.(this.session.ticket);
    this.time.newServer();
    if (link.recovered) this.#epochEnded();
    // Until here, a successor would meet the end of the last session and epoch by itself.
    this.#recordSession();
    this.#firstLink.resolve();
    if (link.hello.time !== undefined) this.time.sample(link.hello.time, sentMs, receivedMs);
    this.#confirmedMs = this.#clock.at(sentMs);
    this.credit.connected(link.hello.hasQuotas === true);
    // A new leader must know the hand-over of a restore before the commit of that restore.
    this.listeners.onConnected();
    this.commits.connected(link);
    // An earlier worker may have had delegations.
    if (this.session.worksAhead || this.#c.intents?.isInherited === true) this.writeBehind?.connected();
    this.listeners.lock({ type: 'reconnected' });
    this.topology(undefined, { withoutNodes: true }).catch((error: unknown) => {
      this.#c.logger.debug({ err: error }, 'fetching the topology failed');
    });
  }

  #down(): void {
    this.writeBehind?.disconnected();
    this.commits.disconnected();
    this.credit.disconnected();
    if (this.lease.held) this.lease.drop();
    else this.dropAll();
  }

  #sessionLost(id: number): void {
    if (this.session.lost(id)) {
      this.#c.logger.warn({ session: id }, 'the cluster has ended the session');
      this.writeBehind?.sessionLost();
      this.commits.sessionLost(id);
      this.listeners.lock({ type: 'lost' });
    }
  }

  /**
   * The session has ended, and the cluster is in another epoch now, after a restore or a forced
   * recovery. Must be called before the commits are sent under the new session. Closed files of the
   * pending changes are kept as copies, and nothing is applied by inode number or version.
   */
  #epochEnded(): void {
    this.#c.logger.warn({}, 'the cluster was restored or recovered; files that are open here are stale');
    this.recoveries++;
    this.writeBehind?.epochEnded();
    this.commits.epochEnded();
    this.stale?.forget();
    this.dropAll();
    this.listeners.onRecovery();
  }

  #leaseChanged(): void {
    const writeBehind = this.writeBehind;
    writeBehind?.keepNames();
    this.cache.resetExcept((attr) => writeBehind?.owns(attr) === true);
    this.listeners.changed(undefined, (ino) => this.cache.has(ino));
  }

  dropAll(): void {
    this.cache.reset();
    this.listeners.changed(undefined);
  }

  #pushed(connection: MetaConnection, body: MetaPush): void {
    if (body.$case === 'recall') {
      const { recallId, inodes } = body.value;
      this.cache.recall(inodes);
      const changes = inodes.filter(({ ino }) => ino !== SNAPSHOT_NAMES_INO);
      this.listeners.changed(changes.map((i) => ({ ...i, ino: i.ino as Ino })));
      connection.send({ $case: 'recallAck', value: { recallId } });
    } else if (body.$case === 'readsNoted') {
      this.cache.readsNoted(body.value.reads);
      this.listeners.onReads(body.value.reads.map(({ ino }) => ino as Ino));
    } else if (body.$case === 'openInodesQuery') {
      const { queryId, inos } = body.value;
      void this.listeners.openAmong(inos as Ino[]).then((open) => {
        const value = this.numbers.toCluster({ queryId, open });
        if (connection.open) connection.send({ $case: 'openInodesReply', value });
      });
    } else if (body.$case === 'lockGranted') {
      this.listeners.lock({ type: 'granted', ...body.value });
    } else if (body.$case === 'finishReleases') {
      const { id, ino } = body.value;
      void this.listeners
        .finishReleases(ino as Ino)
        .then(() => this.#tell(connection, { $case: 'releasesFinished', value: { id } }));
    } else if (body.$case === 'granted') {
      // A grant can overtake the answer to the hello. It ends with all others when that arrives.
      if (this.leader.link?.connection === connection) this.writeBehind?.granted(body.value);
    } else if (body.$case === 'recallDelegations') {
      void this.writeBehind?.recalled(body.value);
    } else if (body.$case === 'look') {
      const looked = this.writeBehind?.downgrades.flushCallback(body.value);
      void looked?.then((value) => this.#tell(connection, { $case: 'looked', value }));
    } else if (body.$case === 'recallCredit') {
      void this.credit
        .recalled(body.value)
        .then((value) => this.#tell(connection, { $case: 'returnCredit', value }));
    } else if (body.$case === 'reclaimed') {
      this.writeBehind?.downgrades.upgraded(body.value);
    } else if (body.$case === 'notLeader') {
      const link = this.leader.link;
      if (link?.connection === connection) this.leader.lost(link, 'not the leader any more', body.value);
    }
  }

  /** Sends a request that means nothing on another connection. Resolves with false if it fails. */
  async #tell(
    connection: MetaConnection | undefined,
    body: NonNullable<MetaRequest['body']>,
  ): Promise<boolean> {
    try {
      const reply = await connection?.call(this.numbers.toCluster(body), {
        silenceMs: CLIENT_CALL_SILENCE_MS,
      });
      return reply?.$case === body.$case;
    } catch (error) {
      this.#c.logger.debug(
        { err: error, request: body.$case },
        'a request about a loan, credit or lock has failed',
      );
      return false;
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
    this.cache.apply(changes, token);
    this.writeBehind?.applied(ops, changes);
    this.stale?.changed(changes.inodes.map(({ attr }) => attr.ino));
    // The caller of an abandoned commit does not know its outcome. So listeners are notified as of
    // a change by another client.
    if (abandoned) this.listeners.changed(changes.inodes.map(recallOf) as InodeChange[]);
  }
}

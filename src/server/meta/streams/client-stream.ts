import { FsError } from '../../../base/errno.ts';
import { CALLS_IN_FLIGHT_MAX } from '../../../base/limits.ts';
import type { RequestStats } from '../../../base/request-stats.ts';
import { hasPieces, knowsPieces } from '../../../core/namespace/level.ts';
import {
  ADMIN_ACCESS,
  accessRefusal,
  META_ACCESS,
  type Principal,
  principalOf,
  uriOf,
} from '../../../core/rules/access.ts';
import type { Deed } from '../../../core/rules/audit.ts';
import { metaRequest } from '../../../core/rules/meta.ts';
import { check } from '../../../core/rules/rule.ts';
import { ChangesUpTo } from '../../../gen/ringfs/v1/journal.ts';
import type {
  FinishReleases,
  Granted,
  Hello,
  LockGranted,
  Look,
  MetaReply,
  MetaRequest,
  OpenInodesQuery,
  Recall,
  RecallDelegations,
  Reclaimed,
} from '../../../gen/ringfs/v1/meta.ts';
import type { ClientRights, KnownCluster, NoteReads } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import type { RecallCredit } from '../../../gen/ringfs/v1/usage.ts';
import type { Audit, AuditPeer } from '../../../ports/audit.ts';
import { onBehalfOf } from '../../../ports/audit.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RpcError, type RpcPeer, type RpcStreamHandler } from '../../../ports/rpc.ts';
import { AccessError, RevokedError } from '../access/access-error.ts';
import {
  checkCluster,
  checkHistory,
  checkRelease,
  checkRestored,
  helloReply,
  sessionOf,
} from '../handlers/hello.ts';
import { openInodesReply } from '../handlers/open-inodes-reply.ts';
import { pingObserver, pingSession } from '../handlers/ping.ts';
import { recallAck } from '../handlers/recall-ack.ts';
import { handle } from '../handlers/table.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { Session, SessionLink } from '../leader/sessions/sessions.ts';
import { NotLeaderError } from '../replica/replica.ts';
import type {
  LeaderContext,
  ReplyBody,
  RequestBody,
  ServerContext,
  SessionContext,
} from '../requests/context.ts';
import { Relay } from './relay.ts';
import { notLeaderReply, outcomeOf, requestFailure } from './request-failure.ts';

/** Plain counters of all streams. */
export interface RequestCounters {
  requests: number;
  /** Answered with an error or NotLeader. */
  failed: number;
  notLeader: number;
  overloaded: number;
}

export interface ClientStreamComponents {
  readonly peer: RpcPeer<MetaReply>;
  readonly server: ServerContext;
  readonly logger: Logger;
  readonly audit?: Audit | undefined;
  readonly counters: RequestCounters;
  readonly stats: RequestStats;
  readonly onClosed: (stream: ClientStream) => void;
}

export interface ClientStreamOptions {
  readonly callsInFlightMax?: number;
}

const HELLO_EXPECTED = 'the first message must be a hello';

/** These two have no reply, because they answer messages of the leader. */
const isAnswered = ({ $case }: RequestBody): boolean => $case !== 'recallAck' && $case !== 'openInodesReply';

/** The duration of such a request says nothing about the server. */
const waitsForChanges = (body: RequestBody): boolean =>
  body.$case === 'readChanges' && body.value.upTo === ChangesUpTo.NEXT;

const revoked = ({ name }: Principal): string =>
  `client ${name} was revoked, or has a newer key, or is suspended since a recovery or by its directory`;

/** A cluster that has never had a client has revoked none. That is the case of a new standby. */
const withoutRights = (principal: Principal, { version }: { readonly version: number }): string =>
  version === 0
    ? `client ${principal.name} is unknown to this cluster, which has no clients; a standby or a restored backup needs its own: ringfs client add`
    : revoked(principal);

interface Attached {
  readonly lead: LeaderState;
  readonly session: Session;
}

/**
 * The stream of one client. It attaches the session of the client and passes requests to their
 * handlers. A faulty message ends at most this stream.
 */
export class ClientStream implements RpcStreamHandler<MetaRequest, MetaReply>, SessionLink {
  readonly remote: string;
  readonly #c: ClientStreamComponents;
  readonly #callsInFlightMax: number;
  readonly #contexts = {
    member: () => this.#member(),
    leader: () => this.#leader(),
    session: () => this.#session(),
  };
  readonly #noteDone = (deed: Deed, login?: Login): void =>
    this.#c.audit?.note({ ...deed, ...onBehalfOf(login, this.#auditPeer), outcome: 'done' });
  #observer = false;
  /** Of an observer. Any member answers its hello, so the leader checks this with the requests. */
  #known: KnownCluster | undefined;
  /** The client whose stream a follower carries to this server. */
  #carried: Principal | undefined;
  /** A hello that opens a session is in progress. */
  #opening = false;
  #attached: Attached | undefined;
  /** Set while this server carries the stream to the leader. */
  #relay: Relay | undefined;
  #inFlight = 0;
  #closed = false;
  /** The session that the stream had at its end. */
  #abandoned: Session | undefined;

  constructor(components: ClientStreamComponents, options: ClientStreamOptions = {}) {
    this.#c = components;
    this.remote = components.peer.remote;
    this.#callsInFlightMax = options.callsInFlightMax ?? CALLS_IN_FLIGHT_MAX;
  }

  /** The peer that sends the requests. Undefined without keys. */
  get principal(): Principal | undefined {
    return this.#carried ?? this.#c.peer.principal;
  }

  /** The rights of a client with a key of its own. */
  get #rights(): ClientRights | undefined {
    const { principal } = this;
    return principal?.role === 'client' ? this.#c.server.clients.rightsOf(principal) : undefined;
  }

  get isReadOnly(): boolean {
    return this.#rights?.readOnly === true;
  }

  get root(): number | undefined {
    return this.#rights?.subtree?.ino;
  }

  /** Ends the stream of a client that was revoked. Returns whether it did. */
  closeIfRevoked(): boolean {
    const { principal } = this;
    if (principal?.role !== 'client' || this.#rights !== undefined) return false;
    this.#noteRefusal('session', revoked(principal));
    this.close();
    return true;
  }

  closeIfAttached(): void {
    if (this.#attached !== undefined) this.close();
  }

  /** Whether this server carries the stream to the leader. */
  get relayed(): boolean {
    return this.#relay !== undefined;
  }

  recall(recall: Recall): void {
    this.#c.peer.push({ $case: 'recall', value: recall });
  }

  query(query: OpenInodesQuery): void {
    this.#c.peer.push({ $case: 'openInodesQuery', value: query });
  }

  lockGranted(granted: LockGranted): void {
    this.#c.peer.push({ $case: 'lockGranted', value: granted });
  }

  finishReleases(question: FinishReleases): void {
    this.#c.peer.push({ $case: 'finishReleases', value: question });
  }

  granted(granted: Granted): void {
    this.#c.peer.push({ $case: 'granted', value: granted });
  }

  look(look: Look): void {
    this.#c.peer.push({ $case: 'look', value: look });
  }

  reclaimed(reclaimed: Reclaimed): void {
    this.#c.peer.push({ $case: 'reclaimed', value: reclaimed });
  }

  recallCredit(recall: RecallCredit): void {
    this.#c.peer.push({ $case: 'recallCredit', value: recall });
  }

  readsNoted(note: NoteReads): void {
    this.#c.peer.push({ $case: 'readsNoted', value: note });
  }

  recallDelegations(recall: RecallDelegations): void {
    this.#c.peer.push({ $case: 'recallDelegations', value: recall });
  }

  /**
   * Ends the stream. If leadership has ended, it first sends the address of the new leader, if that
   * is known.
   */
  close(): void {
    if (this.#closed) return;
    if (this.#attached?.lead.active === false) this.#c.peer.push(notLeaderReply(this.#c.server.replica));
    this.onClose();
    this.#c.peer.close();
  }

  onClose(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#attached?.lead.active === true) this.#abandoned = this.#attached.session;
    this.#detach();
    this.#endRelay();
    this.#c.onClosed(this);
    this.#finishRestores();
  }

  /** A request in flight may be the commit that gives a restored tree its place. */
  #finishRestores(): void {
    if (this.#inFlight === 0) void this.#abandoned?.handOvers?.runAll(this.#c.logger);
  }

  /** Never rejects. */
  async onRequest(body: RequestBody): Promise<ReplyBody | undefined> {
    this.#c.counters.requests++;
    // A request of a later protocol version can have an unknown body, which is decoded as
    // undefined.
    if ((body as RequestBody | undefined) === undefined) {
      return this.#failed(undefined, new FsError('EINVAL', 'unknown request'));
    }
    const refused =
      body.$case === 'changeQuota' && body.value.onBehalf !== undefined
        ? accessRefusal(ADMIN_ACCESS, 'changeOnBehalf', this.principal)
        : accessRefusal(META_ACCESS, body.$case, this.principal);
    if (refused !== undefined) return this.#failed(body, new AccessError('EACCES', refused));
    // A hello waits until the list of clients is known.
    if (body.$case !== 'hello' && this.closeIfRevoked()) return undefined;
    if (this.#c.peer.isOverloaded === true && isAnswered(body) && body.$case !== 'ping') {
      return this.#failed(body, new FsError('EAGAIN', 'the requests in flight have too many bytes'));
    }
    if (this.#relay !== undefined && body.$case !== 'hello') return this.#forward(this.#relay, body);
    try {
      check(metaRequest, body);
      // These requests keep the session alive, and commits of other sessions wait for them. So they
      // are answered at once, even if too many requests are in flight.
      const immediate = this.#immediate(body);
      if (immediate !== 'not immediate') return immediate;
    } catch (error) {
      const reply = this.#failed(body, error);
      return isAnswered(body) ? reply : undefined;
    }
    if (this.#inFlight >= this.#callsInFlightMax) {
      return this.#failed(body, new FsError('EAGAIN', `${this.#inFlight} requests in flight`));
    }
    this.#inFlight++;
    const { stats, server } = this.#c;
    const startMs = server.timers.nowMs();
    let reply: ReplyBody;
    try {
      reply = await this.#dispatch(body);
    } catch (error) {
      reply = this.#failed(body, error);
    }
    this.#inFlight--;
    this.#finishRestores();
    if (!waitsForChanges(body)) stats.note(body.$case, server.timers.nowMs() - startMs, outcomeOf(reply));
    return reply;
  }

  /** Never rejects. */
  async #forward(relay: Relay, body: RequestBody): Promise<ReplyBody | undefined> {
    try {
      return await relay.request(body);
    } catch (error) {
      if (!(error instanceof RpcError)) return this.#failed(body, error);
      this.#c.logger.debug(
        { err: error, remote: this.remote },
        'a client stream was closed, because its stream to the leader has ended',
      );
      this.close();
      return undefined;
    }
  }

  /** Answers the requests that never wait. */
  #immediate(body: RequestBody): ReplyBody | undefined | 'not immediate' {
    switch (body.$case) {
      case 'ping':
        return {
          $case: 'ping',
          value: this.#observer ? pingObserver(this.#c.server) : pingSession(this.#session(), body.value),
        };
      case 'recallAck':
        return void recallAck(this.#session(), body.value);
      case 'openInodesReply':
        return void openInodesReply(this.#session(), body.value);
      default:
        return 'not immediate';
    }
  }

  /** Throws, or rejects. */
  #dispatch(body: RequestBody): Promise<ReplyBody> {
    switch (body.$case) {
      case 'hello':
        return this.#hello(body.value);
      case 'ping':
      case 'recallAck':
      case 'openInodesReply':
        throw new FsError('EINVAL', `${body.$case} has no handler`);
      default:
        return handle(body, this.#contexts);
    }
  }

  /** The context of a request that every member answers. Throws FsError EPROTO before a hello. */
  #member(): ServerContext {
    if (!this.#observer && this.#attached === undefined) throw new FsError('EPROTO', HELLO_EXPECTED);
    return { ...this.#c.server, rights: this.#rights };
  }

  async #hello(hello: Hello): Promise<ReplyBody> {
    const { server } = this.#c;
    const cluster = await server.cluster();
    checkRelease(hello, cluster);
    checkCluster(hello, cluster);
    await this.#identify(hello, cluster);
    // A relay that is opened now would never be closed, and its hello would take the session.
    this.#checkOpen();
    this.#endRelay();
    if (hello.observer) {
      this.#observer = true;
      this.#known = hello.known;
      return { $case: 'hello', value: helloReply(server, 0, cluster) };
    }
    if (hello.relay && server.leadership() === undefined) {
      const relayed = await this.#helloToLeader(hello);
      if (relayed !== undefined) return relayed;
    }
    const lead = this.#lead();
    await checkHistory({ ...server, lead, known: hello.known }, cluster);
    // Every session relies on these.
    await lead.quotas.table.ready();
    await lead.mirror.load();
    const id = await this.#sessionOf({ ...server, lead }, hello);
    // The client may have attached its session to a newer stream, if this one has ended. The
    // session must stay there.
    this.#checkOpen();
    if (this.#attached !== undefined && this.#attached.session.id !== id) this.#detach();
    this.#observer = false;
    this.#attached = { lead, session: lead.sessions.attach(id, this, hello) };
    if (!knowsPieces(hello) && hasPieces(await server.cluster())) {
      // The level was raised during the hello.
      this.close();
      this.#checkOpen();
    }
    const quotas = lead.quotas.isEnforcing && { hasQuotas: true };
    return { $case: 'hello', value: { ...helloReply(server, id, cluster), ...quotas } };
  }

  readonly #checkOpen = (): void => {
    if (this.#closed) throw new FsError('EPIPE', 'the stream has ended');
  };

  /**
   * Finds out who says hello. Throws FsError EACCES if that client was revoked, or never added. A
   * follower may not know a new client yet, so it sends the client to the leader.
   */
  async #identify(hello: Hello, cluster: ClusterRow | undefined): Promise<void> {
    const { peer, server } = this.#c;
    if (peer.principal?.role === 'server' && hello.principal !== undefined) {
      this.#carried = principalOf(hello.principal);
    }
    const { principal } = this;
    checkRestored(hello, cluster, principal);
    if (principal?.role !== 'client') return;
    if (this.#rights === undefined) await server.clients.refresh();
    if (this.#rights !== undefined) return;
    if (hello.observer) throw new AccessError('EACCES', withoutRights(principal, server.clients.table));
    this.#lead();
    await server.replica.readBarrier();
    await server.clients.refresh();
    if (this.#rights === undefined) {
      throw new RevokedError('EACCES', withoutRights(principal, server.clients.table));
    }
  }

  /**
   * Opens or finds the session of a hello. A stream that has a session cannot open another one.
   * Sessions outlive their streams, so one client could otherwise use up all sessions of the
   * cluster.
   */
  async #sessionOf(ctx: LeaderContext, hello: Hello): Promise<number> {
    const current = this.#attached?.session;
    const opens = hello.session === 0;
    if (opens && (this.#opening || current?.expired === false)) {
      throw new FsError('EPROTO', 'this stream has a session already');
    }
    this.#opening ||= opens;
    try {
      return await sessionOf(ctx, hello, this.principal);
    } finally {
      if (opens) this.#opening = false;
    }
  }

  /**
   * Sends a hello to the leader and returns the answer. If the leader accepts the hello, this
   * server carries the stream to it from then on. Undefined: the leader is unknown, or cannot be
   * reached.
   */
  async #helloToLeader(hello: Hello): Promise<ReplyBody | undefined> {
    const { logger, peer } = this.#c;
    const { connector, replica, timers } = this.#c.server;
    const leader = replica.leader();
    if (connector === undefined || leader === undefined || leader.id === replica.id) return undefined;
    this.#detach();
    const relay = new Relay({ connector, timers, peer, onClose: () => this.close() });
    this.#relay = relay;
    let reply: ReplyBody | undefined;
    try {
      const { principal } = this;
      const carried = principal === undefined ? {} : { principal: uriOf(principal) };
      reply = await relay.open({ ...hello, ...carried }, leader.address);
    } catch (error) {
      logger.debug({ err: error, leader: leader.address }, 'a client could not be carried to the leader');
    }
    if (reply?.$case === 'hello') {
      logger.info(
        { client: hello.client, remote: this.remote, leader: leader.id },
        'carrying a client to the leader',
      );
    } else if (this.#relay === relay) this.#endRelay();
    return reply;
  }

  #endRelay(): void {
    this.#relay?.close();
    this.#relay = undefined;
  }

  /** Throws NotLeaderError. */
  #lead(): LeaderState {
    const lead = this.#c.server.leadership();
    if (lead === undefined) throw new NotLeaderError(this.#c.server.replica.leader());
    lead.check();
    return lead;
  }

  /** The context of a request that only the leader answers. An observer needs no session for it. */
  #leader(): LeaderContext {
    if (!this.#observer) return this.#session();
    return { ...this.#member(), lead: this.#lead(), known: this.#known, noteDone: this.#noteDone };
  }

  /**
   * The context of a request that needs a session. Throws NotLeaderError, FsError ESTALE if the
   * session has expired, and EPROTO before a hello.
   */
  #session(): SessionContext {
    const lead = this.#lead();
    const attached = this.#attached;
    if (attached === undefined) {
      throw new FsError('EPROTO', this.#observer ? 'an observer has no session' : HELLO_EXPECTED);
    }
    const { session } = attached;
    if (session.expired) throw new FsError('ESTALE', `session ${session.id} has expired`);
    if (attached.lead !== lead || session.link !== this) throw new NotLeaderError(undefined);
    lead.sessions.touch(session);
    const noteRefused = (reason: string): void => this.#noteRefusal('commit', reason);
    return {
      ...this.#c.server,
      lead,
      session,
      rights: this.#rights,
      noteRefused,
      noteDone: this.#noteDone,
      checkOpen: this.#checkOpen,
    };
  }

  #detach(): void {
    const attached = this.#attached;
    this.#attached = undefined;
    attached?.lead.sessions.detach(attached.session, this);
  }

  get #auditPeer(): AuditPeer {
    const via = this.#carried && this.#c.peer.principal?.name;
    return { who: this.principal, from: this.remote, via };
  }

  #noteRefusal(target: string, reason: string): void {
    this.#c.audit?.note({ action: 'access', target, outcome: 'refused', reason, ...this.#auditPeer });
  }

  #failed(body: RequestBody | undefined, error: unknown): ReplyBody {
    const { counters, logger, server } = this.#c;
    const { reply, level } = requestFailure(error, server.replica);
    counters.failed++;
    if (reply.$case === 'notLeader') counters.notLeader++;
    if (error instanceof FsError && error.code === 'EAGAIN') counters.overloaded++;
    if (error instanceof AccessError) this.#noteRefusal(body?.$case ?? 'unknown', error.reason);
    const fields = {
      request: body?.$case ?? 'unknown',
      remote: this.remote,
      session: this.#attached?.session.id ?? 0,
      err: error,
    };
    logger[level](fields, 'request failed');
    return reply;
  }
}

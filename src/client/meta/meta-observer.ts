import { ERRNO } from '../../base/errno.ts';
import { Patience } from '../../base/patience.ts';
import type { Random } from '../../base/random.ts';
import { LEVEL_MAX } from '../../core/namespace/level.ts';
import type {
  BlockNodeReport,
  BlockNodeReportReply,
  MetaReply,
  MetaRequest,
  ReadPoint,
  RequestError,
  StatFsReply,
  Topology,
} from '../../gen/ringfs/v1/meta.ts';
import type { BlockCopy, BlockNodeInfo, KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import type { FormsReply, FormsRequest, TiersReply, TiersRequest } from '../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { BodyOf, RpcConnection, RpcConnector, ValuesOf } from '../../ports/rpc.ts';
import { KnownServers } from './connection/known-servers.ts';
import type { MetaQuestion } from './connection/meta-requests.ts';
import { mayBeOutdated, serverRefusal } from './connection/server-release.ts';
import { RegistryCopy } from './registry-copy.ts';

const CALL_TIMEOUT_MS = 2_000;
/**
 * Attempts for one request. They suffice for the usual five members, and for some redirects during
 * an election.
 */
const ATTEMPTS_MAX = 8;

type Reply = NonNullable<BodyOf<MetaReply>>;
type Request = NonNullable<BodyOf<MetaRequest>>;

/** The leader has metadata that does not describe the blocks of this node, or is too old. */
export class ReportRefused extends Error {
  override readonly name = 'ReportRefused';
}

/** The request is invalid, or the key does not allow it. Another attempt is useless. */
export class RequestRefused extends Error {
  override readonly name = 'RequestRefused';
}

interface Components {
  readonly connector: RpcConnector<MetaRequest, MetaReply>;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Asked before each attempt. Only a leader that continues this history judges blocks. */
  readonly pin?: { expected(): KnownCluster | undefined } | undefined;
}

interface Options {
  /** Observers of one process may share what they learn of the servers. */
  readonly addresses: readonly string[] | KnownServers;
  readonly name: string;
  readonly clusterId: string;
}

/**
 * Talks to the metadata cluster without a session. Block nodes report themselves in this way, and
 * learn of each other. Followers ask for read points.
 */
export class MetaObserver {
  readonly #components: Components;
  readonly #options: Options;
  readonly #servers: KnownServers;
  readonly #closing = new AbortController();
  #connection: RpcConnection<MetaRequest, MetaReply> | undefined;
  /** What the hello of the connection has named. */
  #expected: KnownCluster | undefined;
  #registry = RegistryCopy.NONE;
  #next = 0;
  readonly #patience = new Patience();

  constructor(components: Components, options: Options) {
    this.#components = components;
    this.#options = options;
    const { addresses } = options;
    this.#servers = addresses instanceof KnownServers ? addresses : new KnownServers(addresses);
  }

  /** Reports this block node to the leader. Throws ReportRefused, and if no leader answers. */
  async report(
    node: BlockNodeInfo,
    details: Omit<BlockNodeReport, 'node'> = {},
  ): Promise<BlockNodeReportReply> {
    const known = this.#registry;
    const reply = await this.#ask('blockNodeReport', {
      node,
      levelMax: LEVEL_MAX,
      ...details,
      registry: known.version,
    });
    this.#registry = known.after(reply.nodes, reply.registry);
    if (reply.members !== undefined) this.#servers.setMembers(reply.members.addresses);
    return { ...reply, nodes: this.#registry.nodes };
  }

  /**
   * Tells the leader which copies a block node has. Resolves with the number of them that are
   * condemned now. Throws if no leader answers.
   */
  async reconcile(copies: readonly BlockCopy[]): Promise<number> {
    return (await this.#ask('reconcileBlocks', { copies: [...copies] })).condemned;
  }

  /** The index from which on a follower may answer reads. Throws if no leader answers. */
  async readPoint(): Promise<ReadPoint> {
    return await this.#ask('readPoint', {});
  }

  /** For each block, whether a file refers to it now. Throws if no leader answers. */
  async knownBlocks(blockIds: readonly Uint8Array[]): Promise<readonly boolean[]> {
    return (await this.#ask('knownBlocks', { blockIds: [...blockIds] })).known;
  }

  /** Throws if no leader answers. A change may have taken effect then. */
  async forms(request: FormsRequest): Promise<FormsReply> {
    return await this.#ask('forms', request);
  }

  /** Throws if no leader answers. A change may have taken effect then. */
  async tiers(request: TiersRequest): Promise<TiersReply> {
    return await this.#ask('tiers', request);
  }

  async topology(): Promise<Topology> {
    return await this.#ask('topology', {});
  }

  /** Of the whole tree. Throws if no leader answers. */
  async statFs(): Promise<StatFsReply> {
    return await this.#ask('statFs', {});
  }

  /** Pending requests reject. */
  close(): void {
    this.#closing.abort(new Error('closed'));
    this.#disconnect();
  }

  #disconnect(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  async #ask<Q extends MetaQuestion>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
  ): Promise<ValuesOf<MetaReply>[Q]> {
    const reply = await this.#call({ $case: question, value } as Request);
    if (reply.$case === 'error') {
      // Another of the known addresses may lead the right cluster.
      this.#disconnect();
      throw new ReportRefused(reply.value.message);
    }
    if (reply.$case !== question) throw new Error(`unexpected answer ${reply.$case}`);
    return reply.value as ValuesOf<MetaReply>[Q];
  }

  async #call(body: Request): Promise<Reply> {
    const { signal } = this.#closing;
    let last: unknown;
    let hint: string | undefined;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      signal.throwIfAborted();
      const expected = this.#components.pin?.expected();
      try {
        const connection = await this.#connect(hint, expected);
        const reply = await this.#timed(connection, body);
        if (reply.$case === 'error' && reply.value.errno === ERRNO.EXDEV) return reply;
        if (reply.$case === 'error') throw errorOf(reply.value);
        if (reply.$case !== 'notLeader') return reply;
        hint = reply.value.leaderAddress === '' ? undefined : reply.value.leaderAddress;
        last = new Error('the metadata cluster has no leader');
      } catch (error) {
        this.#components.logger.trace({ err: error }, 'a metadata server did not answer');
        last = error;
        hint = undefined;
      }
      this.#disconnect();
      if (hint === undefined) {
        await this.#components.timers.sleep(20 + this.#components.random.below(80), signal);
      }
    }
    throw last;
  }

  async #timed(connection: RpcConnection<MetaRequest, MetaReply>, body: Request): Promise<Reply> {
    const { timers } = this.#components;
    const sentMs = timers.nowMs();
    const silenceMs = this.#patience.limitMs(CALL_TIMEOUT_MS);
    const reply = await connection.call(body, { silenceMs, signal: this.#closing.signal });
    this.#patience.note(timers.nowMs() - sentMs);
    return reply;
  }

  async #connect(
    hint: string | undefined,
    known: KnownCluster | undefined,
  ): Promise<RpcConnection<MetaRequest, MetaReply>> {
    const isCurrent = known?.identity === this.#expected?.identity && known?.epoch === this.#expected?.epoch;
    if (this.#connection?.open === true && hint === undefined && isCurrent) return this.#connection;
    this.#disconnect();
    const { name, clusterId } = this.#options;
    const { addresses } = this.#servers;
    const address = hint ?? addresses[this.#next++ % addresses.length];
    if (address === undefined) throw new Error('no address of a metadata server is known');
    const connection = await this.#components.connector.connect(address);
    // Set before the hello is answered, so that `close` finds the connection.
    this.#connection = connection;
    this.#expected = known;
    this.#closing.signal.throwIfAborted();
    const hello = await this.#timed(connection, {
      $case: 'hello',
      value: { session: 0, nonce: new Uint8Array(0), client: name, clusterId, observer: true, known },
    });
    if (hello.$case === 'error') throw new Error(hello.value.message);
    const inDoubt = hello.$case === 'hello' && mayBeOutdated(hello.value);
    const refusal = inDoubt ? await serverRefusal(connection, address) : undefined;
    if (refusal !== undefined) throw new ReportRefused(refusal);
    return connection;
  }
}

const errorOf = ({ errno, message }: RequestError): Error =>
  errno === ERRNO.EINVAL || errno === ERRNO.EACCES ? new RequestRefused(message) : new Error(message);

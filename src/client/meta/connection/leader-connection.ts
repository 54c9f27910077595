import { FsError } from '../../../base/errno.ts';
import { Patience } from '../../../base/patience.ts';
import type { PeerReport } from '../../../gen/ringfs/v1/health.ts';
import type {
  ClientCounts,
  HelloReply,
  NotLeader,
  PingReply,
  Topology,
} from '../../../gen/ringfs/v1/meta.ts';
import type { TimerHandle } from '../../../ports/clock.ts';
import type { RpcError } from '../../../ports/rpc.ts';
import type { Deadline } from '../../deadline.ts';
import { LEADER_SILENCE_MS, PING_DELAYING_BYTES_MIN, RELAY_DIRECT_RETRY_MS } from '../../limits.ts';
import { Refusal } from '../../refusal.ts';
import { KnownServers } from './known-servers.ts';
import {
  type FoundLeader,
  LeaderSearch,
  type MetaConnection,
  type MetaPush,
  type SearchComponents,
  type SearchHooks,
} from './leader-search.ts';
import { Pinger } from './pinger.ts';
import { Rest } from './rest.ts';

/** A stream on which the leader has accepted the session of this client. */
export interface LeaderLink {
  readonly connection: MetaConnection;
  readonly address: string;
  readonly hello: HelloReply;
  /** The session for which the stream was opened. */
  readonly session: number;
  /** A restore or a forced recovery lies between the last link and this one. */
  readonly recovered: boolean;
}

export interface LeaderHooks {
  /** Called synchronously when the leader is found. */
  onUp(link: LeaderLink, sentMs: number, receivedMs: number): void;
  /** Called synchronously when the leader is given up, before the search begins. */
  onDown(link: LeaderLink, reason: string): void;
  onPing(link: LeaderLink, reply: PingReply, sentMs: number, receivedMs: number): void;
  onPush(connection: MetaConnection, body: MetaPush): void;
  onSessionLost(id: number): void;
  /** Size of the commits that wait for an answer. */
  unansweredBytes(): number;
  /** Sent with each ping. */
  counts(): ClientCounts | undefined;
  /** Sent with the next ping, if there is one. */
  peers(): PeerReport | undefined;
  /** Whether the client could do without a lease, if it is idle. */
  mayRest(): boolean;
}

interface Waiter {
  resolve(link: LeaderLink): void;
  reject(error: Error): void;
}

function closedError(): FsError {
  return new FsError('EIO', 'the client is closed');
}

/**
 * Keeps one stream to the leader of the metadata cluster. It searches for the leader again if the
 * stream ends, or if the server is silent or stops leading. A stream through a follower is replaced
 * by a direct one as soon as the leader can be reached.
 */
export class LeaderConnection {
  readonly refusal = new Refusal();
  readonly servers: KnownServers;
  readonly rest: Rest;
  readonly #c: SearchComponents;
  readonly #hooks: LeaderHooks;
  readonly #relays: boolean;
  readonly #patience = new Patience();
  #link: LeaderLink | undefined;
  #pinger: Pinger | undefined;
  #directTimer: TimerHandle | undefined;
  #search: LeaderSearch | undefined;
  #lastAddress: string | undefined;
  #waiters = new Set<Waiter>();
  #closed = false;
  #changes = 0;
  #relayed = 0;

  constructor(
    components: SearchComponents,
    hooks: LeaderHooks,
    options: { readonly addresses: readonly string[]; readonly relays: boolean },
  ) {
    this.#c = components;
    this.#hooks = hooks;
    this.#relays = options.relays;
    this.servers = new KnownServers(options.addresses);
    this.rest = new Rest(components.timers, () => hooks.mayRest());
  }

  start(): void {
    this.#beginSearch(undefined);
  }

  /** The leader, if it is connected now. */
  get link(): LeaderLink | undefined {
    return this.#link;
  }

  /** Why no server could be reached. Undefined if one was, or if it is not known. */
  get problem(): string | undefined {
    return this.#search?.problem;
  }

  /** Times that a leader was found. */
  get changes(): number {
    return this.#changes;
  }

  /** Times that a leader was found through a follower. */
  get relayed(): number {
    return this.#relayed;
  }

  /** Resolves when there is a leader. Throws what `deadline` throws, and EIO after `close`. */
  async ready(deadline: Deadline): Promise<LeaderLink> {
    if (this.#link !== undefined) return this.#link;
    deadline.check();
    if (this.#closed) throw closedError();
    let waiter: Waiter | undefined;
    const up = new Promise<LeaderLink>((resolve, reject) => {
      waiter = { resolve, reject };
      this.#waiters.add(waiter);
    });
    try {
      return await deadline.race(up);
    } finally {
      if (waiter !== undefined) this.#waiters.delete(waiter);
    }
  }

  /** To be called before a request that needs a lease. */
  wake(): void {
    this.rest.use();
    this.#pinger?.wake();
  }

  /** Gives `link` up and searches for the leader. Does nothing if `link` was given up before. */
  lost(link: LeaderLink, reason: string, hint?: NotLeader): void {
    if (this.#link !== link) return;
    this.#link = undefined;
    this.#pinger?.stop();
    this.#pinger = undefined;
    this.#directTimer?.cancel();
    this.#c.logger.info({ address: link.address, reason }, 'leader lost');
    this.#hooks.onDown(link, reason);
    link.connection.close();
    const address = hint?.leaderAddress === '' ? undefined : hint?.leaderAddress;
    if (address !== undefined) this.servers.add(address);
    if (!this.#closed) this.#beginSearch(address);
  }

  /** The search also asks the members of `topology`, besides the configured addresses. */
  learnTopology(topology: Topology): void {
    this.servers.setMembers(topology.members.map(({ address }) => address));
  }

  close(): void {
    this.#closed = true;
    this.#search?.stop();
    this.#pinger?.stop();
    this.#directTimer?.cancel();
    const link = this.#link;
    this.#link = undefined;
    link?.connection.close();
    for (const waiter of this.#waiters) waiter.reject(closedError());
    this.#waiters.clear();
  }

  #beginSearch(hint: string | undefined): void {
    this.#search?.stop();
    const hooks: SearchHooks = {
      onFound: (found) => this.#up(found),
      onSessionLost: (id) => this.#hooks.onSessionLost(id),
      onPush: (connection, body) => this.#hooks.onPush(connection, body),
      onClose: (connection, reason) => this.#ended(connection, reason),
      onLearned: (address) => this.servers.add(address),
      onRefused: (reason) => this.refusal.begin(reason),
    };
    const search = new LeaderSearch(this.#c, hooks, { relays: this.#relays });
    this.#search = search;
    const first = [hint, this.#lastAddress].filter((a) => a !== undefined);
    search.start([...new Set([...first, ...this.#shuffled(this.servers.addresses)])]);
  }

  #up(found: FoundLeader): void {
    this.#search = undefined;
    if (this.#closed) {
      found.connection.close();
      return;
    }
    const { session, logger } = this.#c;
    const recovered = session.opened(found.hello);
    const link: LeaderLink = {
      connection: found.connection,
      address: found.address,
      hello: found.hello,
      session: found.hello.session,
      recovered,
    };
    this.#link = link;
    this.#patience.note(found.receivedMs - found.sentMs);
    this.refusal.end();
    this.#lastAddress = found.address;
    this.#changes++;
    const { relayedTo } = link.hello;
    if (relayedTo !== undefined) this.#relayed++;
    logger.info({ address: link.address, session: link.session, relayedTo }, 'leader found');
    // The ping is the first message on this stream. Nothing is cached before its answer brings a
    // lease.
    this.#ping(link);
    this.#hooks.onUp(link, found.sentMs, found.receivedMs);
    if (this.#link === link && !link.connection.open) this.lost(link, 'closed');
    if (this.#link !== link) return;
    if (relayedTo !== undefined) this.#lookForDirect(link, relayedTo);
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const waiter of waiters) waiter.resolve(link);
  }

  #ping(link: LeaderLink): void {
    this.#pinger = new Pinger(this.#c.timers, link.connection, this.#patience, {
      onReply: (reply, sentMs, receivedMs) => {
        if (reply.members !== undefined) this.servers.setMembers(reply.members.addresses);
        this.rest.afterMs = reply.restAfterMs;
        this.#hooks.onPing(link, reply, sentMs, receivedMs);
      },
      onNotLeader: (hint) => this.lost(link, 'not the leader any more', hint),
      onSessionLost: () => {
        this.#hooks.onSessionLost(link.session);
        this.lost(link, 'session unknown');
      },
      counts: () => this.#hooks.counts(),
      peers: () => this.#hooks.peers(),
      rests: () => this.rest.isDue(),
      onSilent: () => void this.#silent(link),
    });
    this.#pinger.start();
  }

  /**
   * On a slow link, a ping waits behind large commits. So a new connection tests whether the leader
   * is alive. If it is, the link is kept.
   */
  async #silent(link: LeaderLink): Promise<void> {
    if (this.#hooks.unansweredBytes() >= PING_DELAYING_BYTES_MIN) {
      try {
        const connectTimeoutMs = this.#patience.limitMs(LEADER_SILENCE_MS);
        const probe = await this.#c.connector.connect(link.address, { connectTimeoutMs });
        probe.close();
        if (this.#link === link) this.#ping(link);
        return;
      } catch (error) {
        this.#c.logger.debug({ address: link.address, err: error }, 'a silent leader is not reachable');
      }
    }
    this.lost(link, 'silent');
  }

  /** Tries to reach the leader at `address` directly, until that succeeds or `link` is given up. */
  #lookForDirect(link: LeaderLink, address: string): void {
    this.#directTimer = this.#c.timers.after(RELAY_DIRECT_RETRY_MS, () => {
      this.#c.connector.connect(address).then(
        (connection) => {
          connection.close();
          this.lost(link, 'the leader can be reached directly', { leaderId: '', leaderAddress: address });
        },
        () => {
          if (this.#link === link) this.#lookForDirect(link, address);
        },
      );
    });
  }

  #ended(connection: MetaConnection, reason: RpcError): void {
    if (this.#link?.connection === connection) this.lost(this.#link, reason.message);
  }

  /** In random order, so that not all clients ask the same server first. */
  #shuffled(addresses: readonly string[]): string[] {
    const out = [...addresses];
    for (let i = out.length - 1; i > 0; i--) {
      const j = this.#c.random.below(i + 1);
      [out[i], out[j]] = [out[j]!, out[i]!];
    }
    return out;
  }
}

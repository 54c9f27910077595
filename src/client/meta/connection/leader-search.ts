import { Backoff } from '../../../base/backoff.ts';
import { ERRNO, errnoName } from '../../../base/errno.ts';
import { HELLO_TIMEOUT_MS } from '../../../base/limits.ts';
import { attemptMs } from '../../../base/patience.ts';
import type { Random } from '../../../base/random.ts';
import type { HelloReply, MetaReply, MetaRequest, RequestError } from '../../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import {
  type BodyOf,
  isUnanswered,
  type RpcConnection,
  type RpcConnector,
  RpcError,
} from '../../../ports/rpc.ts';
import {
  CLIENT_BACKOFF,
  FOLLOWERS_ASKED_AFTER_MS,
  LEADER_PROBE_EAGER_MS,
  LEADER_PROBE_MS_MAX,
  LEADER_PROBE_STAGGER_MS,
  META_ADDRESSES_MAX,
} from '../../limits.ts';
import { mayBeOutdated, serverRefusal } from './server-release.ts';
import type { Session } from './session.ts';

export type MetaConnection = RpcConnection<MetaRequest, MetaReply>;
export type MetaPush = NonNullable<BodyOf<MetaReply>>;

export interface SearchComponents {
  readonly connector: RpcConnector<MetaRequest, MetaReply>;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly session: Session;
}

/** The server that accepted the hello as the leader. */
export interface FoundLeader {
  readonly connection: MetaConnection;
  readonly address: string;
  readonly hello: HelloReply;
  readonly sentMs: number;
  readonly receivedMs: number;
}

export interface SearchHooks {
  /** Called once, after the other connections were closed. */
  onFound(found: FoundLeader): void;
  onSessionLost(id: number): void;
  onPush(connection: MetaConnection, body: MetaPush): void;
  onClose(connection: MetaConnection, reason: RpcError): void;
  /** A server named another one as the leader. */
  onLearned(address: string): void;
  /** The leader refuses the key. The search goes on, because the key file may get a new one. */
  onRefused(reason: string): void;
}

type Outcome = 'found' | 'again' | 'not-leader' | 'failed';

/**
 * Asks all known servers in parallel whether they lead, until one of them does. So a server that
 * hangs does not delay the search. At first, each server is asked again after at most
 * LEADER_PROBE_MS_MAX, so a new leader is found soon after its election.
 *
 * This client may be the only one that cannot reach the leader. So after FOLLOWERS_ASKED_AFTER_MS,
 * it also asks the followers to carry the stream to the leader.
 */
export class LeaderSearch {
  readonly #c: SearchComponents;
  readonly #hooks: SearchHooks;
  readonly #relays: boolean;
  readonly #startedMs: number;
  readonly #probed = new Set<string>();
  readonly #wakers = new Map<string, () => void>();
  readonly #connections = new Set<MetaConnection>();
  /**
   * Only one follower at a time is asked to carry the stream. If two of them did, the leader would
   * end one of the streams.
   */
  #relayAsked = false;
  #done = false;
  /** Why each server could not be reached at the last attempt. */
  readonly #unreachable = new Map<string, string>();
  /** Hellos that each server has not answered, since its last answer. */
  readonly #unanswered = new Map<string, number>();
  /** The last refusal of a hello. */
  #refused: string | undefined;
  /** The server that has passed `#proveRelease`. */
  #provenAddress: string | undefined;

  /** `relays`: followers may be asked to carry the stream to the leader. */
  constructor(components: SearchComponents, hooks: SearchHooks, options: { readonly relays: boolean }) {
    this.#c = components;
    this.#hooks = hooks;
    this.#relays = options.relays;
    this.#startedMs = components.timers.nowMs();
  }

  /** Why no server has accepted this client so far. Undefined if that is not known. */
  get problem(): string | undefined {
    return this.#refused ?? ([...this.#unreachable.values()].join('; ') || undefined);
  }

  /** The most likely leader comes first in `addresses`. */
  start(addresses: readonly string[]): void {
    addresses.forEach((address, i) => {
      this.#probe(address, i * LEADER_PROBE_STAGGER_MS);
    });
  }

  stop(): void {
    this.#finish(undefined);
  }

  #finish(winner: MetaConnection | undefined): void {
    this.#done = true;
    for (const wake of [...this.#wakers.values()]) wake();
    for (const connection of [...this.#connections]) if (connection !== winner) connection.close();
    this.#connections.clear();
  }

  /** Asks `address` after `delayMs`, and then again and again until the search is over. */
  #probe(address: string, delayMs: number): void {
    if (this.#probed.has(address)) {
      if (delayMs === 0) this.#wakers.get(address)?.();
      return;
    }
    if (this.#probed.size >= META_ADDRESSES_MAX) return;
    this.#probed.add(address);
    this.#run(address, delayMs).catch((error: unknown) => {
      this.#c.logger.error({ err: error, address }, 'probing a metadata server failed');
    });
  }

  async #run(address: string, delayMs: number): Promise<void> {
    const backoff = new Backoff(CLIENT_BACKOFF, this.#c.random);
    if (delayMs > 0) await this.#pause(address, delayMs);
    let connection: MetaConnection | undefined;
    while (!this.#done) {
      connection = connection?.open ? connection : await this.#connect(address);
      if (this.#done) return;
      const outcome = connection === undefined ? 'failed' : await this.#hello(address, connection);
      if (this.#done || outcome === 'found') return;
      if (outcome === 'again') continue;
      const eager =
        this.#refused === undefined && this.#c.timers.nowMs() - this.#startedMs < LEADER_PROBE_EAGER_MS;
      await this.#pause(address, backoff.nextMs(eager ? LEADER_PROBE_MS_MAX : CLIENT_BACKOFF.maxMs));
    }
  }

  /**
   * Waits `ms`. Ends early if the search is over, or if another server names this one as the
   * leader.
   */
  #pause(address: string, ms: number): Promise<void> {
    if (this.#done) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#wakers.delete(address);
        resolve();
      };
      const timer = this.#c.timers.after(ms, wake);
      this.#wakers.set(address, wake);
    });
  }

  async #connect(address: string): Promise<MetaConnection | undefined> {
    let connection: MetaConnection | undefined;
    try {
      connection = await this.#c.connector.connect(address, {
        onPush: (body) => {
          if (connection !== undefined) this.#hooks.onPush(connection, body);
        },
        onClose: (reason) => {
          if (connection === undefined) return;
          this.#connections.delete(connection);
          this.#hooks.onClose(connection, reason);
        },
      });
    } catch (error) {
      this.#unreachable.set(address, (error as Error).message);
      this.#c.logger.debug({ err: error, address }, 'a metadata server is not reachable');
      return undefined;
    }
    if (this.#done) {
      connection.close();
      return undefined;
    }
    this.#unreachable.delete(address);
    this.#connections.add(connection);
    return connection;
  }

  async #hello(address: string, connection: MetaConnection): Promise<Outcome> {
    const { session, timers, logger } = this.#c;
    const sentMs = timers.nowMs();
    const relay = this.#relays && !this.#relayAsked && sentMs - this.#startedMs >= FOLLOWERS_ASKED_AFTER_MS;
    if (relay) this.#relayAsked = true;
    const hello = session.hello(relay);
    let reply: MetaPush;
    const unanswered = this.#unanswered.get(address) ?? 0;
    try {
      const silenceMs = attemptMs(HELLO_TIMEOUT_MS, unanswered);
      reply = await connection.call({ $case: 'hello', value: hello }, { silenceMs });
      this.#unanswered.delete(address);
    } catch (error) {
      if (isUnanswered(error)) this.#unanswered.set(address, unanswered + 1);
      logger.debug({ err: error, address }, 'a metadata server does not answer');
      connection.close();
      return 'failed';
    } finally {
      if (relay) this.#relayAsked = false;
    }
    if (this.#done) return 'failed';
    switch (reply.$case) {
      case 'hello':
        if (mayBeOutdated(reply.value) && address !== this.#provenAddress) {
          return await this.#proveRelease(address, connection);
        }
        this.#finish(connection);
        this.#hooks.onFound({
          connection,
          address,
          hello: reply.value,
          sentMs,
          receivedMs: timers.nowMs(),
        });
        return 'found';
      case 'notLeader':
        this.#follow(reply.value.leaderAddress, address);
        return 'not-leader';
      case 'error':
        if (reply.value.errno === ERRNO.ESTALE && hello.session !== 0) {
          this.#hooks.onSessionLost(hello.session);
          return 'again';
        }
        if (reply.value.errno !== ERRNO.EAGAIN) this.#noteRefusal(address, reply.value);
        // Only a new connection shows the key that the key file has then.
        if (reply.value.errno === ERRNO.EACCES) connection.close();
        return 'failed';
      default:
        logger.error(
          { address, reply: reply.$case },
          'a metadata server sent an unexpected reply to a hello',
        );
        connection.close();
        return 'failed';
    }
  }

  /** The stream has missed pushes meanwhile, so the session needs another hello on a new one. */
  async #proveRelease(address: string, connection: MetaConnection): Promise<Outcome> {
    try {
      const message = await serverRefusal(connection, address);
      if (message === undefined) this.#provenAddress = address;
      else this.#noteRefusal(address, { errno: ERRNO.EPROTO, message });
    } catch (error) {
      this.#c.logger.debug({ err: error, address }, 'a metadata server does not answer');
    }
    connection.close();
    return address === this.#provenAddress ? 'again' : 'failed';
  }

  #noteRefusal(address: string, { errno, message, keyRefused }: RequestError): void {
    if (message !== this.#refused) {
      const fields = { address, errno: errnoName(errno), detail: message };
      this.#c.logger.warn(fields, 'a metadata server refuses this client');
    }
    this.#refused = message;
    if (keyRefused === true) this.#hooks.onRefused(message);
  }

  #follow(leader: string, from: string): void {
    if (leader === '' || leader === from) return;
    this.#hooks.onLearned(leader);
    this.#probe(leader, 0);
  }
}

/** Whether the call may be tried again, on this connection or another one. */
export function isRetryable(error: unknown): error is RpcError {
  return error instanceof RpcError && error.code !== 'protocol';
}

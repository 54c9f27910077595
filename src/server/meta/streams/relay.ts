import { FsError } from '../../../base/errno.ts';
import { HELLO_TIMEOUT_MS } from '../../../base/limits.ts';
import type { Hello, MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../../ports/clock.ts';
import { type RpcConnection, type RpcConnector, RpcError, type RpcPeer } from '../../../ports/rpc.ts';
import { RELAY_CALL_TIMEOUT_MS, RELAY_CONNECT_TIMEOUT_MS } from '../limits.ts';
import type { ReplyBody, RequestBody } from '../requests/context.ts';
import { RelayOrder } from './relay-order.ts';

type Upstream = RpcConnection<MetaRequest, MetaReply>;

export interface RelayComponents {
  readonly connector: RpcConnector<MetaRequest, MetaReply>;
  readonly timers: Timers;
  /** The stream of the client. */
  readonly peer: RpcPeer<MetaReply>;
  /** Called when the stream to the leader has ended. */
  readonly onClose: () => void;
}

/**
 * Carries the stream of one client to the leader, for a client that can reach this follower but not
 * the leader.
 *
 * The relay has no state of the session, which belongs to the leader. The delay extends no lease,
 * because the client counts its lease time from the sending of a ping. Any failure ends the stream,
 * and the client connects again.
 */
export class Relay {
  readonly #c: RelayComponents;
  readonly #order: RelayOrder;
  #upstream: Upstream | undefined;
  #closed = false;

  constructor(components: RelayComponents) {
    this.#c = components;
    this.#order = new RelayOrder(components.timers);
  }

  /** Connects to the leader and returns its answer to `hello`. Throws RpcError. */
  async open(hello: Hello, leader: string): Promise<ReplyBody> {
    const { connector, peer, onClose } = this.#c;
    const upstream = await connector.connect(leader, {
      connectTimeoutMs: RELAY_CONNECT_TIMEOUT_MS,
      onPush: (body) => this.#order.push(() => peer.push(body)),
      onClose: () => {
        this.#order.push(() => {
          if (!this.#closed) onClose();
        });
      },
    });
    if (this.#closed) {
      upstream.close();
      throw new RpcError('cancelled', 'the client has disconnected');
    }
    this.#upstream = upstream;
    const value = { ...hello, relay: false };
    const reply = await this.#call(upstream, { $case: 'hello', value }, HELLO_TIMEOUT_MS);
    return reply.$case === 'hello' ? { ...reply, value: { ...reply.value, relayedTo: leader } } : reply;
  }

  /**
   * Forwards a request and returns the answer of the leader. Undefined: the request has no answer.
   * Throws FsError EAGAIN, EPROTO. Throws RpcError if the relay cannot be used any more.
   */
  async request(body: RequestBody): Promise<ReplyBody | undefined> {
    const upstream = this.#upstream;
    if (upstream === undefined) throw new RpcError('unavailable', 'there is no connection to the leader');
    if (body.$case === 'recallAck' || body.$case === 'openInodesReply') return void upstream.send(body);
    try {
      return await this.#call(upstream, body, RELAY_CALL_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === 'overloaded') throw new FsError('EAGAIN', error.message, { cause: error });
      if (error.code === 'protocol') throw new FsError('EPROTO', error.message, { cause: error });
      throw error;
    }
  }

  /** Resolves with the reply when the pushes before it are forwarded. Throws RpcError. */
  async #call(upstream: Upstream, body: RequestBody, silenceMs: number): Promise<ReplyBody> {
    let turn: Promise<void> | undefined;
    const onReply = (): void => {
      turn = this.#order.reply();
    };
    const reply = await upstream.call(body, { silenceMs, onReply });
    await turn;
    return reply;
  }

  close(): void {
    this.#closed = true;
    this.#upstream?.close();
    this.#upstream = undefined;
  }
}

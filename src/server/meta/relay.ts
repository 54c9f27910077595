import { FsError } from '../../base/errno.ts';
import { HELLO_TIMEOUT_MS } from '../../base/limits.ts';
import type { Hello, MetaReply, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../ports/clock.ts';
import { type RpcConnection, type RpcConnector, RpcError, type RpcPeer } from '../../ports/rpc.ts';
import type { ReplyBody, RequestBody } from './context.ts';
import { RELAY_CALL_TIMEOUT_MS, RELAY_CONNECT_TIMEOUT_MS } from './limits.ts';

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
  #upstream: RpcConnection<MetaRequest, MetaReply> | undefined;
  #closed = false;

  constructor(components: RelayComponents) {
    this.#c = components;
  }

  /** Connects to the leader and returns its answer to `hello`. Throws RpcError. */
  async open(hello: Hello, leader: string): Promise<ReplyBody> {
    const { connector, timers, peer, onClose } = this.#c;
    const upstream = await connector.connect(leader, {
      connectTimeoutMs: RELAY_CONNECT_TIMEOUT_MS,
      // Forwards the push in a later turn of the event loop. By then, a reply that arrived before
      // it is on the client's stream, so the order is kept. The delay is harmless, because the
      // leader waits until the client has confirmed a recall.
      onPush: (body) => {
        timers.after(0, () => peer.push(body));
      },
      onClose: () => {
        timers.after(0, () => {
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
    const reply = await upstream.call({ $case: 'hello', value }, { silenceMs: HELLO_TIMEOUT_MS });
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
      return await upstream.call(body, { silenceMs: RELAY_CALL_TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === 'overloaded') throw new FsError('EAGAIN', error.message, { cause: error });
      if (error.code === 'protocol') throw new FsError('EPROTO', error.message, { cause: error });
      throw error;
    }
  }

  close(): void {
    this.#closed = true;
    this.#upstream?.close();
    this.#upstream = undefined;
  }
}

import type { AbortSignalLike } from '../base/abort.ts';
import type { Wait } from '../base/async.ts';
import type { Principal } from '../core/rules/access.ts';

/**
 * Requests and replies over one long-lived ordered stream, with pushes from the server. In
 * production these are gRPC bidirectional streams (src/io/grpc), in simulations a network in
 * memory. Messages arrive in the order in which they were sent.
 */

export type RpcErrorCode = 'unavailable' | 'deadline' | 'cancelled' | 'overloaded' | 'protocol';

/** The call got no answer. It may have taken effect, except after `overloaded`. */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly code: RpcErrorCode;
  constructor(code: RpcErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** Whether a call has run out of time. The peer may still be working on it. */
export const isUnanswered = (error: unknown): boolean =>
  error instanceof RpcError && error.code === 'deadline';

/** Every message of a stream service has an id: 0 for a push, otherwise the id of the request. */
export interface RpcMessage {
  id: number;
  /** The request has made progress. Its reply follows later. */
  progress?: boolean | undefined;
  /** The caller has given up the request with this id. Only on streams of blocks. */
  cancel?: number | undefined;
}

/** The sender of a request no longer waits for it: it has cancelled it, or its stream has ended. */
export class GivenUpError extends Error {
  override readonly name = 'GivenUpError';
  constructor() {
    super('the sender has given this request up');
  }
}

export interface RpcCallOptions {
  readonly signal?: AbortSignalLike | undefined;
  /**
   * The call fails with `deadline` after this long without progress. Default: 10,000 ms. Progress
   * is any of these: bytes that move, a report of the server, or the answer to an earlier call on
   * the same connection. So a slow call does not fail.
   */
  readonly silenceMs?: number | undefined;
  /** Called when the call has made progress, at most every 100 ms. */
  readonly onProgress?: (() => void) | undefined;
  /** Called at once for each report of the server that it is working on the request. */
  readonly onReport?: () => void;
  /** Called synchronously when the reply arrives, in order with the pushes. */
  readonly onReply?: () => void;
  /** The connection may take the buffer of the request's block away, in place of a copy. */
  readonly givesBuffer?: boolean;
}

export interface RpcConnection<Req extends RpcMessage, Res extends RpcMessage> {
  /** Sends `body` under a new id and resolves with the reply. Throws RpcError. */
  call(body: NonNullable<BodyOf<Req>>, options?: RpcCallOptions): Promise<NonNullable<BodyOf<Res>>>;
  /** Sends a one-way message with id 0. It is dropped silently if the connection is gone. */
  send(body: NonNullable<BodyOf<Req>>): void;
  /**
   * False once the stream has ended. By then, all pending calls were rejected with `unavailable`.
   */
  readonly open: boolean;
  close(): void;
}

/** The oneof of a ts-proto message: `{ $case, value }`. */
export type BodyOf<M> = M extends { body?: infer B | undefined } ? B : never;
/** The values of that oneof, by their case. */
export type ValuesOf<M> = {
  [B in Extract<BodyOf<M>, { $case: string; value: unknown }> as B['$case']]: B['value'];
};

export interface RpcConnectOptions<Res extends RpcMessage> {
  /** Called synchronously for every message with id 0, in order with the replies. */
  readonly onPush?: (body: NonNullable<BodyOf<Res>>) => void;
  readonly onClose?: (reason: RpcError) => void;
  /** The attempt fails after this long without progress. Default: 2,000 ms. */
  readonly connectTimeoutMs?: number;
}

/**
 * Connects to the stream service at an address (host:port). Rejects with RpcError `unavailable`.
 */
export interface RpcConnector<Req extends RpcMessage, Res extends RpcMessage> {
  connect(address: string, options?: RpcConnectOptions<Res>): Promise<RpcConnection<Req, Res>>;
}

/** One client stream, as the server sees it. */
export interface RpcPeer<Res extends RpcMessage> {
  readonly remote: string;
  /** Absent if the cluster has no keys, or if this client may still connect without one. */
  readonly principal?: Principal | undefined;
  /**
   * The unanswered requests of all streams have too many bytes, and this stream has its share. The
   * transport stops reading such a stream of blocks. Other services must refuse its requests.
   */
  readonly isOverloaded?: boolean;
  /** Sends a push, in order with the replies. It is dropped if the stream is gone. */
  push(body: NonNullable<BodyOf<Res>>): void;
  /** Ends the stream. */
  close(): void;
}

/** Bounds and frees the memory of a request for blocks, and of its reply. */
export interface ReplyMemory {
  /** For each queue in which the request waits. Rejects with GivenUpError. */
  readonly wait: Wait;
  /**
   * Calls `make` when the unsent replies of the stream leave room for one of up to `bytes`. So a
   * client that reads slowly costs little memory. `make` must wait for no other server. Its result
   * must become the reply. Throws GivenUpError.
   */
  produce<T>(bytes: number, make: () => Promise<T>): Promise<T>;
  /** `free` is called once the reply is sent. It is not called if the stream ends first. */
  afterSent(free: () => void): void;
}

export interface RpcStreamHandler<Req extends RpcMessage, Res extends RpcMessage> {
  /**
   * Answers one request. Undefined: there is no reply. A rejection ends the stream, so expected
   * failures must become reply bodies.
   *
   * Requests of one stream are started in order and run concurrently. Each reply is sent as soon as
   * it resolves. `progress` tells the caller that a long request has made progress. Only the
   * handler may report that, because the report for a copy of a block confirms its content.
   */
  onRequest(
    body: NonNullable<BodyOf<Req>>,
    progress?: () => void,
    memory?: ReplyMemory,
  ): Promise<NonNullable<BodyOf<Res>> | undefined>;
  onClose(): void;
}

/** A stream service. Called for each new stream. */
export type RpcAcceptor<Req extends RpcMessage, Res extends RpcMessage> = (
  peer: RpcPeer<Res>,
) => RpcStreamHandler<Req, Res>;

/** The peer is of another release. It has answered with an empty reply. */
export class UnknownRequest extends RpcError {
  constructor() {
    super('protocol', 'the server does not know this request, or this side does not know the reply');
  }
}

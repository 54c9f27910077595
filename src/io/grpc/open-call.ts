import type { Duplex } from 'node:stream';
import { type Client, Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { assert } from '../../base/assert.ts';
import type { MessageCodec } from './codec.ts';
import type { CallStatus } from './connection-problem.ts';
import { type MessageListener, MessageReader } from './message-reader.ts';

/**
 * grpc-js opens and ends the long-lived streams: connection, keys, headers, status and pings. Their
 * messages do not pass its call layer, which costs several promises, ticks and copies for each.
 * They are read from and written to the HTTP/2 stream beneath the call.
 */

/** Private members of the calls of grpc-js, without a public equivalent. */
interface ServerCallInternals {
  call?: { stream?: Duplex; incomingEncoding?: string };
}
interface ClientCallInternals {
  call?: { call?: { child?: { underlyingCalls?: { call?: { child?: { http2Stream?: Duplex } } }[] } } };
}

/** From now on, grpc-js sees no bytes of `stream`. */
function takeOver(stream: Duplex | undefined): Duplex {
  assert(stream !== undefined, 'the calls of grpc-js have the members of the pinned version');
  assert(!stream.readableDidRead, 'grpc-js has read nothing of a call that has just begun');
  return stream.removeAllListeners('data');
}

export type ServedCall = ServerDuplexStream<unknown, unknown>;

const noMessage = (): never => {
  throw new Error('grpc-js gets no message of a long-lived stream');
};

/** Accepts a call. Its messages go to `listener`, from the next tick on. */
export function acceptCall<T>(
  call: ServedCall,
  codec: MessageCodec<T>,
  listener: MessageListener<T>,
): { readonly stream: Duplex; readonly reader: MessageReader<T> } {
  const inner = (call as unknown as ServerCallInternals).call;
  const stream = takeOver(inner?.stream);
  call.sendMetadata(new Metadata());
  const encoding = inner?.incomingEncoding;
  return { stream, reader: new MessageReader(stream, codec, listener, { encoding }) };
}

export interface CallListener {
  /** The server has accepted the call. The listener must read `stream` from this tick on. */
  onOpen(stream: Duplex): void;
  /** Called once, also after `cancel`. */
  onEnd(ended: CallStatus): void;
}

/** Begins a call with a stream in each direction. */
export function openCall(
  client: Client,
  path: string,
  listener: CallListener,
  headers = new Metadata(),
): { cancel(): void } {
  const call = client.makeBidiStreamRequest(path, noMessage, noMessage, headers);
  call.once('metadata', () => {
    const attempts = (call as unknown as ClientCallInternals).call?.call?.child?.underlyingCalls;
    listener.onOpen(takeOver(attempts?.at(-1)?.call?.child?.http2Stream));
  });
  call.on('error', () => undefined); // `status` follows each error
  call.once('status', ({ code, details }) => {
    listener.onEnd({ code, details: code === status.OK ? 'the server ended the stream' : details });
  });
  return call;
}

import { Metadata } from '@grpc/grpc-js';
import { CALLS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type {
  BodyOf,
  RpcCallOptions,
  RpcConnection,
  RpcConnectOptions,
  RpcConnector,
  RpcMessage,
} from '../../ports/rpc.ts';
import { RpcError, UnknownRequest } from '../../ports/rpc.ts';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { SystemTimers } from '../os/system-timers.ts';
import { frameClientCall } from '../unstable/grpc-framing.ts';
import type { MessageCodec } from './codec.ts';
import { PROGRESS_HEADER } from './codec.ts';
import type { CallStatus } from './connection-problem.ts';
import { FrameWriter } from './frame-writer.ts';
import { frameOf } from './frames.ts';
import { HandshakeWatch } from './handshake-watch.ts';
import { MessageReader } from './message-reader.ts';
import { CallStream, type MessageStream } from './message-stream.ts';
import { openCall } from './open-call.ts';
import { type OpenClient, openClient } from './open-client.ts';
import { PendingCalls } from './pending-calls.ts';
import { type Endpoints, endpointsOf, targetOf } from './resolved-target.ts';

const CONNECT_TIMEOUT_MS = 2_000;

type StreamMessage = RpcMessage & { body?: unknown };

interface OpenStream<Req, Res> {
  readonly client: OpenClient;
  readonly call: { cancel(): void };
  readonly stream: MessageStream;
  readonly request: MessageCodec<Req>;
  readonly reply: MessageCodec<Res>;
}

class StreamConnection<Req extends StreamMessage, Res extends StreamMessage>
  implements RpcConnection<Req, Res>
{
  open = true;
  readonly #opened: OpenStream<Req, Res>;
  readonly #reader: MessageReader<Res>;
  readonly #writer: FrameWriter;
  readonly #calls: PendingCalls<NonNullable<BodyOf<Res>>>;
  readonly #options: RpcConnectOptions<Res>;
  /** The ids of the frames that the writer has not sent. */
  readonly #unsent: number[] = [];
  #nextId = 1;

  constructor(opened: OpenStream<Req, Res>, timers: SystemTimers, options: RpcConnectOptions<Res>) {
    this.#opened = opened;
    this.#calls = new PendingCalls(timers, opened.client.traffic, (id) => this.#cancel(id));
    this.#options = options;
    this.#writer = new FrameWriter(opened.stream, (frames) => {
      for (const id of this.#unsent.splice(0, frames)) this.#calls.sent(id);
    });
    this.#reader = new MessageReader(
      opened.stream,
      opened.reply,
      { onMessage: (message) => this.#onMessage(message), onBroken: (error) => this.#broken(error) },
      { oneByOne: true },
    );
  }

  /** The call has ended. The messages before its end are still delivered. */
  ended({ details }: CallStatus): void {
    this.#reader.afterMessages(() => this.#end(new RpcError('unavailable', details)));
  }

  call(body: NonNullable<BodyOf<Req>>, options: RpcCallOptions = {}): Promise<NonNullable<BodyOf<Res>>> {
    if (!this.open) return Promise.reject(new RpcError('unavailable', 'the connection is closed'));
    if (this.#calls.size >= CALLS_IN_FLIGHT_MAX) {
      return Promise.reject(new RpcError('overloaded', 'too many calls in flight'));
    }
    if (options.signal?.aborted) {
      return Promise.reject(new RpcError('cancelled', 'aborted before it was sent'));
    }
    const id = this.#nextId++;
    const reply = this.#calls.add(id, options);
    this.#write({ id, body });
    return reply;
  }

  send(body: NonNullable<BodyOf<Req>>): void {
    if (this.open) this.#write({ id: 0, body });
  }

  close(): void {
    this.#end(new RpcError('unavailable', 'closed by this side'));
  }

  /** Frees the block of a request that is still here, or else its place in the server's queues. */
  #cancel(id: number): void {
    if (!this.open || this.#opened.request.carriesBlocks !== true) return;
    const at = this.#unsent.indexOf(id);
    if (at >= 0 && this.#writer.withdraw(this.#unsent.length - 1 - at)) this.#unsent.splice(at, 1);
    else this.#write({ id: 0, cancel: id });
  }

  #write(message: StreamMessage): void {
    try {
      this.#writer.write(frameOf(this.#opened.request, message as Req));
      this.#unsent.push(message.id);
    } catch (error) {
      process.nextTick(() => this.#broken(error as Error));
    }
  }

  #broken(cause: Error): void {
    this.#end(new RpcError('unavailable', cause.message, { cause }));
  }

  #onMessage(message: Res): void {
    const { id, body, progress } = message;
    if (progress) this.#calls.progress(id);
    else if (body === undefined || body === null) {
      this.#calls.fail(id, new UnknownRequest());
    } else if (id === 0) {
      this.#calls.messageEnds();
      this.#options.onPush?.(body as NonNullable<BodyOf<Res>>);
    } else this.#calls.answer(id, body as NonNullable<BodyOf<Res>>);
  }

  #end(reason: RpcError): void {
    if (!this.open) return;
    this.open = false;
    this.#reader.stop();
    this.#writer.drop();
    this.#opened.call.cancel();
    this.#opened.client.client.close();
    this.#calls.failAll(reason);
    this.#options.onClose?.(reason);
  }
}

/** Rejects with RpcError `unavailable`. */
export const endpointsForCalls = (address: string): Promise<Endpoints> =>
  endpointsOf(address).catch((error: unknown) => {
    throw new RpcError('unavailable', `${address}: ${(error as Error).message}`, { cause: error });
  });

/** Connects to one stream method. The server's initial metadata shows that the stream is open. */
export class GrpcConnector<Req extends StreamMessage, Res extends StreamMessage>
  implements RpcConnector<Req, Res>
{
  readonly #path: string;
  readonly #request: MessageCodec<Req>;
  readonly #reply: MessageCodec<Res>;
  readonly #timers = new SystemTimers();
  readonly #handshakes = new HandshakeWatch();
  readonly #keys: TlsKeys | undefined;

  constructor(path: string, request: MessageCodec<Req>, reply: MessageCodec<Res>, keys?: TlsKeys) {
    this.#path = path;
    this.#keys = keys;
    this.#request = request;
    this.#reply = reply;
  }

  /** The look-up of a host name does not count against the time limit of the connection. */
  async connect(address: string, options: RpcConnectOptions<Res> = {}): Promise<RpcConnection<Req, Res>> {
    return await this.connectTo(address, await endpointsForCalls(address), options);
  }

  /** `connect` for an address that is looked up already. */
  async connectTo(
    address: string,
    endpoints: Endpoints,
    options: RpcConnectOptions<Res>,
  ): Promise<RpcConnection<Req, Res>> {
    const client = openClient(targetOf(endpoints), this.#keys);
    const headers = new Metadata();
    headers.set(PROGRESS_HEADER, '1');
    return await new Promise((resolve, reject) => {
      let connection: StreamConnection<Req, Res> | undefined;
      let failed = false;
      const fail = (problem: string | Promise<string>): void => {
        failed = true;
        endWatch();
        call.cancel();
        client.destroy();
        Promise.resolve(problem).then(
          (message) => reject(new RpcError('unavailable', `${address}: ${message}`)),
          reject,
        );
      };
      const onOpen = (): void => {
        if (failed) return;
        endWatch();
        const stream = frameClientCall(call, this.#reply.carriesBlocks) ?? new CallStream(call);
        const opened = { client, call, stream, request: this.#request, reply: this.#reply };
        connection = new StreamConnection(opened, this.#timers, options);
        resolve(connection);
      };
      const onEnd = (ended: CallStatus): void => {
        if (connection !== undefined) connection.ended(ended);
        else if (!failed) fail(client.problem(ended));
      };
      const timeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
      const onSilent = (): void => fail(`no connection within ${timeoutMs} ms`);
      const endWatch = this.#handshakes.watch(address, client, timeoutMs, onSilent);
      const call = openCall(client.client, this.#path, { onOpen, onEnd }, headers);
    });
  }
}

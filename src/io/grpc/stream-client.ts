import { type ClientDuplexStream, Metadata, type ServiceError } from '@grpc/grpc-js';
import { CALLS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type {
  BodyOf,
  RpcCallOptions,
  RpcConnection,
  RpcConnectOptions,
  RpcConnector,
  RpcMessage,
} from '../../ports/rpc.ts';
import { RpcError } from '../../ports/rpc.ts';
import type { TransportKeys } from '../../ports/transport-keys.ts';
import { SystemTimers } from '../os/system-timers.ts';
import { deserializer, type MessageCodec, serializer } from './codec.ts';
import { type OpenClient, openClient } from './open-client.ts';
import { PendingCalls } from './pending-calls.ts';
import { PROGRESS_HEADER } from './progress-header.ts';
import { endpointsOf, targetOf } from './resolved-target.ts';

const CONNECT_TIMEOUT_MS = 2_000;

type StreamMessage = RpcMessage & { body?: unknown };

class StreamConnection<Req extends StreamMessage, Res extends StreamMessage>
  implements RpcConnection<Req, Res>
{
  open = true;
  readonly #client: OpenClient;
  readonly #stream: ClientDuplexStream<Req, Res>;
  readonly #calls: PendingCalls<NonNullable<BodyOf<Res>>>;
  readonly #options: RpcConnectOptions<Res>;
  #nextId = 1;

  constructor(
    client: OpenClient,
    stream: ClientDuplexStream<Req, Res>,
    timers: SystemTimers,
    options: RpcConnectOptions<Res>,
  ) {
    this.#client = client;
    this.#stream = stream;
    this.#calls = new PendingCalls(timers, () => client.traffic());
    this.#options = options;
    stream.on('data', (message: Res) => this.#onMessage(message));
    stream.on('error', (error: ServiceError) =>
      this.#end(new RpcError('unavailable', error.details || error.message, { cause: error })),
    );
    stream.on('end', () => this.#end(new RpcError('unavailable', 'the server ended the stream')));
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
    this.#stream.write({ id, body } as unknown as Req, () => this.#calls.sent(id));
    return reply;
  }

  send(body: NonNullable<BodyOf<Req>>): void {
    if (this.open) this.#stream.write({ id: 0, body } as unknown as Req);
  }

  close(): void {
    this.#end(new RpcError('unavailable', 'closed by this side'));
  }

  #onMessage(message: Res): void {
    if (!this.open) return;
    const { id, body, progress } = message;
    if (progress) this.#calls.progress(id);
    else if (body === undefined || body === null) {
      this.#calls.fail(
        id,
        new RpcError(
          'protocol',
          'the server does not know this request, or this side does not know the reply',
        ),
      );
    } else if (id === 0) {
      this.#calls.messageEnds();
      this.#options.onPush?.(body as NonNullable<BodyOf<Res>>);
    } else this.#calls.answer(id, body as NonNullable<BodyOf<Res>>);
  }

  #end(reason: RpcError): void {
    if (!this.open) return;
    this.open = false;
    this.#stream.cancel();
    this.#client.client.close();
    this.#calls.failAll(reason);
    this.#options.onClose?.(reason);
  }
}

/** Connects to one stream method. The server's initial metadata shows that the stream is open. */
export class GrpcConnector<Req extends StreamMessage, Res extends StreamMessage>
  implements RpcConnector<Req, Res>
{
  readonly #path: string;
  readonly #serialize: (message: Req) => Buffer;
  readonly #deserialize: (bytes: Buffer) => Res;
  readonly #timers = new SystemTimers();
  readonly #keys: TransportKeys | undefined;

  constructor(path: string, request: MessageCodec<Req>, reply: MessageCodec<Res>, keys?: TransportKeys) {
    this.#path = path;
    this.#keys = keys;
    this.#serialize = serializer(request);
    this.#deserialize = deserializer(reply);
  }

  /** The look-up of a host name does not count against the time limit of the connection. */
  async connect(address: string, options: RpcConnectOptions<Res> = {}): Promise<RpcConnection<Req, Res>> {
    const endpoints = await endpointsOf(address).catch((error: unknown) => {
      throw new RpcError('unavailable', `${address}: ${(error as Error).message}`, { cause: error });
    });
    const opened = openClient(targetOf(endpoints), this.#keys);
    const headers = new Metadata();
    headers.set(PROGRESS_HEADER, '1');
    const stream = opened.client.makeBidiStreamRequest(
      this.#path,
      this.#serialize,
      this.#deserialize,
      headers,
    );
    return await new Promise((resolve, reject) => {
      const fail = (problem: string | Promise<string>, cause?: unknown): void => {
        clearTimeout(timer);
        stream.removeAllListeners();
        stream.on('error', () => {}); // the cancellation below surfaces as an error event
        stream.cancel();
        opened.destroy();
        Promise.resolve(problem).then(
          (message) => reject(new RpcError('unavailable', `${address}: ${message}`, { cause })),
          reject,
        );
      };
      const timeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
      const timer = setTimeout(() => fail(`no connection within ${timeoutMs} ms`), timeoutMs);
      stream.once('error', (error: ServiceError) => fail(opened.problem(error), error));
      stream.once('end', () => fail('the server ended the stream'));
      stream.once('metadata', () => {
        clearTimeout(timer);
        stream.removeAllListeners('error');
        stream.removeAllListeners('end');
        resolve(new StreamConnection(opened, stream, this.#timers, options));
      });
    });
  }
}

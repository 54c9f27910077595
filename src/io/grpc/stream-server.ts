import { status } from '@grpc/grpc-js';
import { Semaphore } from '../../base/async.ts';
import { CALLS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type { Principal } from '../../core/rules/access.ts';
import type { Logger } from '../../ports/logger.ts';
import type { BodyOf, RpcAcceptor, RpcMessage, RpcPeer, RpcStreamHandler } from '../../ports/rpc.ts';
import { STREAM_RESERVED_BYTES_MAX, STREAM_UNSENT_BYTES_MAX, STREAM_UNSENT_BYTES_PAUSE } from '../limits.ts';
import type { MessageCodec } from './codec.ts';
import { FrameWriter } from './frame-writer.ts';
import { frameOf } from './frames.ts';
import type { MessageReader } from './message-reader.ts';
import { acceptCall, type ServedCall } from './open-call.ts';
import { type Identify, peerPrincipal } from './peer-principal.ts';
import { PendingReply } from './pending-reply.ts';
import { PROGRESS_HEADER } from './progress-header.ts';

export type StreamMessage = RpcMessage & { body?: unknown };

export interface StreamLimits {
  readonly requestsInFlight: number;
  readonly unsentBytesPause: number;
  readonly unsentBytesMax: number;
}

const STREAM_LIMITS: StreamLimits = {
  // Twice the limit of a client. So the server never pauses a correct client, and always reads its
  // answers to recalls.
  requestsInFlight: 2 * CALLS_IN_FLIGHT_MAX,
  unsentBytesPause: STREAM_UNSENT_BYTES_PAUSE,
  unsentBytesMax: STREAM_UNSENT_BYTES_MAX,
};
/** Memory of a waiting message besides its bytes. */
const MESSAGE_OVERHEAD_BYTES = 256;

export interface StreamCodecs<Req, Res> {
  readonly request: MessageCodec<Req>;
  readonly reply: MessageCodec<Res>;
}

/** Serves a stream method through an acceptor. Requests start in order and run concurrently. */
export function serveStream<Req extends StreamMessage, Res extends StreamMessage>(
  acceptor: RpcAcceptor<Req, Res>,
  codecs: StreamCodecs<Req, Res>,
  logger: Logger,
  limits = STREAM_LIMITS,
  identify: Identify = (call) => peerPrincipal(call, true),
): (call: ServedCall) => void {
  return (call) => {
    let principal: Principal | undefined;
    try {
      principal = identify(call);
    } catch (error) {
      call.emit('error', { code: status.UNAUTHENTICATED, details: (error as Error).message });
      return;
    }
    new ServedStream(call, principal, { acceptor, codecs, logger, limits });
  };
}

interface Service<Req extends StreamMessage, Res extends StreamMessage> {
  readonly acceptor: RpcAcceptor<Req, Res>;
  readonly codecs: StreamCodecs<Req, Res>;
  readonly logger: Logger;
  readonly limits: StreamLimits;
}

class ServedStream<Req extends StreamMessage, Res extends StreamMessage> implements RpcPeer<Res> {
  readonly remote: string;
  readonly principal: Principal | undefined;
  readonly #call: ServedCall;
  readonly #codec: MessageCodec<Res>;
  readonly #reader: MessageReader<Req>;
  readonly #writer: FrameWriter;
  readonly #logger: Logger;
  readonly #limits: StreamLimits;
  readonly #handler: RpcStreamHandler<Req, Res>;
  readonly #reportsProgress: boolean;
  readonly #replyRoom = new Semaphore(STREAM_RESERVED_BYTES_MAX);
  #inFlight = 0;
  /** The client has ended its side of the stream, and all its requests have started. */
  #requestsEnded = false;
  #paused = false;
  #open = true;

  constructor(
    call: ServedCall,
    principal: Principal | undefined,
    { acceptor, codecs, logger, limits }: Service<Req, Res>,
  ) {
    this.principal = principal;
    this.#limits = limits;
    this.remote = call.getPeer();
    this.#call = call;
    this.#codec = codecs.reply;
    this.#logger = logger;
    this.#reportsProgress = call.metadata.get(PROGRESS_HEADER).length > 0;
    const { stream, reader } = acceptCall(call, codecs.request, {
      onMessage: (request) => void this.#serve(request),
      onBroken: ({ code, message }) => call.emit('error', { code, details: message }),
    });
    this.#reader = reader;
    this.#writer = new FrameWriter(stream, () => (this.#open ? this.#regulate() : this.#endIfSent()));
    try {
      this.#handler = acceptor(this);
    } catch (error) {
      reader.stop();
      throw error;
    }
    stream.onEnd(() => reader.afterMessages(() => this.#closeWhenAnswered()));
    call.on('cancelled', () => this.#drop());
    call.on('error', (error) => {
      logger.debug({ err: error, remote: this.remote }, 'stream error');
      this.#drop();
    });
  }

  push(body: NonNullable<BodyOf<Res>>): void {
    this.#send({ id: 0, body });
  }

  /** Ends the stream once the queued messages are sent. */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#reader.stop();
    this.#handler.onClose();
    this.#endIfSent();
  }

  #closeWhenAnswered(): void {
    this.#requestsEnded = true;
    if (this.#inFlight === 0) this.close();
  }

  #endIfSent(): void {
    if (this.#writer.unsentFrames === 0 && !this.#call.writableEnded) this.#call.end();
  }

  #drop(): void {
    this.#writer.drop();
    this.close();
  }

  get #unsentBytes(): number {
    return this.#writer.unsentBytes + this.#writer.unsentFrames * MESSAGE_OVERHEAD_BYTES;
  }

  async #serve(request: Req): Promise<void> {
    if (request.body === undefined || request.body === null) {
      // A request of a newer protocol. The client takes an empty reply for a refusal.
      if (request.id !== 0) this.#send({ id: request.id });
      return;
    }
    this.#inFlight += 1;
    this.#regulate();
    const { id } = request;
    const memory = this.#codec.carriesBlocks && new PendingReply(this.#replyRoom);
    const progress = (): void => {
      if (this.#reportsProgress && id !== 0) this.#send({ id, progress: true });
    };
    let body: unknown;
    try {
      body = await this.#handler.onRequest(request.body as NonNullable<BodyOf<Req>>, progress, memory);
    } catch (error) {
      this.#fail(error);
    }
    if (body === undefined || id === 0) memory?.end(false);
    else this.#send({ id, body }, memory && ((isSent) => memory.end(isSent)));
    this.#inFlight -= 1;
    if (this.#requestsEnded) this.#closeWhenAnswered();
    this.#regulate();
  }

  #send(message: StreamMessage, onEnd?: (isSent: boolean) => void): void {
    if (!this.#open) {
      onEnd?.(false);
      return;
    }
    try {
      const { head, tail, bytes } = frameOf(this.#codec, message as Res);
      this.#writer.write({ head, tail, bytes, onEnd });
    } catch (error) {
      onEnd?.(false);
      this.#fail(error);
      return;
    }
    if (this.#unsentBytes > this.#limits.unsentBytesMax) {
      this.#logger.warn({ remote: this.remote }, 'a client does not read its replies: its stream is ended');
      this.#drop();
      return;
    }
    this.#regulate();
  }

  #fail(error: unknown): void {
    if (this.#open) {
      this.#logger.error(
        { err: error, remote: this.remote },
        'a request handler failed: its stream is closed',
      );
    }
    this.close();
  }

  /** Pauses reading while too many requests or unsent bytes wait. Flow control slows the client. */
  #regulate(): void {
    const pause =
      this.#open &&
      (this.#inFlight >= this.#limits.requestsInFlight || this.#unsentBytes >= this.#limits.unsentBytesPause);
    if (pause === this.#paused) return;
    this.#paused = pause;
    if (pause) this.#reader.pause();
    else this.#reader.resume();
  }
}

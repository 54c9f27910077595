import { status } from '@grpc/grpc-js';
import { Semaphore } from '../../base/async.ts';
import { CALLS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type { Principal } from '../../core/rules/access.ts';
import type { Logger } from '../../ports/logger.ts';
import type { BodyOf, RpcAcceptor, RpcMessage, RpcPeer, RpcStreamHandler } from '../../ports/rpc.ts';
import { GivenUpError } from '../../ports/rpc.ts';
import { STREAM_RESERVED_BYTES_MAX, STREAM_UNSENT_BYTES_MAX, STREAM_UNSENT_BYTES_PAUSE } from '../limits.ts';
import { memoryBudget } from '../os/memory-budget.ts';
import type { MessageCodec } from './codec.ts';
import { PROGRESS_HEADER } from './codec.ts';
import { FrameWriter } from './frame-writer.ts';
import { frameOf } from './frames.ts';
import type { MessageReader } from './message-reader.ts';
import { acceptCall, type ServedCall } from './open-call.ts';
import { type Identify, peerPrincipal } from './peer-principal.ts';
import { PendingReply } from './pending-reply.ts';
import { REQUEST_OVERHEAD_BYTES, RequestBudget, StreamShare } from './request-budget.ts';

export type StreamMessage = RpcMessage & { body?: unknown };

export interface StreamLimits {
  readonly requestsInFlight: number;
  readonly unsentBytesPause: number;
  readonly unsentBytesMax: number;
  /** Of all streams together. Default: the share of the memory budget. */
  readonly requestBytesMax?: number;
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
  const budget = new RequestBudget(limits.requestBytesMax ?? memoryBudget().shares.requestBytes);
  return (call) => {
    let principal: Principal | undefined;
    try {
      principal = identify(call);
    } catch (error) {
      call.emit('error', { code: status.UNAUTHENTICATED, details: (error as Error).message });
      return;
    }
    new ServedStream(call, principal, { acceptor, codecs, logger, limits, budget });
  };
}

interface Service<Req extends StreamMessage, Res extends StreamMessage> {
  readonly acceptor: RpcAcceptor<Req, Res>;
  readonly codecs: StreamCodecs<Req, Res>;
  readonly logger: Logger;
  readonly limits: StreamLimits;
  readonly budget: RequestBudget;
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
  readonly #share: StreamShare;
  /** The unanswered requests of a stream of blocks, by id. */
  readonly #pending = new Map<number, PendingReply>();
  #inFlight = 0;
  /** The client has ended its side of the stream, and all its requests have started. */
  #requestsEnded = false;
  #paused = false;
  #open = true;

  constructor(
    call: ServedCall,
    principal: Principal | undefined,
    { acceptor, codecs, logger, limits, budget }: Service<Req, Res>,
  ) {
    this.principal = principal;
    this.#limits = limits;
    this.#share = new StreamShare(budget);
    this.remote = call.getPeer();
    this.#call = call;
    this.#codec = codecs.reply;
    this.#logger = logger;
    this.#reportsProgress = call.metadata.get(PROGRESS_HEADER).length > 0;
    const { stream, reader } = acceptCall(call, codecs.request, {
      onMessage: (request, bytes) => void this.#serve(request, bytes + REQUEST_OVERHEAD_BYTES),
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

  get isOverloaded(): boolean {
    return this.#share.isExceeded;
  }

  push(body: NonNullable<BodyOf<Res>>): void {
    this.#send({ id: 0, body });
  }

  /** Ends the stream once the queued messages are sent. */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#reader.stop();
    this.#giveUpAll();
    this.#handler.onClose();
    this.#endIfSent();
  }

  #giveUpAll(): void {
    for (const pending of this.#pending.values()) pending.giveUp();
    this.#pending.clear();
  }

  /** A write fails before gRPC tells of the end of the stream. */
  #replyEnded(memory: PendingReply, isSent: boolean): void {
    if (!isSent) this.#giveUpAll();
    memory.end(isSent);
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

  readonly #onWaiting = (change: number): void => {
    this.#share.waiting += change;
    this.#regulate();
  };

  async #serve(request: Req, bytes: number): Promise<void> {
    if (request.cancel !== undefined) this.#pending.get(request.cancel)?.giveUp();
    if (request.body === undefined || request.body === null) {
      // A request of a newer protocol. The client takes an empty reply for a refusal.
      if (request.id !== 0) this.#send({ id: request.id });
      return;
    }
    this.#inFlight += 1;
    this.#share.add(bytes);
    this.#regulate();
    const { id } = request;
    const memory = this.#codec.carriesBlocks && new PendingReply(this.#replyRoom, this.#onWaiting);
    if (memory) this.#pending.set(id, memory);
    const progress = (): void => {
      if (this.#reportsProgress && id !== 0) this.#send({ id, progress: true });
    };
    let body: unknown;
    try {
      body = await this.#handler.onRequest(request.body as NonNullable<BodyOf<Req>>, progress, memory);
    } catch (error) {
      if (!(error instanceof GivenUpError)) this.#fail(error);
    }
    this.#pending.delete(id);
    this.#share.add(-bytes);
    if (body === undefined || id === 0 || memory?.isGivenUp === true) memory?.end(false);
    else this.#send({ id, body }, memory && ((isSent) => this.#replyEnded(memory, isSent)));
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

  /**
   * Pauses reading while too many requests or bytes wait. Flow control slows the client. Bytes of
   * requests pause no session, because commits wait for the answers to recalls on its stream.
   */
  #regulate(): void {
    const pause =
      this.#open &&
      (this.#inFlight >= this.#limits.requestsInFlight ||
        this.#unsentBytes >= this.#limits.unsentBytesPause ||
        (this.#codec.carriesBlocks === true && this.#share.mustPause));
    if (pause === this.#paused) return;
    this.#paused = pause;
    if (pause) this.#reader.pause();
    else this.#reader.resume();
  }
}

import { shareListener } from '../../src/base/abort.ts';
import { deferred } from '../../src/base/async.ts';
import { totalLength } from '../../src/base/bytes.ts';
import { asFsError, ERRNO, type ErrnoName, FsError } from '../../src/base/errno.ts';
import type { Call } from '../../src/ports/intents.ts';
import type { Logger } from '../../src/ports/logger.ts';
import type { Profiler } from '../profile/profiler.ts';
import type { ReplyUpdate } from './attributes/updates.ts';
import { type ContextComponents, startHandlers } from './handlers/context.ts';
import type { Answer, HandlerContext } from './handlers/handler.ts';
import { HANDLERS } from './handlers/table.ts';
import { type InterruptPolicy, immediateInterrupts, type PendingRequest } from './interrupts.ts';
import { OPCODE, opcodeName } from './protocol/constants.ts';
import { decodeBatchForget, decodeForget } from './protocol/entries.ts';
import { decodeHeader, encodeError, finishReply, peekUnique, type RequestHeader } from './protocol/header.ts';
import {
  decodeInit,
  encodeInit,
  type Features,
  type InitOptions,
  type Negotiated,
  negotiate,
} from './protocol/init.ts';
import { mayWait } from './protocol/locks.ts';
import { MalformedRequest, type RequestReader } from './protocol/wire.ts';
import { RequestProfile } from './request-profile.ts';
import { resumeKernelCaches } from './takeover/resume-caches.ts';

type OpenRequest = PendingRequest & { readonly header: RequestHeader; readonly update: ReplyUpdate };

/** The kernel may queue these requests, and let their thread go on. */
const IN_BACKGROUND: ReadonlySet<number> = new Set([OPCODE.READ, OPCODE.RELEASE, OPCODE.RELEASEDIR]);
const OF_CONTENT: ReadonlySet<number> = new Set([OPCODE.READ, OPCODE.WRITE, OPCODE.FLUSH]);
/** The requests of a path walk. */
const OF_WALKS: ReadonlySet<number> = new Set([
  OPCODE.LOOKUP,
  OPCODE.GETATTR,
  OPCODE.GETXATTR,
  OPCODE.READLINK,
]);

export interface DispatcherOptions {
  readonly init: InitOptions;
  /** Time for which the kernel may cache attributes. Notices invalidate them earlier. */
  readonly attrTimeoutMs: number;
}

export interface DispatcherComponents extends ContextComponents {
  readonly logger: Logger;
  /** Default: an interrupted request ends at once. */
  readonly interrupts?: InterruptPolicy;
  readonly profiler?: Profiler | undefined;
}

function newController(): AbortController {
  const controller = new AbortController();
  shareListener(controller.signal);
  return controller;
}

/** Passes every request to its handler and sends the reply. No request makes it throw. */
export class Dispatcher {
  readonly #c: DispatcherComponents;
  readonly #interrupts: InterruptPolicy;
  readonly #options: DispatcherOptions;
  readonly #pending = new Map<number, OpenRequest>();
  readonly #profile: RequestProfile | undefined;
  readonly #idleWaiters: (() => void)[] = [];
  /** Controllers of requests that were not interrupted. A new one costs as much as a lookup. */
  readonly #controllers: AbortController[] = [];
  #context: HandlerContext | undefined;
  readonly #initialized = deferred<Negotiated & Features>();
  /** Resolves once the protocol is negotiated with the kernel. Rejects if that fails. */
  readonly initialized: Promise<Negotiated & Features> = this.#initialized.promise;

  constructor(components: DispatcherComponents, options: DispatcherOptions) {
    this.#c = components;
    this.#interrupts = components.interrupts ?? immediateInterrupts;
    this.#profile =
      components.profiler && new RequestProfile(components.profiler, () => this.#pending.values());
    this.#options = options;
    // The rejection must not count as unhandled, even if the caller does not wait for it any more.
    this.initialized.catch(() => {});
  }

  /** Continues a connection that an earlier worker has negotiated. */
  resume(features: Features): void {
    const { caches, fileSystem } = this.#c;
    this.#context = { ...this.#start(features), resumed: resumeKernelCaches(caches, fileSystem) };
  }

  #start(features: Features): HandlerContext {
    return startHandlers(this.#c, features, this.#options.attrTimeoutMs);
  }

  /** Interrupts all pending requests, since no caller waits for them any more. */
  connectionEnded(): void {
    this.#initialized.reject(new Error('the connection ended before the protocol was negotiated'));
    for (const { controller } of this.#pending.values()) controller.abort(new FsError('EINTR'));
  }

  /** Resolves once no request is pending. */
  async idle(): Promise<void> {
    while (this.#pending.size > 0) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  /** Handles one request. A RequestSink. */
  receive(bytes: Buffer, done: () => void, call?: Call): void {
    let header: RequestHeader;
    let body: RequestReader;
    try {
      ({ header, body } = decodeHeader(bytes));
    } catch (error) {
      this.#refuseUndecodable(bytes, error);
      call?.answered();
      done();
      return;
    }
    switch (header.opcode) {
      case OPCODE.FORGET:
      case OPCODE.BATCH_FORGET:
        this.#forget(header, body);
        break;
      case OPCODE.INTERRUPT:
        this.#interrupt(header, body);
        break;
      case OPCODE.INIT:
        this.#init(header, body);
        break;
      default:
        this.#answer(header, body, done, call);
        return;
    }
    call?.answered();
    done();
  }

  #refuseUndecodable(bytes: Buffer, error: unknown): void {
    this.#c.logger.error({ err: error, bytes: bytes.length }, 'undecodable request from the kernel');
    const unique = peekUnique(bytes);
    if (unique !== undefined) this.#c.channel.reply([encodeError(unique, ERRNO.EINVAL)]);
  }

  #init(header: RequestHeader, body: RequestReader): void {
    try {
      const request = decodeInit(body);
      const negotiated = negotiate(request, this.#options.init);
      this.#c.channel.reply([finishReply(encodeInit(negotiated, this.#options.init), header.unique)]);
      if (negotiated === undefined) return;
      const features = { kernelMinor: request.minor, ...negotiated };
      this.#context = this.#start(features);
      this.#c.logger.info(features, 'FUSE connection negotiated');
      this.#initialized.resolve(features);
    } catch (error) {
      this.#c.channel.reply([encodeError(header.unique, ERRNO.EPROTO)]);
      this.#initialized.reject(error);
    }
  }

  #forget(header: RequestHeader, body: RequestReader): void {
    try {
      const isSingle = header.opcode === OPCODE.FORGET;
      const all = isSingle ? [{ nodeId: header.nodeId, count: decodeForget(body) }] : decodeBatchForget(body);
      for (const { nodeId, count } of all) {
        this.#c.caches.inherited?.forgotten(nodeId);
        this.#c.fileSystem.forget(this.#c.caches.moved.forgotten(nodeId, count), count);
      }
    } catch (error) {
      this.#c.logger.error({ err: error, ino: header.nodeId }, 'forgetting inodes failed');
    }
  }

  #interrupt(header: RequestHeader, body: RequestReader): void {
    let interrupted: number;
    try {
      interrupted = body.id();
    } catch (error) {
      this.#c.logger.error({ err: error }, 'undecodable interrupt from the kernel');
      this.#c.channel.reply([encodeError(header.unique, ERRNO.EINVAL)]);
      return;
    }
    // A successful interrupt has no reply. EAGAIN makes the kernel send the interrupt again, unless
    // the request has been answered. The request may still be with the other reader.
    const request = this.#pending.get(interrupted);
    if (request === undefined) this.#c.channel.reply([encodeError(header.unique, ERRNO.EAGAIN)]);
    else this.#interrupts.interrupt(request, () => this.#pending.get(interrupted) === request);
  }

  #answer(header: RequestHeader, body: RequestReader, done: () => void, call: Call | undefined): void {
    const controller = this.#controllers.pop() ?? newController();
    const isAwaited = !IN_BACKGROUND.has(header.opcode);
    const update = this.#c.caches.updates.begin(header.pid, isAwaited);
    if (isAwaited) {
      const { moved, races, refusedOpens } = this.#c.caches;
      const isOfWalk = OF_WALKS.has(header.opcode);
      moved.asked(header.pid, header.nodeId, isOfWalk);
      races.asked(header.nodeId, header.opcode, update);
      if (!isOfWalk) refusedOpens.asked(header.pid, header.unique);
    }
    this.#profile?.begin(header);
    try {
      const waitsForLock = header.opcode === OPCODE.SETLKW && mayWait(body);
      const answer = this.#handle(header, body, controller.signal, update, call);
      if (answer instanceof Promise) {
        // A lock waiter must not count towards the channel's limit: the unlock that ends its wait
        // has to be read. Its handler has decoded the request.
        if (waitsForLock) done();
        const request = { header, update, pid: header.pid, controller, untilSignal: waitsForLock };
        void this.#answerLater(request, answer, waitsForLock ? () => {} : done, call);
        return;
      }
      this.#deliver(header, answer);
    } catch (error) {
      this.#deliver(header, this.#errnoOf(error, header));
    }
    update.sent();
    call?.answered();
    this.#controllers.push(controller);
    done();
  }

  /** Never rejects. */
  async #answerLater(
    request: OpenRequest,
    answer: Promise<Answer>,
    done: () => void,
    call?: Call,
  ): Promise<void> {
    const { header, controller } = request;
    const { unique } = header;
    this.#pending.set(unique, request);
    if (OF_CONTENT.has(header.opcode)) {
      this.#interrupts.watch?.(request, () => this.#pending.has(unique), header.opcode === OPCODE.FLUSH);
    } else if (header.opcode === OPCODE.GETATTR || header.opcode === OPCODE.STATX) {
      this.#interrupts.watchStat?.(request, () => this.#pending.has(unique));
    }
    try {
      this.#deliver(header, await answer);
      if (!controller.signal.aborted) this.#controllers.push(controller);
    } catch (error) {
      this.#deliver(header, this.#errnoOf(error, header));
    } finally {
      request.update.sent();
      call?.answered();
      this.#pending.delete(unique);
      done();
      while (this.#pending.size === 0 && this.#idleWaiters.length > 0) this.#idleWaiters.pop()?.();
    }
  }

  #handle(
    header: RequestHeader,
    body: RequestReader,
    signal: AbortSignal,
    update: ReplyUpdate,
    call: Call | undefined,
  ): Answer | Promise<Answer> {
    const handler = HANDLERS.get(header.opcode);
    if (handler === undefined) return 'ENOSYS';
    const context = this.#context;
    if (context === undefined) throw new MalformedRequest('request before INIT');
    const { uid, gid, pid, nodeId, unique } = header;
    const ctx = { caller: { uid, gid, pid }, signal, call };
    const ino = context.moved.inoOf(nodeId);
    if (context.attributes.adopt(ino)) context.inherited?.pin(ino);
    return handler({ ino, nodeId, unique, ctx, body, update }, context);
  }

  #deliver(header: RequestHeader, reply: Answer): void {
    const { unique } = header;
    this.#profile?.end(unique, reply);
    if (typeof reply === 'string') {
      this.#c.channel.reply([encodeError(unique, ERRNO[reply])]);
      return;
    }
    const { message, data } = reply;
    const pieces =
      data === undefined
        ? [finishReply(message, unique)]
        : [finishReply(message, unique, totalLength(data)), ...data];
    const outcome = this.#c.channel.reply(pieces);
    reply.pins?.release();
    if (outcome === 'delivered') return;
    reply.undelivered?.();
    if (outcome === 'refused') this.#c.channel.reply([encodeError(unique, ERRNO.EIO)]);
  }

  #errnoOf(thrown: unknown, { opcode, nodeId, pid }: RequestHeader): ErrnoName {
    const fields = { operation: opcodeName(opcode), ino: nodeId, pid };
    if (thrown instanceof MalformedRequest) {
      this.#c.logger.error({ err: thrown, ...fields }, 'malformed request from the kernel');
      return 'EINVAL';
    }
    const error = asFsError(thrown);
    if (error !== thrown) this.#c.logger.error({ err: thrown, ...fields }, 'a request failed unexpectedly');
    else if (error.code === 'EIO') this.#c.logger.warn({ err: error, ...fields }, 'a request failed');
    return error.code;
  }
}

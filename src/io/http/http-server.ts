import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { FsError } from '../../base/errno.ts';
import { GATEWAY_STOP_TIMEOUT_MS } from '../../base/limits.ts';
import { RequestStats } from '../../base/request-stats.ts';
import type { Timers } from '../../ports/clock.ts';
import {
  DAV_METHODS,
  HTTP_METHODS,
  type HttpMethod,
  type HttpRequest,
  type HttpRoute,
  type HttpService,
  type HttpStream,
} from '../../ports/http.ts';
import type { Logger } from '../../ports/logger.ts';
import {
  GATEWAY_CONNECTIONS_MAX,
  GATEWAY_HEADER_BYTES_MAX,
  GATEWAY_HEADERS_TIMEOUT_MS,
  GATEWAY_IDLE_TIMEOUT_MS,
} from '../limits.ts';
import type { UserGate } from '../tcp/user-gate.ts';
import { lingerAfter } from './linger.ts';
import { splitAddress } from './split-address.ts';
import { type Answer, withWholeBody } from './whole-body.ts';

/** The reason of each request's signal. A new one would cost every request a stack trace. */
const REQUEST_ENDED = new DOMException('This operation was aborted', 'AbortError');

export interface HttpStats {
  /** Requests by method and status. */
  readonly requests: ReturnType<RequestStats['snapshot']>;
  /** Bytes of request bodies. */
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly inFlight: number;
}

/** PEM texts. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

interface HttpServerComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  /** Undefined: every connection is served. */
  readonly gate?: UserGate | undefined;
}

/** The client closed the connection before it had the reply. nginx uses this number too. */
const CLIENT_GONE = '499';

/** Serves an HttpService. Bodies are streams, so memory holds only sockets' buffers and pieces. */
export class HttpServer {
  readonly #service: HttpService;
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #gate: UserGate | undefined;
  readonly #app: FastifyInstance;
  readonly #stats = new RequestStats();
  /** Requests whose clients wait for `100 Continue` before they send the body. */
  readonly #expecting = new WeakMap<IncomingMessage, ServerResponse>();
  /** Requests whose body the service has begun to read. */
  readonly #reading = new WeakSet<IncomingMessage>();
  #turn: Promise<void> | undefined;
  #receivedBytes = 0;
  #sentBytes = 0;
  #inFlight = 0;
  #closing: Promise<void> | undefined;

  constructor(
    { logger, timers, gate }: HttpServerComponents,
    service: HttpService,
    certificate?: Certificate,
  ) {
    this.#service = service;
    this.#logger = logger;
    this.#timers = timers;
    this.#gate = gate;
    const limits = { maxHeaderSize: GATEWAY_HEADER_BYTES_MAX, headersTimeout: GATEWAY_HEADERS_TIMEOUT_MS };
    const options = {
      exposeHeadRoutes: false,
      // An upload may take any time, but an idle connection is closed.
      requestTimeout: 0,
      connectionTimeout: GATEWAY_IDLE_TIMEOUT_MS,
      forceCloseConnections: 'idle' as const,
      routerOptions: { maxParamLength: 3 * GATEWAY_HEADER_BYTES_MAX },
      rewriteUrl: keepEncoding,
    };
    // The types of fastify tell the two kinds of servers apart. Nothing here depends on it.
    this.#app =
      certificate === undefined
        ? fastify({ ...options, http: limits })
        : (fastify({ ...options, https: { ...limits, ...certificate } }) as unknown as FastifyInstance);
    this.#app.server.maxConnections = GATEWAY_CONNECTIONS_MAX;
    // Node would ask for the body at once, also if the request is then refused.
    this.#app.server.on('checkContinue', (request, response) => {
      this.#expecting.set(request, response);
      this.#app.server.emit('request', request, response);
    });
    // S3 ignores other expectations. Node would answer 417.
    this.#app.server.on('checkExpectation', (request, response) => {
      this.#app.server.emit('request', request, response);
    });
    this.#app.removeAllContentTypeParsers();
    this.#app.addContentTypeParser('*', (_request, _payload, done) => done(null));
    this.#app.setErrorHandler((error, request, reply) => {
      // A body that fails before its first byte leaves its headers behind.
      for (const name of reply.raw.getHeaderNames()) void reply.removeHeader(name);
      this.#send(reply, this.#service.failure(refusedOr(error), pathOf(request.raw)));
    });
    this.#app.setNotFoundHandler((request, reply) => {
      const path = pathOf(request.raw);
      this.#send(reply, this.#service.notFound(path, this.#methodsOf(path)));
    });
    this.#app.addHook('onRequest', (_request, reply, done) => inTurn(reply.raw, done));
    this.#app.addHook('onRequest', (request, reply, done) => {
      this.#count(request, reply);
      // fastify refuses malformed content types. `headersDistinct` still has this one.
      delete request.raw.headers['content-type'];
      done();
    });
    for (const method of DAV_METHODS) this.#app.addHttpMethod(method);
    for (const route of service.routes) this.#add(route);
  }

  stats(): HttpStats {
    return {
      requests: this.#stats.snapshot(),
      receivedBytes: this.#receivedBytes,
      sentBytes: this.#sentBytes,
      inFlight: this.#inFlight,
    };
  }

  /** For new connections of a server that was made with a certificate. */
  setCertificate(certificate: Certificate): void {
    (this.#app.server as unknown as HttpsServer).setSecureContext(certificate);
  }

  /**
   * Resolves with the port, which differs from the given one only for port 0. Rejects with the
   * error of the system.
   */
  async listen(address: string): Promise<number> {
    await this.#app.listen(splitAddress(address));
    return (this.#app.server.address() as AddressInfo).port;
  }

  /** Takes no more requests, and gives running ones time to end. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close(this.#app.server);
    return this.#closing;
  }

  async #close(server: Server): Promise<void> {
    const limit = this.#timers.after(GATEWAY_STOP_TIMEOUT_MS, () => {
      this.#logger.warn({ inFlight: this.#inFlight }, 'running requests are cut off');
      server.closeAllConnections();
    });
    await this.#app.close();
    limit.cancel();
  }

  #add(route: HttpRoute): void {
    const { path, methods } = route;
    this.#app.route({
      method: [...methods],
      url: path.endsWith('/') && path !== '/' ? `${path}*` : path,
      handler: async (request, reply) => {
        this.#send(reply, await this.#answer(request, reply, route));
        return reply;
      },
    });
  }

  async #answer(
    request: FastifyRequest,
    reply: FastifyReply,
    { handle, forEverybody = false }: HttpRoute,
  ): Promise<Answer> {
    const gone = new AbortController();
    reply.raw.once('close', () => gone.abort(REQUEST_ENDED));
    // With this listener, Node leaves an idle socket open. A request waits for the server if it is
    // complete, or if the server has not asked for its body yet.
    const idle = (): void => {
      const { complete, socket } = request.raw;
      if (!complete && this.#reading.has(request.raw)) {
        socket.destroy();
        return;
      }
      socket.setTimeout(GATEWAY_IDLE_TIMEOUT_MS);
      // A socket with an unread body is not watched. Only a write tells that its client is gone.
      if (!complete) socket.setKeepAlive(true, GATEWAY_IDLE_TIMEOUT_MS).write('');
    };
    reply.raw.on('timeout', idle);
    try {
      const asked = this.#requestOf(request, gone.signal);
      if (this.#gate !== undefined && !forEverybody) {
        const refusal = await this.#gate.refusalOf(request.raw.socket);
        if (refusal !== undefined) throw new FsError('EACCES', refusal);
      }
      await this.#endOfTurn();
      this.#service.admit(asked);
      return await withWholeBody(await handle(asked), (body) => this.#closeBody(body));
    } catch (thrown) {
      return this.#service.failure(thrown, pathOf(request.raw));
    } finally {
      reply.raw.off('timeout', idle);
    }
  }

  /**
   * Requests that arrive in one turn of the event loop begin together. They then take each step
   * side by side, which costs less CPU time than one request after the other.
   */
  #endOfTurn(): Promise<void> {
    this.#turn ??= setImmediate().then(() => {
      this.#turn = undefined;
    });
    return this.#turn;
  }

  #requestOf(request: FastifyRequest, signal: AbortSignal): HttpRequest {
    const search = queryOf(request.raw);
    const query = new URLSearchParams(search);
    const headers: Record<string, string | undefined> = {};
    for (const [name, value] of Object.entries(request.headers)) {
      headers[name] = Array.isArray(value) ? value.join(', ') : value;
    }
    headers['content-type'] = request.raw.headersDistinct['content-type']?.[0];
    return {
      remote: request.ip,
      method: request.method as HttpMethod,
      rest: (request.params as Readonly<Record<string, string>>)['*'] ?? '',
      query: Object.fromEntries([...query.keys()].map((name) => [name, query.get(name) ?? ''])),
      search,
      headers,
      body: this.#received(request.raw),
      signal,
    };
  }

  async *#received(raw: IncomingMessage): AsyncGenerator<Uint8Array, void> {
    this.#reading.add(raw);
    this.#expecting.get(raw)?.writeContinue();
    // A destroyed request closes the connection, before the client has the reply.
    for await (const data of raw.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
      this.#receivedBytes += data.length;
      yield data;
    }
  }

  #send(reply: FastifyReply, { status, headers = {}, body }: Answer): void {
    const { raw } = reply;
    void reply.code(status).headers(headers);
    if (!reply.request.raw.complete) lingerAfter(raw, this.#timers);
    if (body === undefined || typeof body === 'string' || body instanceof Uint8Array) {
      this.#sentBytes += reply.request.method === 'HEAD' ? 0 : Buffer.byteLength(body ?? '');
      void reply.send(body);
      return;
    }
    const close = (): void => this.#closeBody(body);
    if (raw.closed || raw.destroyed) close();
    else raw.once('close', close);
    void reply.send(Readable.from(this.#sent(body, raw), { objectMode: false, highWaterMark: 0 }));
  }

  #closeBody(body: HttpStream): void {
    body.close().catch((error: unknown) => this.#logger.warn({ err: error }, 'closing a file failed'));
  }

  async *#sent(body: AsyncIterable<Uint8Array>, response: ServerResponse): AsyncGenerator<Uint8Array, void> {
    try {
      for await (const data of body) {
        this.#sentBytes += data.length;
        yield data;
      }
    } catch (error) {
      // Before the first byte, the service answers the failure and logs it.
      if (response.headersSent && !response.destroyed) {
        const path = pathOf(response.req);
        this.#logger.warn(
          { path: this.#service.loggedPath?.(path) ?? path, err: error },
          'a reply was cut off',
        );
        resetUnframed(response);
      }
      throw error;
    }
  }

  #count({ raw: { method } }: FastifyRequest, { raw }: FastifyReply): void {
    const startMs = this.#timers.nowMs();
    this.#inFlight++;
    raw.once('close', () => {
      this.#inFlight--;
      const outcome = raw.writableFinished ? String(raw.statusCode) : CLIENT_GONE;
      this.#stats.note(knownMethod(method), this.#timers.nowMs() - startMs, outcome);
    });
  }

  #methodsOf(path: string): HttpMethod[] {
    const matches = (route: HttpRoute): boolean =>
      route.path === '/*' ||
      route.path === path ||
      (route.path.endsWith('/') && route.path !== '/' && path.startsWith(route.path));
    return [...new Set(this.#service.routes.filter(matches).flatMap(({ methods }) => methods))];
  }
}

/**
 * Delays a pipelined request until the reply before it is sent (RFC 9112, 9.3.2). Until then its
 * reply has no socket, and Node 20 would not tell it that the client is gone.
 */
function inTurn(response: ServerResponse, handle: () => void): void {
  if (response.socket === null) response.once('socket', () => queueMicrotask(handle));
  else handle();
}

/**
 * In HTTP/1.0, which nginx speaks by default, a body of unknown length ends with its connection. So
 * only a reset tells that a part is missing. Node cannot reset a connection with TLS.
 */
function resetUnframed({ req, socket }: ServerResponse): void {
  if (req.httpVersion === '1.0' && socket !== null && !('encrypted' in socket)) socket.resetAndDestroy();
}

/** Maps fastify's refusal of a request to EINVAL. */
function refusedOr(error: unknown): unknown {
  const { statusCode, message } = error as { readonly statusCode?: number; readonly message?: string };
  return statusCode !== undefined && statusCode < 500 ? new FsError('EINVAL', message) : error;
}

const METHODS: ReadonlySet<string> = new Set(HTTP_METHODS);

/** Label for the counters. A client could invent any number of methods. */
const knownMethod = (method: string | undefined): string =>
  method !== undefined && METHODS.has(method) ? method : 'other';

/** The path as the client sent it, without the query. */
const pathOf = ({ originalUrl, url = '' }: IncomingMessage & { originalUrl?: string }): string =>
  (originalUrl ?? url).split('?', 1)[0] ?? '';

function queryOf({ url = '' }: IncomingMessage): string {
  const at = url.indexOf('?');
  return at < 0 ? '' : url.slice(at + 1);
}

/**
 * Escapes percent signs for the router. It decodes paths as UTF-8, but file names may have any
 * bytes. So it gets a path that decodes to the original one. The router would also cut a path at
 * `#`, and a request for `a/#b` would act on the directory `a`.
 */
function keepEncoding({ url = '' }: { readonly url?: string | undefined }): string {
  const at = url.indexOf('?');
  const end = at < 0 ? url.length : at;
  return url.slice(0, end).replaceAll('%', '%25').replaceAll('#', '%23') + url.slice(end);
}

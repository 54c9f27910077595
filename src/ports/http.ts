/**
 * HTTP as the gateway sees it: routes that answer requests. The server and its library are in
 * src/io/http.
 */

/** The methods that WebDAV adds to HTTP (RFC 4918). */
export const DAV_METHODS = ['PROPFIND', 'PROPPATCH', 'MKCOL', 'COPY', 'MOVE', 'LOCK', 'UNLOCK'] as const;

export const HTTP_METHODS = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'OPTIONS', ...DAV_METHODS] as const;

export type HttpMethod = (typeof HTTP_METHODS)[number];

export interface HttpRequest {
  /** Address of the client, without a port. */
  readonly remote: string;
  readonly method: HttpMethod;
  /** The part of the URL between the path of the route and `?`, percent-encoded as received. */
  readonly rest: string;
  /**
   * Decoded parameters. One without a value is present and empty. If a name is repeated, the first
   * value counts.
   */
  readonly query: Readonly<Record<string, string | undefined>>;
  /** The part of the URL after `?`, as received. */
  readonly search: string;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Rejects if the client disconnects before the whole body has arrived. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

/** A body that is produced while it is sent. Iterated at most once. */
export interface HttpStream extends AsyncIterable<Uint8Array> {
  /**
   * Called once, when all was read and is on its way, or the client has disconnected. Also called
   * if nothing was iterated.
   */
  close(): Promise<void>;
}

export interface HttpReply {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | HttpStream;
}

export interface HttpRoute {
  readonly methods: readonly HttpMethod[];
  /**
   * A path that ends with `/` matches everything below it, but not the path itself. `/*` matches
   * every path.
   */
  readonly path: string;
  /** Also for users of the machine whom the server refuses otherwise. */
  readonly forEverybody?: boolean;
  handle(request: HttpRequest): Promise<HttpReply>;
}

/** The routes and error answers of an HTTP server. */
export interface HttpService {
  readonly routes: readonly HttpRoute[];
  /** Called before a request is handled. Throws to refuse it. */
  admit(request: Pick<HttpRequest, 'method' | 'headers'>): void;
  /** The path of a URL without its secrets. Default: it has none. */
  loggedPath?(path: string): string;
  /** The answer for an error. `path` is that of the URL, if there is one. */
  failure(thrown: unknown, path: string | undefined): HttpReply;
  /**
   * The answer for a request without a route. `methods` has the methods that the path supports. It
   * is empty if there is no such path.
   */
  notFound(path: string, methods: readonly HttpMethod[]): HttpReply;
}

import { defined } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { ROOMY_SHARES } from '../../core/memory/shares.ts';
import type { Audit } from '../../ports/audit.ts';
import type { Timers } from '../../ports/clock.ts';
import type { HttpMethod, HttpReply, HttpRequest, HttpRoute, HttpService } from '../../ports/http.ts';
import type { Logger } from '../../ports/logger.ts';
import type { Health } from '../../ports/metrics.ts';
import type { Chores } from './chores.ts';
import { GatewayContext, type ServedTree } from './context.ts';
import { davRoutes } from './dav/dav-routes.ts';
import { type DirectoryLogins, directoryRoutes, senderAddress } from './directory-login.ts';
import { failureOf, GatewayError } from './errors.ts';
import { GivenDates } from './given-dates.ts';
import { checkOrigin } from './guard.ts';
import { homeOf } from './home.ts';
import type { LinkRecords } from './links/link-records.ts';
import { linkManagement } from './links/manage-links.ts';
import { linkRoute, withoutLinkSecret } from './links/serve-link.ts';
import {
  describeLogin,
  hasToken,
  logIn,
  logOut,
  rightsOf,
  senderOf,
  type TokenRights,
  type Tokens,
  tokenOf,
} from './login.ts';
import type { Overview } from './overview.ts';
import { keepRemovingUploads } from './parts.ts';
import { alsoInPast, type Handler, onlyInPresent } from './past.ts';
import { Places } from './places.ts';
import { failureReply, json, numberOf } from './replies.ts';
import { deleteFile, makeDirectory, renameFile } from './routes/change.ts';
import { listChanges } from './routes/changes.ts';
import { choreRoutes } from './routes/chores.ts';
import { listDeleted, listSnapshots, listVersions, restorePath, undeletePath } from './routes/history.ts';
import { overviewRoutes } from './routes/overview.ts';
import { putFile } from './routes/put-file.ts';
import { getFile, listDirectory, statFile } from './routes/read.ts';
import { archiveTree, searchTree } from './routes/tree.ts';
import { deleteUpload, listUpload, putPart, removeIdle } from './routes/uploads.ts';
import { repeatingStale } from './send-file.ts';
import { SortedOrders } from './sorted-orders.ts';
import { sentWhileAllowed, whileAllowed } from './while-allowed.ts';

export interface GatewayComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  /** The report of `ringfs status --json`. */
  readonly cluster: () => Promise<unknown>;
  /** Load and events of the cluster after a time. Undefined until the servers were asked once. */
  readonly activity: (afterUnixMs: number) => unknown;
  /** Undefined: owners have no names, and the routes about usage and clients are absent. */
  readonly overview?: Overview | undefined;
  /** Undefined: the routes about tokens, people, quotas and alerts are absent. */
  readonly chores?: Chores | undefined;
  /** Whether the cluster is usable. */
  readonly health: () => Promise<Health>;
  /** Undefined: there is no login, and every client may do everything. */
  readonly tokens?: Tokens | undefined;
  /** Undefined: only tokens log in. */
  readonly logins?: DirectoryLogins | undefined;
  /** Undefined: there are no links. They need `tokens`. */
  readonly links?: LinkRecords | undefined;
  /** Undefined: nothing is noted. */
  readonly audit?: Audit | undefined;
}

/** A file of the web page. */
export interface Asset {
  readonly path: string;
  readonly type: string;
  readonly text: string;
}

export interface GatewayOptions {
  readonly uid: number;
  readonly gid: number;
  /** Host names that browsers may use, besides addresses and `localhost`. */
  readonly hosts: readonly string[];
  /** Browsers reach it by HTTPS. */
  readonly encrypted?: boolean;
  readonly uploadsMax: number;
  readonly downloadsMax: number;
  /** Memory for the orders of sorted listings. */
  readonly sortedBytes?: number;
  readonly assets: readonly Asset[];
}

/**
 * The page may run its own scripts, connect to its own origin and show its files, and nothing else.
 * Its scripts cannot turn text into HTML.
 */
const PAGE_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "connect-src 'self'",
    // Previews. The files have a policy of their own.
    "img-src 'self' data:",
    "media-src 'self'",
    "frame-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-cache',
};

/** Maps HTTP requests to operations on the tree of a cluster. */
export class Gateway implements HttpService {
  readonly context: GatewayContext;
  readonly routes: readonly HttpRoute[];
  readonly #components: GatewayComponents;
  readonly #hosts: readonly string[];
  /** The current request for the cluster report. Clients that ask meanwhile share it. */
  #report: Promise<unknown> | undefined;

  constructor(components: GatewayComponents, options: GatewayOptions) {
    this.#components = components;
    this.#hosts = options.hosts.map((host) => host.toLowerCase());
    this.context = new GatewayContext(
      { owner: options },
      {
        places: new Places(options.uploadsMax, options.downloadsMax),
        dates: new GivenDates(),
        orders: new SortedOrders(options.sortedBytes ?? ROOMY_SHARES.sortedBytes),
        overview: components.overview,
        tree: undefined,
      },
    );
    const { timers, tokens } = components;
    this.routes = [
      ...this.#routes(),
      ...this.#login(options.encrypted === true),
      ...this.#links(),
      ...(components.chores ? choreRoutes(components.chores, (request) => this.#contextOf(request)) : []),
      ...davRoutes({ timers, tokens, contextOf: (request) => this.#contextOf(request) }, this.#hosts),
      ...options.assets.map(assetRoute),
    ];
  }

  /** Sets the tree to serve. Undefined until the cluster is found. `stopping` ends all waits. */
  serve(tree: ServedTree | undefined, stopping?: AbortSignal): void {
    this.context.setTree(tree, stopping);
  }

  /** Removes uploads that were given up, until `signal` is aborted. */
  async removeAbandonedUploads(timers: Timers, signal: AbortSignal): Promise<void> {
    const { logger } = this.#components;
    await keepRemovingUploads({ logger, timers }, () => removeIdle(this.context, signal), signal);
  }

  #routes(): HttpRoute[] {
    const withAt = (path: string, methods: readonly HttpMethod[], handler: Handler): HttpRoute => ({
      path,
      methods,
      handle: async (request) => {
        const admit = (): Promise<GatewayContext> => this.#contextOf(request);
        const { timers } = this.#components;
        const reply = await handler(await admit(), whileAllowed(request, timers, admit));
        return sentWhileAllowed(reply, timers, admit);
      },
    });
    const route: typeof withAt = (path, methods, handler) => withAt(path, methods, onlyInPresent(handler));
    const { overview } = this.#components;
    return [
      withAt('/v1/files/', ['GET', 'HEAD'], alsoInPast(repeating(getFile))),
      route('/v1/files/', ['PUT'], putFile),
      route('/v1/files/', ['DELETE'], deleteFile),
      withAt('/v1/list/', ['GET', 'HEAD'], alsoInPast(repeating(listDirectory))),
      route('/v1/changes/', ['GET'], listChanges),
      withAt('/v1/stat/', ['GET', 'HEAD'], alsoInPast(repeating(statFile))),
      route('/v1/mkdir/', ['POST'], makeDirectory),
      route('/v1/rename', ['POST'], renameFile),
      route('/v1/search/', ['GET'], repeating(searchTree)),
      withAt('/v1/archive/', ['GET'], alsoInPast(repeating(archiveTree))),
      route('/v1/history/', ['GET'], listVersions),
      route('/v1/deleted/', ['GET'], listDeleted),
      route('/v1/snapshots/', ['GET'], listSnapshots),
      withAt('/v1/restore/', ['POST'], restorePath),
      withAt('/v1/undelete/', ['POST'], undeletePath),
      route('/v1/uploads/', ['GET'], listUpload),
      route('/v1/uploads/', ['PUT'], putPart),
      route('/v1/uploads/', ['DELETE'], deleteUpload),
      ...(overview ? overviewRoutes(overview) : []).map(([path, handler]) => route(path, ['GET'], handler)),
      route('/v1/cluster', ['GET', 'HEAD'], () => this.#cluster()),
      route('/v1/activity', ['GET', 'HEAD'], (_context, request) => this.#activity(request)),
      { path: '/healthz', methods: ['GET', 'HEAD'], forEverybody: true, handle: () => this.#health() },
    ];
  }

  #login(encrypted: boolean): HttpRoute[] {
    const { tokens, links, logins } = this.#components;
    if (tokens === undefined) return [];
    const path = '/v1/login';
    const show = async (request: HttpRequest): Promise<HttpReply> => {
      const context = await this.#contextOf(request);
      const login = defined(context.login, 'a gateway with tokens has logins');
      return json(200, describeLogin(login, links !== undefined, await homeOf(context, request.signal)));
    };
    const begin = async (request: HttpRequest): Promise<HttpReply> => {
      await this.#rightsOf(tokens, { ...request, method: 'GET' });
      return logIn(request, encrypted);
    };
    const end = async (request: HttpRequest): Promise<HttpReply> => {
      await logins?.endSession(tokenOf(request.headers) ?? '', senderAddress(request));
      return logOut();
    };
    return [
      { path, methods: ['GET'], handle: show },
      { path, methods: ['POST'], handle: begin },
      { path, methods: ['DELETE'], handle: end },
      ...directoryRoutes(logins, encrypted),
    ];
  }

  #links(): HttpRoute[] {
    const { links, logger, timers } = this.#components;
    if (links === undefined) return [];
    return [
      ...linkManagement(links, (request) => this.#contextOf(request)),
      linkRoute({ links, logger, timers, context: this.context }),
    ];
  }

  loggedPath(path: string): string {
    return withoutLinkSecret(path);
  }

  /** Throws UNAUTHENTICATED, FORBIDDEN. */
  async #contextOf(request: HttpRequest): Promise<GatewayContext> {
    const { tokens } = this.#components;
    if (tokens === undefined) return this.context.of({ guest: { party: request.remote } });
    const login = await this.#rightsOf(tokens, request);
    const { name, identity, root, added } = login;
    const owner = identity === undefined ? login.owner : { uid: identity.uid, gid: identity.gid };
    const guest = { party: name, stillAllowed: () => this.#rightsOf(tokens, request) };
    return this.context.of({
      ...(owner && { owner }),
      root,
      added,
      squash: owner,
      name,
      login,
      identity,
      guest,
    });
  }

  /** Notes a token that is refused. A browser without one is only asked to log in. */
  async #rightsOf(tokens: Tokens, request: HttpRequest): Promise<TokenRights> {
    try {
      return await rightsOf(tokens, request);
    } catch (error) {
      if (error instanceof GatewayError && hasToken(request)) {
        const { remote: from } = request;
        const refusal = { action: 'login', outcome: 'refused', reason: error.message } as const;
        this.#components.audit?.note({ ...refusal, who: senderOf(tokens, request), from });
      }
      throw error;
    }
  }

  admit(request: Pick<HttpRequest, 'method' | 'headers'>): void {
    checkOrigin(request, this.#hosts);
  }

  failure(thrown: unknown, path: string | undefined): HttpReply {
    const { status, code } = failureOf(thrown);
    if (status >= 500 && !(thrown instanceof GatewayError)) {
      this.#components.logger.warn(
        { path: path && this.loggedPath(path), code, err: thrown },
        'a request failed',
      );
    }
    return failureReply(thrown, path);
  }

  notFound(path: string, methods: readonly HttpMethod[]): HttpReply {
    const error =
      methods.length === 0
        ? new GatewayError('NOT_FOUND', 'nothing is served at this address; see docs/reference/gateway.md')
        : new GatewayError('METHOD_NOT_ALLOWED', `use ${methods.join(', ')}`, { allow: methods.join(', ') });
    return failureReply(error, path);
  }

  async #cluster(): Promise<HttpReply> {
    this.#report ??= this.#components.cluster().finally(() => {
      this.#report = undefined;
    });
    return json(200, await this.#report);
  }

  async #activity({ query }: HttpRequest): Promise<HttpReply> {
    const after = numberOf(query['after'], 'after', 0, Number.MAX_SAFE_INTEGER);
    const activity = this.#components.activity(after);
    if (activity === undefined) throw new FsError('EAGAIN', 'the gateway is still asking the servers');
    return json(200, activity);
  }

  async #health(): Promise<HttpReply> {
    const { status, detail } = await this.#components.health();
    return {
      status: status === 'ok' ? 200 : 503,
      headers: { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store' },
      body: `${detail === '' ? status : `${status}: ${detail}`}\n`,
    };
  }
}

const repeating =
  (handler: Handler): Handler =>
  (context, request) =>
    repeatingStale(() => handler(context, request));

function assetRoute({ path, type, text }: Asset): HttpRoute {
  const reply = { status: 200, headers: { ...PAGE_HEADERS, 'content-type': type }, body: text };
  return { path, methods: ['GET', 'HEAD'], handle: () => Promise.resolve(reply) };
}

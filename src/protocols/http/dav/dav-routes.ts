import type { Timers } from '../../../ports/clock.ts';
import type { HttpMethod, HttpReply, HttpRequest, HttpRoute } from '../../../ports/http.ts';
import { failureOf } from '../errors.ts';
import type { Tokens } from '../login.ts';
import { empty } from '../replies.ts';
import { repeatingStale } from '../send-file.ts';
import { sentWhileAllowed, whileAllowed } from '../while-allowed.ts';
import { type ContextOf, logIn, tokenOf } from './basic-login.ts';
import type { Call } from './call.ts';
import { LockTable } from './locks/lock-table.ts';
import { get, mkcol, put, remove } from './methods/content.ts';
import { copy } from './methods/copy.ts';
import { lock, unlock } from './methods/lock.ts';
import { move } from './methods/move.ts';
import { propfind } from './methods/propfind.ts';
import { proppatch } from './methods/proppatch.ts';
import { ConditionError, response, xmlReply } from './replies.ts';
import { DAV_ROOT } from './resource.ts';
import { VacatedNames } from './vacated-names.ts';
import { dav } from './xml.ts';

type Method = (call: Call) => Promise<HttpReply>;

/** For methods without a body, which can run again if another client has replaced the file. */
const repeating =
  (method: Method): Method =>
  (call) =>
    repeatingStale(() => method(call));

const METHODS: readonly (readonly [HttpMethod, Method])[] = [
  ['GET', repeating(get)],
  ['HEAD', repeating(get)],
  ['PROPFIND', propfind],
  ['PUT', put],
  ['DELETE', repeating(remove)],
  ['PROPPATCH', proppatch],
  ['MKCOL', mkcol],
  ['COPY', repeating(copy)],
  ['MOVE', repeating(move)],
  ['LOCK', lock],
  ['UNLOCK', unlock],
];

/** Without class 2, the Finder mounts a folder as read-only. */
const options = (readOnly: boolean): HttpReply =>
  empty(200, {
    dav: readOnly ? '1' : '1, 2',
    allow: ['OPTIONS', ...(readOnly ? ['GET', 'HEAD', 'PROPFIND'] : METHODS.map(([name]) => name))].join(
      ', ',
    ),
    'ms-author-via': 'DAV',
  });

/**
 * Office and LibreOffice send OPTIONS without the login that they have, and fail at a 401. The
 * answer tells nothing of the files. Only the Finder is asked to log in, because it learns from
 * this answer whether to mount for writing.
 */
const asksBeforeLogin = (request: HttpRequest): boolean =>
  tokenOf(request) === undefined && !/^WebDAV(FS|Lib)\b/.test(request.headers['user-agent'] ?? '');

/** After a login at `/dav`, a browser would send Basic to all routes, and so hide its cookie. */
const addSlash = (): Promise<HttpReply> => Promise.resolve(empty(301, { location: `${DAV_ROOT}/` }));

/** A lock keeps the result for an hour, so it must not refer to the request. */
const revocationTest = (tokens: Tokens | undefined, token: string) => async (): Promise<boolean> =>
  tokens !== undefined && (await tokens.find(token)) === undefined;

interface DavComponents {
  readonly timers: Timers;
  /** Undefined: there is no login. */
  readonly tokens: Tokens | undefined;
  readonly contextOf: ContextOf;
}

/** The routes of WebDAV (RFC 4918, classes 1 and 2). `hosts` are the names of the gateway. */
export function davRoutes(
  { timers, tokens, contextOf }: DavComponents,
  hosts: readonly string[],
): HttpRoute[] {
  const shared = { hosts, locks: new LockTable(timers), vacated: new VacatedNames(timers) };
  const serve = async (method: Method, asked: HttpRequest): Promise<HttpReply> => {
    const admit = (): ReturnType<typeof logIn> => logIn(contextOf, asked);
    const context = await admit();
    const request = whileAllowed(asked, timers, admit);
    const ctx = { caller: context.caller, signal: request.signal };
    const isRevoked = revocationTest(tokens, tokenOf(request) ?? '');
    const login = context.login?.name ?? '';
    const call = { ...shared, request, context, tree: context.tree, ctx, login, isRevoked };
    const reply = await method(call).catch((thrown: unknown) => {
      if (!(thrown instanceof ConditionError)) throw thrown;
      return xmlReply(failureOf(thrown).status, 'error', thrown.condition);
    });
    return sentWhileAllowed(reply, timers, admit);
  };
  const describe = async (request: HttpRequest): Promise<HttpReply> => {
    if (asksBeforeLogin(request)) return options(false);
    return options((await logIn(contextOf, request)).login?.readOnly === true);
  };
  const below = [DAV_ROOT, `${DAV_ROOT}/`].flatMap((path): HttpRoute[] => [
    { path, methods: ['OPTIONS'], handle: describe },
    ...METHODS.map(([name, method]) => ({
      path,
      methods: [name],
      handle: (request: HttpRequest) =>
        path === DAV_ROOT && name === 'GET' ? addSlash() : serve(method, request),
    })),
  ]);
  // Windows asks the top of a server whether it speaks WebDAV, before it opens a path.
  return [
    ...below,
    { path: '/', methods: ['OPTIONS'], handle: () => Promise.resolve(options(false)) },
    { path: '/', methods: ['PROPFIND'], handle: (request) => serve(describeTop, request) },
  ];
}

/** The top of the server, as a folder whose only entry is DAV_ROOT. */
function describeTop({ request }: Call): Promise<HttpReply> {
  const folders = (request.headers['depth'] === '0' ? ['/'] : ['/', `${DAV_ROOT}/`]).map((href) =>
    response(href, [[200, [dav('resourcetype', dav('collection'))]]]),
  );
  return Promise.resolve(xmlReply(207, 'multistatus', ...folders));
}

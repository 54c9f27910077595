import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError, hasCode, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import { find } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import type { LinkState } from '../../../gen/ringfs/v1/admin.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { HttpReply, HttpRequest, HttpRoute } from '../../../ports/http.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { GatewayContext } from '../context.ts';
import { failureOf, GatewayError } from '../errors.ts';
import { encodeName, parsePath } from '../path.ts';
import { disposition, flagOf } from '../replies.ts';
import { fileReply, typeOf } from '../routes/read.ts';
import { archiveTree } from '../routes/tree.ts';
import { repeatingStale } from '../send-file.ts';
import { sentWhileAllowed } from '../while-allowed.ts';
import type { LinkRecords } from './link-records.ts';
import { isGone, openCurrent, targetOf } from './link-target.ts';
import { listingPage, messagePage } from './listing-page.ts';

export const LINK_PREFIX = '/s/';

/** The secret is in the address. So no other site, cache or search engine may get that. */
const LINK_HEADERS: Readonly<Record<string, string>> = {
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
  'x-robots-tag': 'noindex, nofollow',
};

/** Types that can neither run a script nor lead a browser elsewhere. All others are downloads. */
const SHOWN = /^(text\/plain|image\/(png|jpeg|gif|webp|avif)|audio\/[\w.-]+|video\/[\w.-]+)(;|$)/;

/** The player of Chromium fetches its file again, which fails from a sandbox without an origin. */
const MEDIA_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "sandbox allow-same-origin; default-src 'none'; media-src 'self'; style-src 'unsafe-inline'",
};

/** Keeps the id of a link, which is the beginning of its secret. */
export const withoutLinkSecret = (path: string): string => path.replace(/^(\/s\/[^/]{0,16})[^/]*/, '$1...');

interface LinkComponents {
  readonly links: LinkRecords;
  readonly logger: Logger;
  readonly timers: Timers;
  /** That of the gateway. A token in the request counts for nothing. */
  readonly context: GatewayContext;
}

/** GET and HEAD /s/SECRET/PATH: a file or a listing, without a login. Errors are pages too. */
export function linkRoute(components: LinkComponents): HttpRoute {
  const failed = (request: HttpRequest, thrown: unknown): HttpReply => {
    const { status, code, message, headers } = failureOf(thrown);
    if (status >= 500 && !(thrown instanceof GatewayError)) {
      const path = withoutLinkSecret(`${LINK_PREFIX}${request.rest}`);
      components.logger.warn({ path, code, err: thrown }, 'a request failed');
    }
    if (thrown instanceof GatewayError) return messagePage(status, message, headers);
    // A stranger learns nothing of the cluster.
    return status < 500
      ? messagePage(404, 'this folder has no such file, or the person who shared it may not read it')
      : messagePage(status, 'the files cannot be read now; try again later', headers);
  };
  return {
    path: LINK_PREFIX,
    methods: ['GET', 'HEAD'],
    handle: async (request) => {
      const reply = await repeatingStale(() => serve(components, request)).catch((thrown: unknown) =>
        failed(request, thrown),
      );
      return { ...reply, headers: { ...reply.headers, ...LINK_HEADERS } };
    },
  };
}

const ended = (): GatewayError =>
  new GatewayError('NOT_FOUND', 'this link has expired, was revoked, has lost its file, or is incomplete');

async function serve(
  { links, timers, context: gateway }: LinkComponents,
  request: HttpRequest,
): Promise<HttpReply> {
  const { signal, query } = request;
  const [secret = '', ...below] = request.rest.split('/');
  const state = await openCurrent(links, secret, () => gateway.tree, signal);
  const stillAllowed = async (): Promise<void> => {
    if ((await links.open(secret))?.link === undefined) throw ended();
  };
  const guest = { party: `${state?.link?.id} ${request.remote}`, isStranger: true, stillAllowed };
  const context = gateway.of({ identity: state?.identity, guest });
  const top = state && (await targetOf(context.tree, state, signal));
  if (state?.link === undefined || top === undefined) throw ended();
  const { link } = state;
  // rclone puts `./` before a name with a colon.
  const rest = below.filter((part) => part !== '.').join('/');
  const path = parsePath(rest);
  const title = splitNames(link.path).slice(-1);
  const whileReadable = (reply: HttpReply, check: () => Promise<unknown>): HttpReply =>
    sentWhileAllowed(reply, timers, () => requireReadable(context.tree, state, check, signal));
  if (!isDirectory(top)) {
    // The name in the address only serves programs that save the file.
    if (path.names.length > 1) throw new FsError('ENOTDIR');
    const alone = context.ofLink(undefined, title);
    const reply = await fileReply(
      alone,
      request,
      top,
      contentHeaders(request, title[0] ?? EMPTY_BYTES, disposition),
    );
    return whileReadable(reply, () => requireAccess(alone.tree, top.ino, R_OK, signal));
  }
  if (below.length === 0) return withSlash(secret, request);
  const inside = context.ofLink(top.ino as Ino, title);
  const { attr } = await find(inside.tree, path, { followLast: false }, signal);
  const name = path.names.at(-1) ?? EMPTY_BYTES;
  const checkPath = async (): Promise<void> => {
    await find(inside.tree, path, { followLast: false }, signal).catch(unless('ENOENT', 'ENOTDIR'));
    await requireAccess(inside.tree, attr.ino, R_OK, signal);
  };
  if (isRegular(attr)) {
    // The address has the name. rclone would take one in the header for a path from the top.
    const described = contentHeaders(request, name, () => 'attachment');
    return whileReadable(await fileReply(inside, request, attr, described), checkPath);
  }
  if (!isDirectory(attr)) throw new FsError('ENOENT');
  if (!path.directory) return withSlash(encodeName(name), request);
  const checkLink = async (): Promise<void> => {
    await stillAllowed();
    await checkPath();
  };
  if (!flagOf(query['zip'], 'zip')) {
    return whileReadable(await listingPage(inside, request, { link, names: path.names, attr }), checkLink);
  }
  await requireAccess(inside.tree, attr.ino, R_OK | X_OK, signal);
  if (request.method === 'HEAD') return { status: 200, headers: { 'content-type': 'application/zip' } };
  return whileReadable(await archiveTree(inside, { ...request, rest, search: '' }), checkLink);
}

/**
 * Throws NOT_FOUND if the maker of a link can no longer reach its inode, or if `check` denies her
 * access. A deleted or replaced inode passes, so a save ends no download.
 */
async function requireReadable(
  tree: Tree,
  state: LinkState,
  check: () => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  await check().catch((thrown: unknown) => {
    throw hasCode('EACCES')(thrown) ? ended() : thrown;
  });
  if (state.link === undefined || (await targetOf(tree, state, signal)) !== undefined) return;
  if (!(await isGone(tree, state.link.ino, signal))) throw ended();
}

/** The entries of a listing have relative addresses, which need the slash. */
const withSlash = (name: string, { query }: HttpRequest): HttpReply => ({
  status: 302,
  headers: { location: `./${name}/${query['zip'] === undefined ? '' : '?zip'}` },
});

function contentHeaders(
  { query }: HttpRequest,
  name: Uint8Array,
  attachment: typeof disposition,
): Record<string, string> {
  const type = typeOf(name);
  const isShown = SHOWN.test(type) && !flagOf(query['download'], 'download');
  if (!isShown) return { 'content-type': type, 'content-disposition': attachment(name) };
  return { 'content-type': type, ...(/^(audio|video)\//.test(type) && MEDIA_HEADERS) };
}

import { defined } from '../../../base/assert.ts';
import { DAY, secondsOfDuration } from '../../../base/duration.ts';
import { FsError } from '../../../base/errno.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { requireAccess, rightsOfTree } from '../../../client/files/person/tree-rights.ts';
import { find } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { LINK_ID, LINK_LIFE_SEC_MAX, LINK_PATH_BYTES_MAX } from '../../../core/namespace/links.ts';
import type { SharedLink } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import type { HttpMethod, HttpReply, HttpRequest, HttpRoute } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { GatewayError } from '../errors.ts';
import { onlyInPresent } from '../past.ts';
import { encodeName, encodePath, parsePath } from '../path.ts';
import { empty, json } from '../replies.ts';
import type { LinkRecords, OwnLink } from './link-records.ts';
import { isGone, targetOf } from './link-target.ts';
import { LINK_PREFIX } from './serve-link.ts';

const LIFE_SEC_DEFAULT = 7 * DAY;

interface Call {
  readonly links: LinkRecords;
  readonly context: GatewayContext;
  readonly login: Login;
}

/** The routes with which a person makes, lists and revokes links. `contextOf` checks the login. */
export function linkManagement(
  links: LinkRecords,
  contextOf: (request: HttpRequest) => Promise<GatewayContext>,
): HttpRoute[] {
  const route = (path: string, method: HttpMethod, act: typeof makeLink): HttpRoute => {
    const handler = onlyInPresent((context, request) => {
      const { name, keyId = '' } = defined(context.login, 'a gateway with links has logins');
      return act({ links, context, login: { name, keyId, remote: request.remote } }, request);
    });
    return { path, methods: [method], handle: async (request) => handler(await contextOf(request), request) };
  };
  return [
    route('/v1/links/', 'POST', makeLink),
    route('/v1/links', 'GET', listLinks),
    route('/v1/links', 'DELETE', revokeLink),
  ];
}

/** POST /v1/links/PATH?expires=7d */
async function makeLink(call: Call, { rest, query, signal }: HttpRequest): Promise<HttpReply> {
  const lifeSec = query['expires'] === undefined ? LIFE_SEC_DEFAULT : secondsOfDuration(query['expires']);
  if (!(Number.isInteger(lifeSec) && lifeSec >= 1 && lifeSec <= LINK_LIFE_SEC_MAX)) {
    throw new GatewayError('BAD_REQUEST', 'expires must be a time such as 30m, 12h or 7d, and at most 365d');
  }
  const names: Uint8Array[] = [];
  const { attr, entry } = await find(call.context.tree, parsePath(rest), { followLast: true, names }, signal);
  if (!isDirectory(attr) && !isRegular(attr)) {
    throw new FsError('EINVAL', 'only a regular file or a directory can have a link');
  }
  await requireAccess(call.context.tree, attr.ino, isDirectory(attr) ? R_OK | X_OK : R_OK, signal);
  const path = bytesOfNames(names);
  if (path.length > LINK_PATH_BYTES_MAX) {
    throw new FsError('ENAMETOOLONG', `the path of a link has at most ${LINK_PATH_BYTES_MAX} bytes`);
  }
  const follows = isRegular(attr)
    ? { at: entry, owner: attr.uid, makerUid: call.context.caller.uid }
    : undefined;
  const wanted = { ino: attr.ino, isDirectory: isDirectory(attr), path, lifeSec, follows };
  return json(201, describeLink(call, await call.links.make(call.login, wanted), null));
}

/** GET /v1/links */
async function listLinks(call: Call, { signal }: HttpRequest): Promise<HttpReply> {
  const links = await call.links.list(call.login);
  const describe = async (own: OwnLink): Promise<object> =>
    describeLink(call, own, own.isDead ? 'ended' : await problemOf(call.context.tree, own.link, signal));
  return json(200, { links: (await Promise.all(links.map(describe))).reverse() });
}

/**
 * Why a link gives 404: its file is gone or at present out of its maker's reach, or its cluster key
 * has ended.
 */
type Problem = 'lost' | 'unreadable' | 'ended';

async function problemOf(tree: Tree, link: SharedLink, signal: AbortSignal): Promise<Problem | null> {
  if (await isGone(tree, link.ino, signal)) return 'lost';
  const subtree = tree.root === undefined ? undefined : { ino: tree.root, path: '' };
  const attr = await targetOf(tree, { link, subtree }, signal);
  const mayRead = attr && ((await rightsOfTree(tree, signal)?.permits(attr, R_OK)) ?? true);
  return mayRead === true ? null : 'unreadable';
}

/** DELETE /v1/links?id=ID */
async function revokeLink({ links, login }: Call, { query }: HttpRequest): Promise<HttpReply> {
  const id = query['id'] ?? '';
  if (!LINK_ID.test(id)) throw new GatewayError('BAD_REQUEST', 'id must have 16 hexadecimal digits');
  await links.revoke(login, id);
  return empty(204);
}

function describeLink(
  { links, login }: Call,
  { link, isOld, isDead }: OwnLink,
  problem: Problem | null,
): object {
  const names = splitNames(link.path);
  const name = link.isDirectory ? '' : encodeName(names.at(-1)!);
  return {
    id: link.id,
    // The thief of one token must not get addresses that outlive its revocation.
    url:
      link.keyId === login.keyId && isDead !== true ? `${LINK_PREFIX}${links.secretOf(link)}/${name}` : null,
    path: encodePath(names),
    type: link.isDirectory ? 'directory' : 'file',
    problem,
    endsWithKey: isOld === true,
    maker: link.maker,
    createdAt: new Date(link.createdSec * 1000).toISOString(),
    expiresAt: new Date(link.expiresSec * 1000).toISOString(),
  };
}

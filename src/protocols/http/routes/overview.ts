import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { find } from '../../../client/files/resolve.ts';
import { clientRoot } from '../../../client/files/tree.ts';
import { QuotaKind, type QuotaStatus } from '../../../gen/ringfs/v1/usage.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { EncodedPaths } from '../encoded-paths.ts';
import { GatewayError } from '../errors.ts';
import { isAdministrator } from '../login.ts';
import { newOwner } from '../new-owner.ts';
import type { Overview, UsageRow } from '../overview.ts';
import type { Handler } from '../past.ts';
import { encodePath, parsePath } from '../path.ts';
import { sightOfQuotas } from '../quota-sight.ts';
import { json } from '../replies.ts';

/** The routes about usage, quotas, clients and backups, by their paths. */
export const overviewRoutes = (overview: Overview): readonly (readonly [string, Handler])[] => [
  ['/v1/quota/', (context, request) => showQuota(overview, context, request)],
  ['/v1/clients', forAdministrators(() => overview.clients())],
  ['/v1/backups', forAdministrators(() => overview.backups())],
  ['/v1/usage/', forAdministrators((request, context) => usageOf(overview, context, request))],
];

const forAdministrators =
  (answer: (request: HttpRequest, context: GatewayContext) => Promise<object>): Handler =>
  async (context, request) => {
    requireAdministrator(context);
    return json(200, await answer(request, context));
  };

/** Without a login, the key of the gateway decides. Throws FORBIDDEN. */
export function requireAdministrator({ login, identity }: GatewayContext): void {
  if (login === undefined ? identity === undefined : isAdministrator(login)) return;
  const reason = 'this is for administrators, whose names have --root, and no --path or --read-only';
  throw new GatewayError('FORBIDDEN', reason);
}

/** GET /v1/usage/PATH. Each directory also has its `encoded` path, with which it can be opened. */
async function usageOf(
  overview: Overview,
  { tree }: GatewayContext,
  { rest, signal }: HttpRequest,
): Promise<object> {
  const usage = await overview.usage(bytesOfNames(parsePath(rest).names), signal);
  const paths = new EncodedPaths(tree.meta, signal);
  const encoded = (rows: readonly UsageRow[]): Promise<object[]> =>
    Promise.all(rows.map(async (row) => ({ ...row, encoded: await paths.of(row) })));
  const directories = { ...usage.directories, entries: await encoded(usage.directories.entries) };
  return { ...usage, directories, quotas: await encoded(usage.quotas) };
}

/**
 * GET /v1/quota/PATH: the quotas that limit this client in a directory. It is told nothing of other
 * users, of groups, or of directories above its own. These only lower `freeBytes`, as in `df`.
 * `QuotaSight` has the rule for directories that are closed to it.
 * With `?inherit`, the free room is that of the owner whom an upload with `?inherit` would get.
 */
async function showQuota(
  overview: Overview,
  context: GatewayContext,
  request: HttpRequest,
): Promise<HttpReply> {
  const { rest, signal } = request;
  const { tree, login } = context;
  const root = tree.root ?? clientRoot(tree.meta);
  const names: Uint8Array[] = [];
  const path = { ...parsePath(rest), directory: true };
  const { attr } = await find(tree, path, { followLast: true, names }, signal);
  const { uid, gid } = await newOwner(context, { names: [...names, EMPTY_BYTES], directory: false }, request);
  const { seen, roomAt } = await sightOfQuotas(context, attr.ino as Ino, signal);
  const [paths, [ofUser], space, top] = await Promise.all([
    pathsOnTheWay(context, root, names, signal),
    login?.owner === undefined ? [] : overview.quotasOver({ kind: QuotaKind.USER, id: uid }, signal),
    overview.statfs({ ino: roomAt, uid, gid }, signal),
    tree.meta.usage?.([root], false, signal),
  ]);
  const quotas = [
    ...seen.flatMap((status) => {
      const shown = paths.get(status.quota?.id ?? 0);
      return shown === undefined ? [] : [{ type: 'directory', path: shown, ...figuresOf(status) }];
    }),
    ...(ofUser === undefined ? [] : [{ type: 'user', path: null, ...figuresOf(ofUser) }]),
  ];
  return json(200, {
    quotas: quotas.filter(({ bytes, files }) => bytes !== null || files !== null),
    usedBytes: ofUser?.usedBytes ?? top?.usages[0]?.bytes ?? null,
    freeBytes: space.availableBytes,
    freeFiles: space.inodesFree ?? null,
  });
}

const figuresOf = ({ quota, usedBytes, usedFiles }: QuotaStatus) => ({
  bytes: quota?.bytes ?? null,
  files: quota?.files ?? null,
  usedBytes,
  usedFiles,
});

/** The encoded paths of `root` and of the directories along `names`, by their inodes. */
async function pathsOnTheWay(
  { tree }: GatewayContext,
  root: Ino,
  names: readonly Uint8Array[],
  signal: AbortSignal,
): Promise<ReadonlyMap<number, string>> {
  const paths = new Map<number, string>([[root, '/']]);
  let parent = root;
  for (const [i, name] of names.entries()) {
    const attr = await tree.meta.lookup(parent, name, signal);
    if (attr === undefined) break;
    parent = attr.ino as Ino;
    paths.set(parent, encodePath(names.slice(0, i + 1)));
  }
  return paths;
}

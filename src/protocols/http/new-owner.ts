import { unless } from '../../base/errno.ts';
import { resolve } from '../../client/files/resolve.ts';
import type { TreePath } from '../../client/files/tree-path.ts';
import type { Caller } from '../../ports/file-system.ts';
import type { HttpRequest } from '../../ports/http.ts';
import type { GatewayContext, ServedTree } from './context.ts';
import { flagOf } from './replies.ts';

/**
 * The owner of what a request makes at `path`. With `?inherit`, that is the owner of the nearest
 * directory, so that a person can use what an administrator puts into her home. A person
 * makes files only as herself. Directories of root pass nothing on, because the gateway
 * may have been given another user.
 */
export async function newOwner(
  context: GatewayContext,
  { names }: TreePath,
  { query, signal }: HttpRequest,
): Promise<Caller> {
  const { caller, login, identity } = context;
  if (identity !== undefined) return { ...caller, uid: identity.uid, gid: identity.gid };
  const tree: ServedTree = context.tree;
  if (!flagOf(query['inherit'], 'inherit') || login?.owner !== undefined || tree.isSquashed === true) {
    return caller;
  }
  for (let length = names.length - 1; length >= 0; length--) {
    const path = { names: names.slice(0, length), directory: true };
    const finding = resolve(tree, path, { followLast: true, isWay: true }, signal);
    const above = (await finding.catch(unless('ENOENT')))?.attr;
    if (above !== undefined) return above.uid === 0 ? caller : { ...caller, uid: above.uid, gid: above.gid };
  }
  return caller;
}

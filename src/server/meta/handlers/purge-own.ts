import { ROOT_INO } from '../../../base/ids.ts';
import { identityOfClient } from '../../../core/access/person.ts';
import { covers, type Lifetime } from '../../../core/namespace/history/lifetime.ts';
import { momentBefore, snapshotOfMoment } from '../../../core/namespace/history/moments.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { pathOfNames } from '../../../core/namespace/paths/names.ts';
import type { Attr, ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import type { PurgeOwn, PurgeOwnReply } from '../../../gen/ringfs/v1/versions.ts';
import { AccessError } from '../access/access-error.ts';
import { checkInside } from '../access/key-rights.ts';
import { checkLevel } from '../replica/check-level.ts';
import { InodePaths } from '../replica/inode-paths.ts';
import type { SessionContext } from '../requests/context.ts';
import { scopeOf } from './scope-of.ts';

/** Throws AccessError, FsError EOPNOTSUPP below level 7, and what OwnPurges throws. */
export async function purgeOwn(ctx: SessionContext, request: PurgeOwn): Promise<PurgeOwnReply> {
  const { replica, lead, rights, noteDone } = ctx;
  const { uid, names, root = rights?.subtree?.ino ?? ROOT_INO } = request;
  await replica.readBarrier();
  await checkLevel(replica.state, LEVEL.permissions, 'a purge by an owner needs');
  if (rights !== undefined) checkKey(rights, uid);
  await checkInside(ctx, [root]);
  const above = root === ROOT_INO ? '' : await new InodePaths(replica.state).of(root);
  const target = `${above ?? `inode ${root}`}${pathOfNames(names)}` || '/';
  const outcome = await lead.past.ownPurges.ask({
    ...request,
    root,
    client: rights?.name ?? '',
    mayRead: (version, lifetime) => mayRead(ctx, version, lifetime),
    mayName: async (snapshot) => (await scopeOf(ctx, snapshot)) !== undefined,
    onBegin: () => noteDone?.({ action: 'purge', target, details: { uid } }),
  });
  return { outcome };
}

/** The kernel of a machine vouches for its users. A person is one user. */
function checkKey(rights: ClientRights, uid: number): void {
  if (rights.readOnly) throw new AccessError('EROFS', `client ${rights.name} may only read`);
  if (rights.mayPurge !== true) {
    const remedy = `an administrator grants that with: ringfs client set ${rights.name}`;
    throw new AccessError('EPERM', `client ${rights.name} has no right to purge; ${remedy}`);
  }
  const own = identityOfClient(rights);
  if (own === undefined || (rights.squash === undefined ? uid !== 0 : uid === own.uid)) return;
  throw new AccessError('EPERM', `client ${rights.name} may not purge the files of user ${uid}`);
}

/** A client with a path has nothing from outside it, or from before its key. */
async function mayRead(ctx: SessionContext, version: Attr, lifetime: Lifetime): Promise<boolean> {
  if ((ctx.rights?.subtree?.ino ?? ROOT_INO) === ROOT_INO) return true;
  const moment = await momentBefore(ctx.replica.state, lifetime.died);
  if (moment === undefined || !covers(lifetime, moment.index)) return false;
  const scope = await scopeOf(ctx, snapshotOfMoment(moment));
  return scope !== undefined && (await ctx.lead.past.scopes.hasInode(scope, version, false));
}

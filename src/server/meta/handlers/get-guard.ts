import { FsError } from '../../../base/errno.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { isAutomatic, withdrawnSince } from '../../../core/namespace/history/withdrawn.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { denied } from '../../../core/rules/permissions/key-rights.ts';
import type { GetGuard, GuardReply } from '../../../gen/ringfs/v1/meta.ts';
import { rightsAt } from '../access/past-rights.ts';
import type { SessionContext } from '../requests/context.ts';
import { scopeOf } from './scope-of.ts';

/** Throws FsError ESTALE or EACCES if the client may not read the inode at this moment. */
export async function getGuard(
  ctx: SessionContext,
  { moment, ino, withAncestors }: GetGuard,
): Promise<GuardReply> {
  const { replica, lead, rights } = ctx;
  await replica.readBarrier();
  const asked = await lead.past.catalog.at(moment);
  const uid = asked && (await lead.past.guards.ownerFor(asked, ino, withAncestors));
  const isChecked = asked !== undefined && isAutomatic(asked, ctx.session.id);
  const [old] = isChecked ? await findAttrs(new View(replica.state, moment), [ino]) : [];
  const withdrawn = old && (await withdrawnSince(replica.state, moment, old));
  // After the guard, which goes with the last moment that needs it.
  const snapshot = asked && (await lead.past.catalog.at(moment));
  const scope = snapshot && (await scopeOf(ctx, snapshot));
  if (scope === undefined || !(await lead.past.scopes.has(scope, ino, rights?.subtree === undefined))) {
    throw new FsError('ESTALE', 'no snapshot has this inode');
  }
  const key = await rightsAt(ctx, snapshot!, scope);
  const attr = await key?.tree.find(ino);
  if (attr !== undefined && !(await key!.reaches(attr))) throw denied();
  lead.check();
  return { uid, withdrawn };
}

import { FsError } from '../../../base/errno.ts';
import { directoriesAlong, namesBelow } from '../../../core/namespace/paths/names.ts';
import { Places } from '../../../core/namespace/paths/places.ts';
import { listSettings } from '../../../core/namespace/paths/settings.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { SettingKind } from '../../../gen/ringfs/v1/namespace.ts';
import type { PlanReplacement } from '../../../gen/ringfs/v1/paths.ts';
import { type Quota, QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import { amountOf, DIMENSIONS, usedOf } from '../leader/usage/account.ts';
import type { SessionContext } from '../requests/context.ts';
import { listMounts } from './mounts.ts';

/**
 * The directories that must stay when a copy replaces a tree, because a setting in them or below
 * them cannot move. A running client cannot change its root, and no setting moves below level 5.
 * Throws FsError EDQUOT if the result would exceed the quota of a directory.
 */
export async function planReplacement(
  ctx: SessionContext,
  { present, copy }: PlanReplacement,
): Promise<number[]> {
  const { lead, replica } = ctx;
  const { state } = replica;
  const { table } = lead.quotas;
  const overCopy = await table.over(copy);
  for (const account of await table.over(present)) {
    if (!overCopy.includes(account)) await checkFits(ctx, account.quota, { present, copy });
  }
  const places = new Places(state);
  const kept = new Set<number>();
  for (const { kind, root } of [
    ...(await listSettings(state, await ctx.clients.all())),
    ...(await listMounts(ctx)),
  ]) {
    const [attr] = await findAttrs(state, [root]);
    if (attr === undefined || attr.nlink === 0 || !(await lead.parents.isInside(attr, present))) continue;
    const [top, own] = [await places.of(present), await places.of(root)];
    const names = top && own && namesBelow(top, own);
    const heir = names && (await directoriesAlong(state, copy, names))?.at(-1);
    if (names === undefined || heir === undefined) continue;
    const account =
      kind === SettingKind.QUOTA && root !== present
        ? table.get({ kind: QuotaKind.DIRECTORY, id: root })
        : undefined;
    if (account !== undefined) await checkFits(ctx, account.quota, { present: root, copy: heir });
    if (kind !== SettingKind.CLIENT && kind !== SettingKind.MOUNT) continue;
    for (const ino of (await directoriesAlong(state, present, names)) ?? []) kept.add(ino);
  }
  return [...kept];
}

/** A replacement that adds nothing fits even into a quota that is exceeded. */
async function checkFits(
  { lead }: SessionContext,
  quota: Quota,
  { present, copy }: PlanReplacement,
): Promise<void> {
  const [all, leaving, coming] = (await lead.usage.sums([quota.id, present, copy])) ?? [];
  if (all === undefined || leaving === undefined || coming === undefined) return;
  for (const dimension of DIMENSIONS) {
    const growth = amountOf(coming)[dimension] - amountOf(leaving)[dimension];
    const excess =
      usedOf(quota.kind, all)[dimension] + growth - (quota[dimension] ?? Number.POSITIVE_INFINITY);
    if (growth > 0 && excess > 0) {
      throw new FsError(
        'EDQUOT',
        `the result would exceed the quota of ${dimension} of a directory by ${excess}`,
      );
    }
  }
}

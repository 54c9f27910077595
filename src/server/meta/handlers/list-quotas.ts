import { FsError } from '../../../base/errno.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { listQuotas as readQuotas } from '../../../core/namespace/usage/read.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import {
  type ListQuotas,
  type Quota,
  type QuotaId,
  QuotaKind,
  type QuotaList,
} from '../../../gen/ringfs/v1/usage.ts';
import { mayUseDirectory } from '../access/directory-rights.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';
import { isSquashed } from '../leader/permissions.ts';
import { InodePaths } from '../replica/inode-paths.ts';
import type { SessionContext } from '../requests/context.ts';
import { checkCounted } from './change-quota.ts';
import { USAGE_FLUSH_MS_MAX } from './get-usage.ts';

const PAGE_QUOTAS = 256;

/** Quotas with their usage. A client with a path gets only those of its directories. */
export async function listQuotas(
  ctx: SessionContext,
  { of, after, unflushed }: ListQuotas,
): Promise<QuotaList> {
  const { lead, replica, rights } = ctx;
  await checkCounted(ctx);
  if (after === undefined && unflushed !== true) await flushHolders(ctx, USAGE_FLUSH_MS_MAX);
  const quotas = await (of === undefined ? page(ctx, after) : applyingTo(ctx, of));
  const usages = await lead.usage.usagesOf(quotas);
  const paths = new InodePaths(replica.state, rights?.subtree?.ino);
  const list: QuotaList = { quotas: [], end: of !== undefined || quotas.length < PAGE_QUOTAS };
  const { table } = lead.quotas;
  if (rights?.subtree === undefined) list.defaultQuota = table.defaultQuota;
  for (const [i, quota] of quotas.entries()) {
    const path = quota.kind === QuotaKind.DIRECTORY ? await paths.of(quota.id) : undefined;
    list.quotas.push({ ...table.statusOf(quota, usages[i]!), path });
  }
  lead.check();
  return list;
}

/**
 * A squashed key sees the quotas of its own users and groups, and of the directories that it may
 * list and search.
 */
async function maySee(ctx: SessionContext, { kind, id }: QuotaId): Promise<boolean> {
  if (kind === QuotaKind.DIRECTORY) return await mayUseDirectory(ctx, id, R_OK | X_OK);
  const users = (await ctx.lead.permissions.of(ctx.rights))?.users;
  if (users === undefined || kind === QuotaKind.DEFAULT) return true;
  return kind === QuotaKind.GROUP ? users.identity.isInGroup(id) : users.has(id);
}

async function page(ctx: SessionContext, after: QuotaId | undefined): Promise<Quota[]> {
  const { lead, replica, rights } = ctx;
  const root = rights?.subtree?.ino;
  if (root === undefined && isSquashed(rights)) {
    const all = (await readQuotas(replica.state, after)).filter(({ kind }) => kind !== QuotaKind.DEFAULT);
    return (await only(all, (quota) => maySee(ctx, quota))).slice(0, PAGE_QUOTAS);
  }
  if (root === undefined) {
    // The default quota is the last row.
    return (await readQuotas(replica.state, after, PAGE_QUOTAS)).filter(
      ({ kind }) => kind !== QuotaKind.DEFAULT,
    );
  }
  const inside: Quota[] = [];
  for (const quota of await readQuotas(replica.state, after)) {
    if (quota.kind !== QuotaKind.DIRECTORY || inside.length === PAGE_QUOTAS) break;
    const [attr] = await findAttrs(replica.state, [quota.id]);
    if (attr === undefined || !(await lead.parents.isInside(attr, root))) continue;
    if (await maySee(ctx, quota)) inside.push(quota);
  }
  return inside;
}

async function applyingTo(ctx: SessionContext, target: QuotaId): Promise<Quota[]> {
  const { lead, rights } = ctx;
  const { table } = lead.quotas;
  const root = rights?.subtree?.ino;
  const isDirectory = target.kind === QuotaKind.DIRECTORY;
  if (!isDirectory && root !== undefined) {
    throw new FsError('EACCES', 'a client with a path cannot see the usage of users and groups');
  }
  if (!(await maySee(ctx, target))) {
    const whose = isDirectory ? 'a directory that it may not list and search' : 'other users and groups';
    throw new FsError('EACCES', `client ${rights?.name} cannot see the usage of ${whose}`);
  }
  const own = table.get(target);
  const above = isDirectory
    ? (await table.over(target.id, undefined, root)).filter((each) => each !== own)
    : [];
  return [
    own?.quota ?? target,
    ...(await only(
      above.map(({ quota }) => quota),
      (quota) => maySee(ctx, quota),
    )),
  ];
}

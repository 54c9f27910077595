import { FsError } from '../../../base/errno.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { noUsage } from '../../../core/namespace/usage/charge.ts';
import { hasLimits, subjectOf } from '../../../core/namespace/usage/quotas.ts';
import { readUsageState, scanOwners } from '../../../core/namespace/usage/read.ts';
import { isAllCounted } from '../../../core/namespace/usage/tables.ts';
import {
  type Asker,
  administratorRefusal,
  mayLimitHome,
  type QuotaEffect,
} from '../../../core/rules/on-behalf.ts';
import {
  type ChangeQuota,
  type Quota,
  type QuotaId,
  QuotaKind,
  type QuotaStatus,
  type Usage,
} from '../../../gen/ringfs/v1/usage.ts';
import { checkLogin } from '../access/on-behalf.ts';
import { DIMENSIONS, usedOf } from '../leader/usage/account.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { SessionContext } from '../requests/context.ts';
import { recallForQuota } from '../usage/recall.ts';

const KIND_NAMES: Readonly<Record<number, string>> = {
  [QuotaKind.DIRECTORY]: 'directory',
  [QuotaKind.USER]: 'user',
  [QuotaKind.GROUP]: 'group',
};

/** Throws FsError EBUSY until all inodes are counted. */
export async function checkCounted({ replica }: SessionContext): Promise<void> {
  await replica.readBarrier();
  if (isAllCounted(await readUsageState(replica.state))) return;
  throw new FsError('EBUSY', 'the cluster is still counting its files after the upgrade');
}

/**
 * Sets, changes or removes a quota. Only for administrators. Throws FsError EDQUOT for a limit
 * below the usage, ENOENT, ENOTDIR, and what `checkCounted` throws.
 */
export async function changeQuota(ctx: SessionContext, request: ChangeQuota): Promise<QuotaStatus> {
  const { lead, replica, noteDone } = ctx;
  const { quotas } = lead;
  const target = request.target!;
  const isDefault = target.kind === QuotaKind.DEFAULT;
  const { onBehalf, force } = request;
  const checkAsker = async (): Promise<void> => {
    if (onBehalf === undefined) return;
    await checkLogin(replica, onBehalf, (asker) => refusalOf(ctx, asker, request));
  };
  await checkAsker();
  await checkCounted(ctx);
  return await quotas.freeze(async () => {
    // A request that has waited here must not undo the change that went before it.
    await checkAsker();
    const quota = quotaAfter(quotas.table.rowOf(target), request);
    await recallForQuota(lead);
    const usage = isDefault ? noUsage() : (await lead.usage.usagesOf([target]))[0]!;
    if (!force && isDefault) await checkUsersFit(ctx, request);
    else if (!force) checkFits(target, usage, request);
    lead.check();
    await proposeOrFail(replica, { $case: 'setQuota', value: quota });
    noteDone?.(
      {
        action: hasLimits(quota) ? 'quota.set' : 'quota.remove',
        target: isDefault ? 'default' : `${KIND_NAMES[target.kind]} ${target.id}`,
        details: { bytes: quota.bytes, files: quota.files, force },
      },
      onBehalf,
    );
    return quotas.table.statusOf(target, usage);
  });
}

function quotaAfter(old: Quota, request: ChangeQuota): Quota {
  const { bytes = { value: old.bytes }, files = { value: old.files } } = request;
  return { ...request.target!, bytes: bytes.value, files: files.value };
}

function effectOf(old: Quota, { bytes, files }: Quota): QuotaEffect {
  if (!hasLimits(old)) return 'first';
  return old.bytes === bytes && old.files === files ? 'none' : 'other';
}

async function refusalOf(
  { lead, replica }: SessionContext,
  asker: Asker,
  request: ChangeQuota,
): Promise<string | undefined> {
  const target = request.target!;
  const [directory] = target.kind === QuotaKind.DIRECTORY ? await findAttrs(replica.state, [target.id]) : [];
  const old = lead.quotas.table.rowOf(target);
  return mayLimitHome(asker, directory?.uid, effectOf(old, quotaAfter(old, request)))
    ? undefined
    : administratorRefusal(asker);
}

function checkFits(target: QuotaId, usage: Usage, limits: Pick<ChangeQuota, 'bytes' | 'files'>): void {
  const used = usedOf(target.kind, usage);
  for (const each of DIMENSIONS) {
    const limit = limits[each]?.value;
    if (limit === undefined || limit >= used[each]) continue;
    throw new FsError(
      'EDQUOT',
      `${subjectOf(target)} has ${used[each]} ${each}, more than the limit of ${limit}`,
    );
  }
}

/** Checks each user for whom a new limit of the default quota would hold. */
async function checkUsersFit(
  { lead, replica }: SessionContext,
  { bytes, files }: ChangeQuota,
): Promise<void> {
  for await (const { owner, usage } of scanOwners(replica.state)) {
    if (owner.kind !== QuotaKind.USER || owner.id === 0) continue;
    const own = lead.quotas.table.rowOf(owner);
    checkFits(owner, usage, {
      bytes: own.bytes === undefined ? bytes : undefined,
      files: own.files === undefined ? files : undefined,
    });
  }
}

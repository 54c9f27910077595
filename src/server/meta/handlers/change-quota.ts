import { FsError } from '../../../base/errno.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { hasLimits, subjectOf } from '../../../core/namespace/usage/quotas.ts';
import { readUsageState } from '../../../core/namespace/usage/read.ts';
import { isAllCounted } from '../../../core/namespace/usage/tables.ts';
import { type ChangeQuota, type Quota, QuotaKind, type QuotaStatus } from '../../../gen/ringfs/v1/usage.ts';
import { checkLevel } from '../check-level.ts';
import type { SessionContext } from '../context.ts';
import { proposeOrFail } from '../propose.ts';
import { DIMENSIONS, usedOf } from '../usage/account.ts';
import { recallForQuota } from '../usage/recall.ts';

const KIND_NAMES: Readonly<Record<number, string>> = {
  [QuotaKind.DIRECTORY]: 'directory',
  [QuotaKind.USER]: 'user',
  [QuotaKind.GROUP]: 'group',
};

/** Throws FsError EOPNOTSUPP below level 3, and EBUSY until all inodes are counted. */
export async function checkCounted({ replica }: SessionContext): Promise<void> {
  await replica.readBarrier();
  if (isAllCounted(await readUsageState(replica.state))) return;
  await checkLevel(replica.state, LEVEL.history, 'quotas need');
  throw new FsError('EBUSY', 'the cluster is still counting its files after the upgrade');
}

/**
 * Sets, changes or removes a quota. Only for administrators. Throws FsError EDQUOT for a limit
 * below the usage, ENOENT, ENOTDIR, and what `checkCounted` throws.
 */
export async function changeQuota(ctx: SessionContext, request: ChangeQuota): Promise<QuotaStatus> {
  const { lead, replica, noteDone } = ctx;
  const { quotas } = lead;
  await checkCounted(ctx);
  return await quotas.freeze(async () => {
    const target = request.target!;
    const old = quotas.table.get(target)?.quota;
    const { bytes = { value: old?.bytes }, files = { value: old?.files }, force } = request;
    const quota: Quota = { ...target, bytes: bytes.value, files: files.value };
    await recallForQuota(lead);
    const [usage] = await lead.usage.usagesOf([target]);
    const used = usedOf(target.kind, usage!);
    const below = DIMENSIONS.find((each) => (request[each]?.value ?? Number.POSITIVE_INFINITY) < used[each]);
    if (below !== undefined && !force) {
      const reason = `${subjectOf(target)} has ${used[below]} ${below}, more than the limit of ${quota[below]}`;
      throw new FsError('EDQUOT', reason);
    }
    lead.check();
    await proposeOrFail(replica, { $case: 'setQuota', value: quota });
    noteDone?.({
      action: hasLimits(quota) ? 'quota.set' : 'quota.remove',
      target: `${KIND_NAMES[target.kind]} ${target.id}`,
      details: { bytes: quota.bytes, files: quota.files, force },
    });
    return { quota, usedBytes: used.bytes, usedFiles: used.files };
  });
}

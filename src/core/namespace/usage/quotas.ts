import { isDirectory } from '../../../base/posix.ts';
import { type Quota, type QuotaId, QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import { inodeKey } from '../keys.ts';
import { done, refused } from '../outcome.ts';
import { ATTR, DIRECTORY_USAGE, QUOTA, USAGE_STATE } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { Sums } from './sums.ts';
import { directoryUsageKey, isAllCounted, quotaKey, USAGE_STATE_KEY } from './tables.ts';

/** The leader keeps all quotas in memory. */
const QUOTAS_MAX = 100_000;

export const hasLimits = ({ bytes, files }: Quota): boolean => bytes !== undefined || files !== undefined;

/** For messages. It has no path, because a client may not see the directory. */
export function subjectOf({ kind, id }: QuotaId): string {
  if (kind === QuotaKind.DIRECTORY) return 'the directory';
  return `${kind === QuotaKind.USER ? 'user' : 'group'} ${id}`;
}

/** Writes or deletes the row of a quota. Only the leader refuses changes for it. */
export function setQuota(rows: Rows, index: number, quota: Quota): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (!isAllCounted(state)) return refused(index, 'EBUSY', 'usage is not counted yet');
  const key = quotaKey(quota);
  const isLimited = hasLimits(quota);
  const quotas = state.quotas + Number(isLimited) - Number(rows.read(key, QUOTA) !== undefined);
  if (quotas > QUOTAS_MAX) return refused(index, 'ENOSPC', `a cluster has at most ${QUOTAS_MAX} quotas`);
  if (quota.kind === QuotaKind.DIRECTORY) {
    const attr = rows.read(inodeKey(quota.id), ATTR);
    if (attr === undefined || attr.nlink === 0) return refused(index, 'ENOENT', 'there is no such directory');
    if (!isDirectory(attr)) return refused(index, 'ENOTDIR', 'only a directory can have a quota');
    const usageKey = directoryUsageKey(quota.id);
    const row = rows.read(usageKey, DIRECTORY_USAGE);
    rows.write(usageKey, DIRECTORY_USAGE, { sum: undefined, ...row, hasQuota: isLimited || undefined });
  }
  if (isLimited) rows.write(key, QUOTA, quota);
  else rows.del(key);
  new Sums(rows, state).setState({ quotas });
  return { ...done(index), quotas: [quota] };
}

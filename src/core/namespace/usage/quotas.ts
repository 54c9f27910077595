import { isDirectory } from '../../../base/posix.ts';
import type { MoveSetting } from '../../../gen/ringfs/v1/namespace.ts';
import { type Quota, type QuotaId, QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import { endedQuotaKey } from '../history/keys.ts';
import { addToHistory, historyOf } from '../history/totals.ts';
import { CLUSTER_KEY, inodeKey } from '../keys.ts';
import { LEVEL, levelOf } from '../level.ts';
import { done, refused } from '../outcome.ts';
import { ATTR, CLUSTER, DIRECTORY_USAGE, ENDED_QUOTA, QUOTA, USAGE_STATE } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { Sums } from './sums.ts';
import { directoryUsageKey, isAllCounted, quotaKey, USAGE_STATE_KEY } from './tables.ts';

/** The leader keeps all quotas in memory. */
export const QUOTAS_MAX = 100_000;

export const hasLimits = ({ bytes, files }: Quota): boolean => bytes !== undefined || files !== undefined;

export const DEFAULT_QUOTA: QuotaId = { kind: QuotaKind.DEFAULT, id: 0 };

/** The limits of a user: each own one, or else that of `fallback`. Root has only its own. */
export function withDefault(own: Quota, fallback: Quota | undefined): Quota {
  if (fallback === undefined || own.kind !== QuotaKind.USER || own.id === 0) return own;
  return { ...own, bytes: own.bytes ?? fallback.bytes, files: own.files ?? fallback.files };
}

/** For messages. It has no path, because a client may not see the directory. */
export function subjectOf({ kind, id }: QuotaId): string {
  if (kind === QuotaKind.DIRECTORY) return 'the directory';
  return `${kind === QuotaKind.USER ? 'user' : 'group'} ${id}`;
}

/** Writes or deletes the row of a quota. Only the leader refuses changes for it. */
export function setQuota(rows: Rows, index: number, quota: Quota): ApplyOutcome {
  const state = rows.read(USAGE_STATE_KEY, USAGE_STATE);
  if (!isAllCounted(state)) return refused(index, 'EBUSY', 'usage is not counted yet');
  if (quota.kind === QuotaKind.DEFAULT && levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.defaultQuota) {
    return refused(index, 'EOPNOTSUPP', `a default quota needs cluster level ${LEVEL.defaultQuota}`);
  }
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

/** Keeps the quota of a removed directory for as long as a restore can bring the directory back. */
export function keepEndedQuota(rows: Rows, index: number, { id, bytes, files }: Quota): void {
  if (levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.safetyNets || historyOf(rows).lastMoment === 0) return;
  // A standby can import a directory again under its number.
  if (rows.read(endedQuotaKey(id), ENDED_QUOTA) === undefined) addToHistory(rows, { pastRows: 1 });
  rows.write(endedQuotaKey(id), ENDED_QUOTA, { died: index, bytes, files });
}

/** See `moveSetting`. Undefined: `from` neither has a quota, nor was it removed with one. */
export function moveQuota(rows: Rows, index: number, { from, to }: MoveSetting): ApplyOutcome | undefined {
  const kind = QuotaKind.DIRECTORY;
  const [old, heir] = [
    { kind, id: from },
    { kind, id: to },
  ];
  const live = rows.read(quotaKey(old), QUOTA);
  const limits = live ?? rows.read(endedQuotaKey(from), ENDED_QUOTA);
  if (limits === undefined) return undefined;
  if (rows.read(quotaKey(heir), QUOTA) !== undefined) {
    return refused(index, 'EEXIST', 'the path has another quota');
  }
  const outcome = setQuota(rows, index, { ...heir, bytes: limits.bytes, files: limits.files });
  if (outcome.quotas === undefined) return outcome;
  if (live !== undefined) return { ...setQuota(rows, index, old), quotas: [...outcome.quotas, old] };
  rows.del(endedQuotaKey(from));
  addToHistory(rows, { pastRows: -1 });
  return outcome;
}

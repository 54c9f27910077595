import type { DefaultQuota, QuotaInfo } from '../../library/quotas.ts';
import { formatBytes, table } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';

export const QUOTA_COLUMNS: readonly string[] = ['bytes', 'limit', 'used', 'files', 'limit', 'used'];
export const DEFAULT_NOTE = '* is a limit of the default quota';

export const nameOf = ({ type, id, path }: QuotaInfo): string =>
  path === null ? `${type} ${id}` : printable(path);

/** It shows 100 % only if nothing is left. */
const share = (used: number, limit: number | null): string =>
  limit === null ? '' : `${limit === 0 ? 100 : Math.floor((100 * used) / limit)} %`;

const bytesLimit = (bytes: number | null): string => (bytes === null ? 'none' : formatBytes(bytes));

/** The cells below QUOTA_COLUMNS. */
export function quotaCells({ bytes, files, usedBytes, usedFiles, fromDefault = [] }: QuotaInfo): string[] {
  const mark = (limit: 'bytes' | 'files'): string => (fromDefault.includes(limit) ? '*' : '');
  return [
    formatBytes(usedBytes),
    `${bytesLimit(bytes)}${mark('bytes')}`,
    share(usedBytes, bytes),
    String(usedFiles),
    `${files ?? 'none'}${mark('files')}`,
    share(usedFiles, files),
  ];
}

/** `fallback` gets the last row. */
export function quotaLines(quotas: readonly QuotaInfo[], fallback?: DefaultQuota): string[] {
  const rows = quotas.map((quota) => [nameOf(quota), ...quotaCells(quota)]);
  if (fallback !== undefined) {
    rows.push(['default', '', bytesLimit(fallback.bytes), '', '', String(fallback.files ?? 'none'), '']);
  }
  const note = quotas.some(({ fromDefault }) => fromDefault !== undefined) ? [DEFAULT_NOTE] : [];
  return [...table(['quota', ...QUOTA_COLUMNS], rows), ...note];
}

import type { SessionLoad, SessionReport } from '../../admin/sessions.ts';
import { fittedTable, formatBytes, TABLE_COLUMNS } from '../../text/output.ts';

const HEAD = ['session', 'client', 'ops/s', 'read/s', 'written/s', 'busiest user', 'directory'];

/** The gateway of `ringfs up` has the id `gateway`. */
export const whatOf = ({ mountPoint, kind }: SessionReport): string =>
  mountPoint ?? (kind === 'gateway gateway' ? 'gateway' : kind);

/** The load of clients, for `ringfs top` and `ringfs sessions`. The first line is the head. */
export function loadTable(
  sessions: readonly SessionReport[],
  columns: number = TABLE_COLUMNS,
): readonly string[] {
  const rows = sessions.map((each) => [
    each.id,
    `${each.machine ?? '?'}:${whatOf(each)}`,
    ...loadCells(each.load),
  ]);
  return fittedTable(HEAD, rows, [1, 5, 6], columns);
}

function loadCells(load: SessionLoad | null): readonly string[] {
  if (load?.operationsPerSecond == null) return ['?', '?', '?', load === null ? 'unknown' : 'silent', '?'];
  const { operationsPerSecond, readBytesPerSecond, writtenBytesPerSecond, user, directory } = load;
  return [
    String(Math.ceil(operationsPerSecond)),
    formatBytes(Math.round(readBytesPerSecond!)),
    formatBytes(Math.round(writtenBytesPerSecond!)),
    user === null ? '-' : `${user.name ?? user.uid} ${Math.round(100 * user.share)} %`,
    directory ?? '-',
  ];
}

import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Retention, Schedule, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import { HISTORY_KEY, RETENTIONS_KEY, snapshotKey, TABLE, tableRange } from '../keys.ts';
import { findAttrs } from '../read.ts';
import { GUARD, HISTORY, RETENTIONS, SCHEDULE, SNAPSHOT } from '../rows.ts';
import type { RowCodec, RowSource } from '../types.ts';
import { guardKey } from './keys.ts';
import { NO_HISTORY } from './totals.ts';

/** Reads of the rows about snapshots. view.ts reads what the snapshots have. */

export async function readRow<T>(
  source: RowSource,
  key: Uint8Array,
  codec: RowCodec<T>,
): Promise<T | undefined> {
  const bytes = await source.get(key);
  return bytes === undefined ? undefined : codec.decode(bytes);
}

async function readTable<T>(source: RowSource, table: number, codec: RowCodec<T>): Promise<T[]> {
  const out: T[] = [];
  for await (const [, value] of source.scan(tableRange(table))) out.push(codec.decode(value));
  return out;
}

export const readHistory = async (source: RowSource): Promise<HistoryRow> =>
  (await readRow(source, HISTORY_KEY, HISTORY)) ?? NO_HISTORY;

export const readSnapshot = (source: RowSource, name: string): Promise<Snapshot | undefined> =>
  readRow(source, snapshotKey(name), SNAPSHOT);

/** By name. */
export const listSnapshots = (source: RowSource): Promise<Snapshot[]> =>
  readTable(source, TABLE.snapshot, SNAPSHOT);

/** By name. */
export const listSchedules = (source: RowSource): Promise<Schedule[]> =>
  readTable(source, TABLE.schedule, SCHEDULE);

export const listRetentions = async (source: RowSource): Promise<Retention[]> =>
  (await readRow(source, RETENTIONS_KEY, RETENTIONS))?.retentions ?? [];

/**
 * The newest owner of an inode whose rights were changed after `moment`. Undefined: they were not.
 * With `withAncestors`, the rights of the directories that are above it now count too.
 */
export async function guardedFor(
  source: RowSource,
  moment: number,
  ino: number,
  withAncestors: boolean,
): Promise<number | undefined> {
  const own = await readRow(source, guardKey(ino), GUARD);
  if (own !== undefined && own.died > moment) return own.uid;
  const [attr] = withAncestors ? await findAttrs(source, [ino]) : [];
  let below = attr;
  for (let depth = 0; below !== undefined && below.parent !== below.ino; depth++) {
    const guard = await readRow(source, guardKey(below.parent), GUARD);
    if (depth === DIRECTORY_WALK_MAX || (guard?.died ?? 0) > moment) return attr?.uid;
    [below] = await findAttrs(source, [below.parent]);
  }
  return undefined;
}

import { toBinary } from '../../../base/bytes.ts';
import { isInRange } from '../../../ports/kv-store.ts';
import type { LogKv } from '../../../ports/meta-storage.ts';
import {
  ADMISSION_KEY,
  ChecksumError,
  decodeEntry,
  decodeHardState,
  encodeSnapshotMeta,
  entryKey,
  entryRange,
  HARD_STATE_KEY,
  IDENTITY_KEY,
  indexOfKey,
  putSealed,
  type SealedPut,
  SNAPSHOT_META_KEY,
  unseal,
} from './log-codec.ts';
import type { StateStore } from './state-store.ts';

type Pair = readonly [key: Uint8Array, value: Uint8Array];

/**
 * Lets a damaged log begin at the applied entry, because the rows contain all entries up to it.
 * That needs the hard state and every later entry. Returns false and changes nothing if they may
 * be among the damage.
 */
export async function salvageLog(kv: LogKv, state: StateStore): Promise<boolean> {
  const rows = await trustedRows(kv);
  let kept: Pair[] | undefined;
  try {
    kept = await keptRows(kv, rows, state);
  } catch (error) {
    if (!(error instanceof ChecksumError)) throw error;
  }
  if (kept === undefined) return false;
  const { index, term, confState } = state.applied;
  const start = putSealed(SNAPSHOT_META_KEY, encodeSnapshotMeta({ index, term, confState }));
  await state.sync();
  if (kv.damage === undefined) await kv.write([start], { sync: true });
  else {
    await kv.damage.replace([start, ...kept.map(([key, value]): SealedPut => ({ type: 'put', key, value }))]);
  }
  return true;
}

/** Rows that no lost write can have replaced. In a database, damage stays within its row. */
async function trustedRows(kv: LogKv): Promise<readonly Pair[]> {
  if (kv.damage !== undefined) return await kv.damage.laterRows();
  const rows: Pair[] = [];
  for await (const row of kv.scan({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) })) rows.push(row);
  return rows;
}

/** The rows of the new log, but for its start. Throws ChecksumError. */
async function keptRows(kv: LogKv, rows: readonly Pair[], state: StateStore): Promise<Pair[] | undefined> {
  const byKey = new Map(rows.map(([key, value]) => [toBinary(key), value]));
  const { index, term } = state.applied;
  const hardState = byKey.get(toBinary(HARD_STATE_KEY));
  const entries = rows.filter(([key]) => isInRange(key, entryRange(index + 1)));
  if (hardState === undefined || entries.some(([key], at) => indexOfKey(key) !== index + 1 + at)) {
    return undefined;
  }
  if (decodeHardState(unseal(HARD_STATE_KEY, hardState)).commit > index + entries.length) return undefined;
  // An append replaces all entries from its first index on. So if one of these two entries is
  // there, no lost write has a later one.
  const applied = byKey.get(toBinary(entryKey(index)));
  if (applied === undefined && entries.length === 0) return undefined;
  // During the installation of a snapshot, the log may be of another history than the rows.
  if (state.installed?.index === index && !hasTerm(index, applied, term)) return undefined;
  const kept: Pair[] = [[HARD_STATE_KEY, hardState], ...entries];
  // These two rows never change.
  for (const key of [IDENTITY_KEY, ADMISSION_KEY]) {
    const value = byKey.get(toBinary(key)) ?? (await kv.get(key));
    if (value !== undefined) kept.push([key, value]);
    else if (key === IDENTITY_KEY) return undefined;
  }
  for (const [key, value] of kept) unseal(key, value);
  return kept;
}

const hasTerm = (index: number, value: Uint8Array | undefined, term: number): boolean =>
  value !== undefined && decodeEntry(unseal(entryKey(index), value)).term === term;

import { addSaturating } from '../../base/saturate.ts';
import type { Attr, InoRange } from '../../gen/ringfs/v1/namespace.ts';
import type { CountersRow } from '../../gen/ringfs/v1/rows.ts';
import { COUNTERS_KEY } from './keys.ts';
import { COUNTERS } from './rows.ts';
import type { Rows } from './types.ts';

/** The counters before the cluster is initialized. There is no row yet. */
const NO_COUNTERS: CountersRow = {
  nextIno: 1,
  inodes: 0,
  allocatedBytes: 0,
  version: 0,
  blockBytes: 0,
};

interface CounterChange {
  readonly inodes?: number;
  readonly allocatedBytes?: number;
  /** Bytes of blocks that got their first reference, less those that lost their last one. */
  readonly blockBytes?: number;
}

/** Takes an inode number that was never used, and counts the new inode. */
export function takeIno(rows: Rows, index: number): number {
  const counters = readCounters(rows);
  const ino = counters.nextIno;
  rows.write(COUNTERS_KEY, COUNTERS, {
    ...counters,
    nextIno: ino + 1,
    inodes: counters.inodes + 1,
    version: index,
  });
  return ino;
}

/** Counts a new inode whose number a standby has from its source. */
export function takeImportedIno(rows: Rows, index: number, ino: number): void {
  const counters = readCounters(rows);
  const nextIno = Math.max(counters.nextIno, ino + 1);
  rows.write(COUNTERS_KEY, COUNTERS, { ...counters, nextIno, inodes: counters.inodes + 1, version: index });
}

/**
 * Reserves inode numbers that were never used, for one session. They do not count as inodes until
 * they are used.
 */
export function reserveInos(rows: Rows, index: number, count: number): InoRange {
  const counters = readCounters(rows);
  const next = counters.nextIno;
  const end = next + count;
  rows.write(COUNTERS_KEY, COUNTERS, { ...counters, nextIno: end, version: index });
  return { next, end };
}

/**
 * Inode numbers that every recovery skips. They are more than a cluster uses between a dump and its
 * loss, so they protect even if the clock that gave `atLeast` is behind.
 */
export const RECOVERY_INO_GAP = 2 ** 26;

/** The numbers that the clock passes in 70 minutes. */
const RECOVERY_INO_SPREAD = 2 ** 32;

/**
 * Gives up the next RECOVERY_INO_GAP inode numbers, and all below `atLeast`, which follows the
 * clock. The counter may be ahead of the clock, as after another recovery. Then the clock lengthens
 * the gap, so two recoveries from the same rows still get different numbers.
 */
export function skipInos(rows: Rows, index: number, atLeast: number): void {
  const counters = readCounters(rows);
  const afterGap = counters.nextIno + RECOVERY_INO_GAP;
  const nextIno = atLeast >= afterGap ? atLeast : afterGap + (atLeast % RECOVERY_INO_SPREAD);
  rows.write(COUNTERS_KEY, COUNTERS, { ...counters, nextIno, version: index });
}

export function addToCounters(rows: Rows, index: number, change: CounterChange): void {
  const { inodes = 0, allocatedBytes = 0, blockBytes = 0 } = change;
  if (inodes === 0 && allocatedBytes === 0 && blockBytes === 0) return;
  const counters = readCounters(rows);
  rows.write(COUNTERS_KEY, COUNTERS, {
    ...counters,
    inodes: counters.inodes + inodes,
    allocatedBytes: addSaturating(counters.allocatedBytes, allocatedBytes),
    version: index,
    blockBytes:
      counters.blockBytes === undefined ? undefined : addSaturating(counters.blockBytes, blockBytes),
  });
}

/** Follows a change of an inode's reservation. `after` is undefined if the inode is deleted. */
export function countReserved(rows: Rows, index: number, before: Attr, after: Attr | undefined): void {
  const bytes = (after?.reserved?.bytes ?? 0) - (before.reserved?.bytes ?? 0);
  if (bytes === 0) return;
  const counters = readCounters(rows);
  const reservedBytes = Math.max(0, addSaturating(counters.reservedBytes ?? 0, bytes));
  rows.write(COUNTERS_KEY, COUNTERS, { ...counters, reservedBytes, version: index });
}

function readCounters(rows: Rows): CountersRow {
  return rows.read(COUNTERS_KEY, COUNTERS) ?? NO_COUNTERS;
}

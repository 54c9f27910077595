import { BLOCK_SIZE_BYTES_MAX, GIB } from '../../base/limits.ts';
import { DEMAND_WINDOW_MS, type WriteDemand } from './write-demand.ts';

/**
 * When history must give way to the present: only if that frees space which a write needs. See
 * docs/internals/past.md.
 */

/** History may use free space until a block node has less than this part of its capacity left. */
const SHORT_PART = 0.2;
const VERY_SHORT_PART = 0.1;
/** History that takes less than this part of what is left is not worth dropping. */
const WORTHWHILE_PART = 0.25;
/** Rows of history slow down dumps, and a server that catches up. */
const ROW_BYTES_MAX = 4 * GIB;
/** So much history stays while space is short, unless it is very short. */
const FLOOR_MS = 600_000;
/** Freed blocks wait for the grace period. So writers get room for this time at their pace. */
const FORESIGHT_MS = 3_600_000;
/** A writer is expected to try again for this long. */
const WRITER_PATIENCE_MS = 60_000;
/** A write shows in the reports of its node within this time. */
const REPORT_DELAY_MS = 5_000;

export interface NodeSpace {
  readonly capacityBytes: number;
  readonly leftBytes: number;
  /** Bytes that must be freed before `leftBytes` rises above 0. */
  readonly lackingBytes: number;
  readonly demand: WriteDemand;
}

/** Space on one block node that writes need from history. */
export interface Claim {
  readonly bytes: number;
  /** To free less would not help. */
  readonly worthwhileBytes: number;
  /** The history of this last time stays. */
  readonly keepMs: number;
}

export function claimsOf(node: NodeSpace, nowMs: number): Claim[] {
  const { capacityBytes, leftBytes, lackingBytes, demand } = node;
  const [shortBytes, veryShortBytes] = [SHORT_PART * capacityBytes, VERY_SHORT_PART * capacityBytes];
  if (leftBytes >= shortBytes) return [];
  const putBytes = Math.min(BLOCK_SIZE_BYTES_MAX, veryShortBytes);
  const worthwhileBytes = Math.max(WORTHWHILE_PART * leftBytes, putBytes - leftBytes) + lackingBytes;
  const claim = (freeBytes: number, keepMs: number): Claim => ({
    bytes: freeBytes - leftBytes + lackingBytes,
    worthwhileBytes,
    keepMs,
  });
  const expectedBytes = (demand.writtenBytes() * FORESIGHT_MS) / DEMAND_WINDOW_MS;
  const claims = [claim(Math.min(shortBytes, expectedBytes), FLOOR_MS)];
  // A removal is safe until more has been written after it than is left.
  const sinceMs = demand.sinceMs(leftBytes);
  if (sinceMs !== undefined) {
    claims.push(claim(Math.min(veryShortBytes, expectedBytes), nowMs - sinceMs + REPORT_DELAY_MS));
  }
  const refuses = nowMs - demand.refusedMs < WRITER_PATIENCE_MS;
  if (refuses) claims.push(claim(Math.max(veryShortBytes, leftBytes + putBytes), 0));
  return claims.filter(({ bytes }) => bytes > lackingBytes);
}

export interface RowSpace {
  readonly rowBytes: number;
  /** For more metadata. */
  readonly roomBytes: number;
  /** The time since the last commit that needed room. */
  readonly idleMs: number;
}

/** The last time whose history stays, if history has too many rows. */
export function keepMsForRows({ rowBytes, roomBytes, idleMs }: RowSpace): number | undefined {
  if (rowBytes > 2 * ROW_BYTES_MAX) return 1;
  const isWritten = idleMs < WRITER_PATIENCE_MS;
  // Removals after the last write stay.
  if (isWritten && rowBytes > roomBytes) return idleMs + 1;
  return rowBytes > ROW_BYTES_MAX || (isWritten && rowBytes > WORTHWHILE_PART * roomBytes)
    ? FLOOR_MS
    : undefined;
}

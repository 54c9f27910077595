import { runsOf } from '../../base/runs.ts';
import type { IndexEntry } from './block-index.ts';
import type { SegmentFile } from './files.ts';
import { RECORD_TOUCH, recordSize } from './format.ts';
import type { ScannedRecord } from './scan.ts';

/**
 * A record is added to the index only after its sync. A record that the index lacks is unconfirmed:
 * a recovery may read it from the page cache alone. That is so after a kill of the process, and
 * after a failed fdatasync.
 */

/** Size of one write. It is too small for direct I/O, which is only for appends. */
const PIECE_BYTES = 512 * 1024;

/** True unless `entry` proves that the record, or a later one of its block, was synced. */
export function isUnconfirmed(
  record: ScannedRecord,
  segment: number,
  entry: IndexEntry | undefined,
): boolean {
  if (entry === undefined) return true;
  if (record.type === RECORD_TOUCH) return entry.uploadedAt < record.uploadedAt;
  if (entry.segment !== segment) return entry.segment < segment;
  return entry.offset < record.offset;
}

/**
 * Makes records durable. They are in the order of their offsets. A sync alone is not enough: after
 * a failed write-back, Linux keeps the pages and treats them as clean. So the same bytes are
 * written again.
 */
export async function confirmRecords(file: SegmentFile, records: readonly ScannedRecord[]): Promise<void> {
  if (records.length === 0) return;
  try {
    const runs = runsOf(records, (each) => ({ offset: each.offset, length: recordSize(each.type, each) }));
    for (const { offset, length } of runs) await writeAgain(file, offset, offset + length);
  } catch (error) {
    // A file system that copies on write needs space for this. A full store must still open.
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  }
  await file.sync();
}

async function writeAgain(file: SegmentFile, from: number, to: number): Promise<void> {
  for (let offset = from; offset < to; offset += PIECE_BYTES) {
    const piece = new Uint8Array(Math.min(PIECE_BYTES, to - offset));
    const length = await file.read(piece, offset);
    await file.write([piece.subarray(0, length)], offset);
  }
}

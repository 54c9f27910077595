import { crc32 } from '../../../content/checksum.ts';
import type { RaftEntry } from '../../../gen/ringfs/v1/raft.ts';

/** The head of a command has its kind, session and sequence. The rest may have megabytes. */
const HEAD_BYTES = 64;

const encoder = new TextEncoder();

/** A checksum that tells two histories of a log apart. Undefined if an entry is missing. */
export function logSum(
  entryAt: (index: number) => RaftEntry | undefined,
  first: number,
  last: number,
): number | undefined {
  const parts: Uint8Array[] = [];
  for (let index = first; index <= last; index++) {
    const entry = entryAt(index);
    if (entry === undefined) return undefined;
    parts.push(encoder.encode(`${entry.term} ${entry.data.length} `), entry.data.subarray(0, HEAD_BYTES));
  }
  return crc32(...parts);
}

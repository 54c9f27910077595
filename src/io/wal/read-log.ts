import type { LogFiles } from './files.ts';
import { type Item, type LogRecord, recordAt, SALT_BYTES, UnknownItemError } from './format.ts';

/** A file with a valid head. */
export interface StoredSegment {
  readonly file: number;
  readonly sequence: number;
  readonly salt: Uint8Array;
  /** The valid records from the head on. */
  readonly records: readonly LogRecord[];
}

export interface StoredLog {
  /** Oldest first. With `damage`, they end at the last record before it. */
  readonly segments: readonly StoredSegment[];
  /** Set if a durable record is lost. */
  readonly damage: string | undefined;
}

interface Candidate extends Omit<StoredSegment, 'records'> {
  readonly content: Buffer;
}

/**
 * Reads the log, and changes nothing.
 *
 * A record is written only after the one before it is durable. So only the last record can be torn,
 * and it was not acknowledged. An invalid record with a valid one behind it is damage.
 */
export async function readLog(files: LogFiles): Promise<StoredLog> {
  const segments: StoredSegment[] = [];
  try {
    return { segments, damage: follow(await candidates(files), segments) };
  } catch (error) {
    if (error instanceof UnknownItemError) return { segments, damage: error.message };
    throw error;
  }
}

/** In the order of their numbers. The first ones may have left the log. */
async function candidates(files: LogFiles): Promise<Candidate[]> {
  const found: Candidate[] = [];
  for (const file of await files.list()) {
    const bytes = await files.read(file);
    const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const salt = Uint8Array.from(content.subarray(0, SALT_BYTES));
    const head = recordAt(content, salt, 0)?.items[0];
    if (head?.type === 'head') found.push({ file, sequence: head.sequence, salt, content });
  }
  return found.sort((a, b) => a.sequence - b.sequence);
}

/** Adds the segments of the log to `segments`. Returns the first damage. */
function follow(found: readonly Candidate[], segments: StoredSegment[]): string | undefined {
  const newest = found.at(-1);
  if (newest === undefined) return 'no file has a valid head';
  const last = parse(newest);
  const first = last.records.flatMap(({ items }) => items).findLast(isFirst)?.sequence ?? newest.sequence;
  for (let sequence = first; sequence <= newest.sequence; sequence++) {
    const [candidate, other] = found.filter((one) => one.sequence === sequence);
    if (candidate === undefined) return `segment ${sequence} is missing`;
    if (other !== undefined) return `files ${candidate.file} and ${other.file} are both segment ${sequence}`;
    const { file, salt } = candidate;
    const segment = { file, sequence, salt, ...(candidate === newest ? last : parse(candidate)) };
    segments.push(segment);
    const where = `the record at byte ${endOf(segment)} of file ${file}`;
    if (segment.goesOn) return `${where} is not what was written`;
    // The process may have died between the head of a segment and the end of the one before it.
    const mayLackEnd = sequence === newest.sequence - 1 && last.records.length === 1;
    if (candidate !== newest && !hasEnd(segment) && !mayLackEnd) return `${where} is missing`;
  }
  return hasEnd(last) ? `segment ${newest.sequence + 1} is missing` : undefined;
}

/** `goesOn`: there is a valid record behind an invalid one. */
function parse({ content, salt }: Candidate): { records: LogRecord[]; goesOn: boolean } {
  const records: LogRecord[] = [];
  let offset = 0;
  for (let record = recordAt(content, salt, 0); record; record = recordAt(content, salt, offset)) {
    records.push(record);
    offset += record.bytes.length;
  }
  return { records, goesOn: nextRecord(content, salt, offset + 1) !== undefined };
}

/** The first valid record from `offset` on. */
function nextRecord(content: Buffer, salt: Uint8Array, offset: number): LogRecord | undefined {
  for (let at = content.indexOf(salt, offset); at >= 0; at = content.indexOf(salt, at + 1)) {
    const record = recordAt(content, salt, at);
    if (record !== undefined) return record;
  }
  return undefined;
}

/**
 * The records at the end of the log that follow each other without damage, and the highest number
 * of a segment. There are no such records if the end itself is lost.
 */
export async function readAfterDamage(files: LogFiles): Promise<{ records: LogRecord[]; sequence: number }> {
  const found = await candidates(files);
  const newest = found.at(-1)?.sequence ?? 0;
  let records: LogRecord[] = [];
  for (
    let sequence = newest;
    records[0] === undefined ? sequence === newest : records[0].offset === 0;
    sequence--
  ) {
    const [candidate, other] = found.filter((one) => one.sequence === sequence);
    if (candidate === undefined || other !== undefined) break;
    const run = lastRun(candidate);
    if (hasEnd({ records: run }) === (sequence === newest)) break;
    records = [...run, ...records];
  }
  return { records, sequence: newest };
}

/** The last valid records of a segment that have no gap between them. */
function lastRun({ content, salt }: Candidate): LogRecord[] {
  let records: LogRecord[] = [];
  for (let next = nextRecord(content, salt, 0); next; next = nextRecord(content, salt, endOf({ records }))) {
    if (next.offset !== endOf({ records })) records = [];
    records.push(next);
  }
  return records;
}

const isFirst = (item: Item): item is Extract<Item, { type: 'first' }> => item.type === 'first';

type Records = Pick<StoredSegment, 'records'>;

export const hasEnd = ({ records }: Records): boolean => records.at(-1)?.items[0]?.type === 'end';

/** The offset behind the last valid record. */
export function endOf({ records }: Records): number {
  const last = records.at(-1);
  return last === undefined ? 0 : last.offset + last.bytes.length;
}

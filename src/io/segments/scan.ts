import { equalBytes } from '../../base/bytes.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { isZeros } from '../../base/zeros.ts';
import { decodeBlockSync } from '../../content/block-coding.ts';
import { leafHashesBytes } from '../../content/block-hash.ts';
import type { SegmentFile } from './files.ts';
import {
  alignUp,
  decodeRecordHeader,
  hasContent,
  PAGE_BYTES,
  RECORD_ALIGNMENT,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  recordSize,
  storedLength,
} from './format.ts';

export interface ScannedRecord extends RecordHeader {
  readonly offset: number;
}

export interface ScanOptions {
  readonly storeId: Uint8Array;
  readonly segment: number;
  readonly from: number;
  /** Read and hash the content too, because a crash may have torn the record. */
  readonly verifyContent: boolean;
  /** The scan ends after so many records. Default: at the end of the file. */
  readonly recordsMax?: number;
}

export interface ScanResult {
  /** End of the last good record, or of the file if only padding follows that record. */
  readonly goodEnd: number;
  /** Bytes between good records that are no record and no padding. */
  readonly damagedBytes: number;
  readonly paddingBytes: number;
}

const WINDOW_BYTES = 256 * 1024;
const CONTENT_BYTES_MAX = leafHashesBytes(BLOCK_SIZE_BYTES_MAX) + BLOCK_SIZE_BYTES_MAX;

/**
 * Calls `onRecord` for each good record of a segment, in order. Records are written concurrently,
 * so a crash can leave a hole before an acknowledged one. Therefore the scan goes on behind any
 * damage.
 *
 * Stored data cannot pass for a record. The checksum of a record covers its position and the
 * identifier of the store.
 */
export async function scanSegment(
  file: SegmentFile,
  options: ScanOptions,
  onRecord: (record: ScannedRecord) => Promise<void>,
): Promise<ScanResult> {
  const size = await file.size();
  const reader = new WindowReader(file, size);
  const content = options.verifyContent ? new Uint8Array(CONTENT_BYTES_MAX) : undefined;
  let offset = options.from;
  let goodEnd = options.from;
  let damagedBytes = 0;
  let paddingBytes = 0;
  /** End of the zeros that follow `goodEnd`. */
  let zerosEnd = goodEnd;
  const isPadding = (end: number): boolean => end === zerosEnd && end === alignUp(goodEnd, PAGE_BYTES);
  let recordsLeft = options.recordsMax ?? Number.POSITIVE_INFINITY;
  while (offset + RECORD_HEADER_BYTES <= size && recordsLeft > 0) {
    const bytes = await reader.at(offset);
    const header = decodeRecordHeader(options.storeId, { segment: options.segment, offset }, bytes);
    if (header === undefined) {
      const mayPad = offset === zerosEnd && offset < goodEnd + PAGE_BYTES;
      if (mayPad && isZeros(bytes)) zerosEnd += bytes.length;
      offset += RECORD_ALIGNMENT;
      continue;
    }
    const whole = !hasContent(header.type) || contentEnd({ ...header, offset }) <= size;
    if (whole && (content === undefined || (await contentIsGood(reader, { ...header, offset }, content)))) {
      if (isPadding(offset)) paddingBytes += offset - goodEnd;
      else damagedBytes += offset - goodEnd;
      await onRecord({ ...header, offset });
      recordsLeft--;
      goodEnd = offset + recordSize(header.type, header);
      offset = goodEnd;
      zerosEnd = goodEnd;
    } else {
      // The length may be wrong too, so the search goes on right behind this header.
      offset += RECORD_ALIGNMENT;
    }
  }
  if (!isPadding(size)) return { goodEnd, damagedBytes, paddingBytes };
  return { goodEnd: size, damagedBytes, paddingBytes: paddingBytes + size - goodEnd };
}

function contentEnd(record: ScannedRecord): number {
  return record.offset + RECORD_HEADER_BYTES + leafHashesBytes(record.length) + storedLength(record);
}

/** Reads and hashes the content of a record. */
export async function contentIsGood(
  file: Pick<SegmentFile, 'read'>,
  record: ScannedRecord,
  buffer = new Uint8Array(leafHashesBytes(record.length) + storedLength(record)),
): Promise<boolean> {
  const { type, id, length, offset } = record;
  if (!hasContent(type)) return true;
  const hashesBytes = leafHashesBytes(length);
  const stored = buffer.subarray(0, hashesBytes + storedLength(record));
  if ((await file.read(stored, offset + RECORD_HEADER_BYTES)) !== stored.length) return false;
  const block = decodeBlockSync({ bytes: stored.subarray(hashesBytes), length });
  return block?.id === id && equalBytes(block.leafHashes, stored.subarray(0, hashesBytes));
}

/** Serves record headers and small records from larger reads. */
class WindowReader {
  readonly #file: SegmentFile;
  readonly #size: number;
  readonly #buffer = new Uint8Array(WINDOW_BYTES);
  #start = 0;
  #length = 0;
  #previous = -1;

  constructor(file: SegmentFile, size: number) {
    this.#file = file;
    this.#size = size;
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    const from = offset - this.#start;
    if (from < 0 || from + into.length > this.#length) return await this.#file.read(into, offset);
    into.set(this.#buffer.subarray(from, from + into.length));
    return into.length;
  }

  async at(offset: number): Promise<Uint8Array> {
    const end = this.#start + this.#length;
    if (offset < this.#start || offset + RECORD_HEADER_BYTES > end) {
      // Headers of large blocks lie far apart. Read a whole window only while the steps are small.
      const near = offset - this.#previous < WINDOW_BYTES;
      const wanted = Math.min(near ? WINDOW_BYTES : PAGE_BYTES + RECORD_HEADER_BYTES, this.#size - offset);
      this.#length = await this.#file.read(this.#buffer.subarray(0, wanted), offset);
      this.#start = offset;
    }
    this.#previous = offset;
    const from = offset - this.#start;
    return this.#buffer.subarray(from, Math.min(from + RECORD_HEADER_BYTES, this.#length));
  }
}

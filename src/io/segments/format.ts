import { createHash } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { fromHex, toHex } from '../../base/bytes.ts';
import { type ReadableVersions, versionRefusal } from '../../base/format-version.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { leafHashesBytes } from '../../content/block-hash.ts';
import { crc32 } from '../../content/checksum.ts';

/** The layout of segment files. Change FORMAT.md with it. Integers are little-endian. */

export const SEGMENT_HEADER_BYTES = 256;
export const RECORD_HEADER_BYTES = 64;
/** Records begin at multiples of this, so a scan finds the next one behind a damaged region. */
export const RECORD_ALIGNMENT = 64;
/** Zeros may fill the space from the end of a record to the next multiple of this. */
export const PAGE_BYTES = 4096;
export const STORE_ID_BYTES = 16;

const SEGMENT_MAGIC = 0x47455352; // "RSEG"
const RECORD_MAGIC = 0x43455252; // "RREC"
const FORMAT_VERSION = 3;
export const SEGMENT_VERSIONS: ReadableVersions = { oldest: 2, newest: FORMAT_VERSION };
const NAME_BYTES_MAX = 63;
const U32 = 0x1_0000_0000;

export const RECORD_PUT = 1;
export const RECORD_DELETE = 2;
/** Raises the upload index of an existing block. */
export const RECORD_TOUCH = 3;
/** Replaces an older put record of the same block, whose segment will be deleted. */
export const RECORD_MOVE = 4;
export type RecordType = typeof RECORD_PUT | typeof RECORD_DELETE | typeof RECORD_TOUCH | typeof RECORD_MOVE;

export function hasContent(type: RecordType): boolean {
  return type === RECORD_PUT || type === RECORD_MOVE;
}

export interface SegmentHeader {
  readonly segment: number;
  /** Random number of the store. As a part of all checksums, it tells records from stored data. */
  readonly storeId: Uint8Array;
  /** Of an older version: nothing is appended to it. */
  readonly isOld: boolean;
  /** In the form of `storedName`. */
  readonly clusterId: string;
  readonly nodeId: string;
}

/** How much content a record has. */
export interface ContentSize {
  readonly length: number;
  /** Length of the compressed form. 0 if the content is not compressed. */
  readonly compressedLength: number;
}

export interface RecordHeader extends ContentSize {
  readonly type: RecordType;
  readonly id: BlockId;
  /** Length of the content. In a delete, of the deleted content. */
  readonly length: number;
  /** Upload index. 0 in a delete. */
  readonly uploadedAt: number;
}

/** Place of a record. */
export interface RecordPosition {
  readonly segment: number;
  readonly offset: number;
}

/** Bytes of the content in its record. */
export function storedLength({ length, compressedLength }: ContentSize): number {
  return compressedLength === 0 ? length : compressedLength;
}

/** Bytes of a record in front of its content, which has this length. */
export const recordHeadBytes = (length: number): number => RECORD_HEADER_BYTES + leafHashesBytes(length);

/** Bytes that a record takes in a segment. Leaf hashes stand before the content. */
export function recordSize(type: RecordType, size: ContentSize): number {
  if (!hasContent(type)) return RECORD_HEADER_BYTES;
  return RECORD_HEADER_BYTES + alignUp(leafHashesBytes(size.length) + storedLength(size));
}

export function alignUp(length: number, unit = RECORD_ALIGNMENT): number {
  return Math.ceil(length / unit) * unit;
}

export function encodeSegmentHeader(header: Omit<SegmentHeader, 'isOld'>): Uint8Array {
  assert(header.storeId.length === STORE_ID_BYTES, 'store id length');
  const out = new Uint8Array(SEGMENT_HEADER_BYTES);
  const view = new DataView(out.buffer);
  view.setUint32(0, SEGMENT_MAGIC, true);
  view.setUint32(4, FORMAT_VERSION, true);
  view.setUint32(8, header.segment, true);
  out.set(header.storeId, 16);
  putName(out, 32, header.clusterId);
  putName(out, 96, header.nodeId);
  view.setUint32(SEGMENT_HEADER_BYTES - 4, crc32(out.subarray(0, SEGMENT_HEADER_BYTES - 4)), true);
  return out;
}

/** The version of an intact segment header, also of one that this program cannot read. */
export function segmentVersion(bytes: Uint8Array): number | undefined {
  if (bytes.length < SEGMENT_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, SEGMENT_HEADER_BYTES);
  if (view.getUint32(0, true) !== SEGMENT_MAGIC) return undefined;
  const crc = crc32(bytes.subarray(0, SEGMENT_HEADER_BYTES - 4));
  return view.getUint32(SEGMENT_HEADER_BYTES - 4, true) === crc ? view.getUint32(4, true) : undefined;
}

/** Undefined if these bytes are no segment header of a version that this program reads. */
export function decodeSegmentHeader(bytes: Uint8Array): SegmentHeader | undefined {
  const version = segmentVersion(bytes);
  if (version === undefined || versionRefusal(version, SEGMENT_VERSIONS) !== undefined) return undefined;
  return {
    segment: new DataView(bytes.buffer, bytes.byteOffset).getUint32(8, true),
    storeId: bytes.slice(16, 16 + STORE_ID_BYTES),
    isOld: version < FORMAT_VERSION,
    clusterId: getName(bytes, 32),
    nodeId: getName(bytes, 96),
  };
}

export function encodeRecordHeader(
  storeId: Uint8Array,
  position: RecordPosition,
  record: RecordHeader,
): Uint8Array {
  assert(record.length >= 0 && record.length <= BLOCK_SIZE_BYTES_MAX, 'record length');
  assert(Number.isSafeInteger(record.uploadedAt) && record.uploadedAt >= 0, 'commit index');
  const out = new Uint8Array(RECORD_HEADER_BYTES);
  const view = new DataView(out.buffer);
  view.setUint32(0, RECORD_MAGIC, true);
  view.setUint8(4, record.type);
  view.setUint32(8, record.length, true);
  view.setUint32(12, position.segment, true);
  view.setUint32(16, position.offset, true);
  view.setUint32(20, record.compressedLength, true);
  out.set(fromHex(record.id), 24);
  // 53 bits, in the bytes that the other fields leave free.
  view.setUint32(56, record.uploadedAt % U32, true);
  const high = Math.floor(record.uploadedAt / U32);
  view.setUint8(5, high & 0xff);
  view.setUint16(6, high >>> 8, true);
  view.setUint32(60, crc32(storeId, out.subarray(0, 60)), true);
  return out;
}

/** Undefined unless these bytes are a record header, written at this position of this store. */
export function decodeRecordHeader(
  storeId: Uint8Array,
  position: RecordPosition,
  bytes: Uint8Array,
): RecordHeader | undefined {
  if (bytes.length < RECORD_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, RECORD_HEADER_BYTES);
  if (view.getUint32(0, true) !== RECORD_MAGIC) return undefined;
  if (view.getUint32(60, true) !== crc32(storeId, bytes.subarray(0, 60))) return undefined;
  if (view.getUint32(12, true) !== position.segment) return undefined;
  if (view.getUint32(16, true) !== position.offset) return undefined;
  const type = view.getUint8(4);
  if (type !== RECORD_PUT && type !== RECORD_DELETE && type !== RECORD_TOUCH && type !== RECORD_MOVE) {
    return undefined;
  }
  const length = view.getUint32(8, true);
  const compressedLength = view.getUint32(20, true);
  if (length > BLOCK_SIZE_BYTES_MAX || compressedLength > length) return undefined;
  const high = view.getUint8(5) + view.getUint16(6, true) * 0x100;
  const uploadedAt = high * U32 + view.getUint32(56, true);
  return { type, length, compressedLength, uploadedAt, id: toHex(bytes.subarray(24, 56)) as BlockId };
}

/** The form of a name in a header: the name itself, or its hash if it is too long. */
export function storedName(name: string): string {
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return name;
  return `sha256:${createHash('sha256').update(name).digest('base64url')}`;
}

function putName(out: Uint8Array, at: number, name: string): void {
  const bytes = new TextEncoder().encode(storedName(name));
  out[at] = bytes.length;
  out.set(bytes, at + 1);
}

function getName(bytes: Uint8Array, at: number): string {
  const length = Math.min(bytes[at]!, NAME_BYTES_MAX);
  return new TextDecoder().decode(bytes.subarray(at + 1, at + 1 + length));
}

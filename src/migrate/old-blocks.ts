import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { EMPTY_BYTES, equalBytes, fromHex } from '../base/bytes.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { hashBlock } from '../content/block-hash.ts';
import { localSegmentFiles, type SegmentFile, type SegmentFiles, segmentsIn } from '../io/segments/files.ts';
import {
  alignUp,
  RECORD_ALIGNMENT,
  RECORD_DELETE,
  RECORD_HEADER_BYTES,
  RECORD_TOUCH,
  SEGMENT_HEADER_BYTES,
  storedName,
} from '../io/segments/format.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { CliError } from '../text/cli-error.ts';
import { withoutChecksum } from './crc32c.ts';
import type { BlockName } from './survey.ts';
import { ALL_KEYS } from './workspace.ts';

/** Segments of version 1 (FORMAT.md, "Formats of commit bfeb8cb"). They are only read. */

const SEGMENT_VERSION = 1;
/** No old name is out of ALL_KEYS with this byte in front. */
const COPY_TAG = 1;

/** The old name of a block. */
export const oldNameOf = (content: Uint8Array): Uint8Array => hash('sha256', content, 'buffer');

/** Where a good copy of a block lies. */
interface Copy {
  readonly segment: number;
  /** Of the content. */
  readonly offset: number;
  readonly length: number;
  readonly uploadedAt: number;
  /** In hexadecimal. */
  readonly newName: string;
}

interface OldRecord {
  readonly type: number;
  readonly name: Uint8Array;
  readonly length: number;
  readonly uploadedAt: number;
}

export interface OldBlock extends BlockName {
  readonly content: Uint8Array;
  readonly uploadedAt: number;
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/**
 * The good copies in a folder of old segments. The old index is not used: it may lag behind the
 * segments, and it does not know whether a copy is good.
 */
export class OldBlocks {
  readonly #files: SegmentFiles;
  /** Copies as JSON, by their old name. */
  readonly #copies: KvStore;
  /** Records whose content has another hash than their name. A crash leaves some. */
  badRecords = 0;

  private constructor(folder: string, copies: KvStore) {
    this.#files = localSegmentFiles(folder);
    this.#copies = copies;
  }

  /** Reads and hashes all segments. `scratch` must be empty. Throws CliError. */
  static async scan(
    folder: string,
    clusterId: string,
    scratch: KvStore,
    onBytes: (bytes: number) => void,
  ): Promise<OldBlocks> {
    const blocks = new OldBlocks(folder, scratch);
    const segments = existsSync(folder) ? await segmentsIn(folder) : [];
    const storeId = await blocks.#storeId(segments, clusterId);
    if (storeId === undefined) return blocks;
    for (const segment of segments) {
      await blocks.#reading(segment, (file) => blocks.#scanSegment(file, segment, storeId, onBytes));
    }
    return blocks;
  }

  /** In the order of the old names. */
  async *names(): AsyncIterable<BlockName> {
    for await (const [key, value] of this.#copies.scan(ALL_KEYS)) yield nameOf(key, decodeCopy(value));
  }

  async *blocks(): AsyncIterable<OldBlock> {
    for await (const [key, value] of this.#copies.scan(ALL_KEYS)) {
      const copy = decodeCopy(value);
      const content = await this.#reading(copy.segment, (file) => read(file, copy.offset, copy.length));
      yield { ...nameOf(key, copy), content, uploadedAt: copy.uploadedAt };
    }
  }

  /** All segments have the same store id. So one good header is enough to read all records. */
  async #storeId(segments: readonly number[], clusterId: string): Promise<Uint8Array | undefined> {
    const { directory } = this.#files;
    let storeId: Uint8Array | undefined;
    let hasRecords = false;
    for (const segment of segments) {
      const bytes = await this.#reading(segment, (file) => read(file, 0, SEGMENT_HEADER_BYTES + 1));
      hasRecords ||= bytes.length > SEGMENT_HEADER_BYTES;
      const header = await withoutChecksum(EMPTY_BYTES, bytes.subarray(0, SEGMENT_HEADER_BYTES));
      if (header === undefined || text(header.subarray(0, 4)) !== 'RSEG') continue;
      if (bytes.readUInt32LE(4) !== SEGMENT_VERSION) continue;
      const cluster = text(header.subarray(33, 33 + header[32]!));
      storeId ??= header.subarray(16, 32);
      if (cluster !== storedName(clusterId) || !equalBytes(storeId, header.subarray(16, 32))) {
        throw new CliError(
          `segment ${segment} in ${directory} belongs to another server, of the cluster '${cluster}'`,
          'put the folders and files of each server back into its own data directory',
        );
      }
    }
    if (storeId !== undefined || !hasRecords) return storeId;
    throw new CliError(
      `no segment in ${directory} has a header of version ${SEGMENT_VERSION}`,
      'restore the folder from a backup, or move it away if other servers have copies of its blocks',
    );
  }

  async #scanSegment(
    file: SegmentFile,
    segment: number,
    storeId: Uint8Array,
    onBytes: (bytes: number) => void,
  ): Promise<void> {
    const bytes = await read(file, 0, await file.size());
    for (let at = SEGMENT_HEADER_BYTES; at + RECORD_HEADER_BYTES <= bytes.length; ) {
      const record = await decodeRecord(bytes.subarray(at, at + RECORD_HEADER_BYTES), storeId, segment, at);
      // A crash can leave a gap before a good record.
      at += RECORD_ALIGNMENT;
      if (record !== undefined) at += await this.#apply(record, segment, bytes, at);
    }
    onBytes(bytes.length);
  }

  /** Returns the bytes that the content of the record takes from `offset` on, if it is good. */
  async #apply(record: OldRecord, segment: number, bytes: Uint8Array, offset: number): Promise<number> {
    const { type, name, length } = record;
    const key = Uint8Array.of(COPY_TAG, ...name);
    if (type === RECORD_DELETE) {
      await this.#copies.write([{ type: 'del', key }], { sync: false });
      return 0;
    }
    const stored = await this.#copies.get(key);
    const earlier = stored && decodeCopy(stored);
    const uploadedAt = Math.max(record.uploadedAt, earlier?.uploadedAt ?? 0);
    const put = (copy: Copy): Promise<void> =>
      this.#copies.write([{ type: 'put', key, value: Buffer.from(JSON.stringify(copy)) }], { sync: false });
    if (type === RECORD_TOUCH) {
      if (earlier !== undefined) await put({ ...earlier, uploadedAt });
      return 0;
    }
    const content = bytes.subarray(offset, offset + length);
    if (!equalBytes(oldNameOf(content), name)) {
      this.badRecords++;
      return 0;
    }
    await put({ segment, offset, length, uploadedAt, newName: hashBlock(content).id });
    return alignUp(length);
  }

  async #reading<T>(segment: number, work: (file: SegmentFile) => Promise<T>): Promise<T> {
    const file = await this.#files.open(segment, 'read');
    try {
      return await work(file);
    } finally {
      await file.close();
    }
  }
}

const decodeCopy = (value: Uint8Array): Copy => JSON.parse(text(value)) as Copy;

const nameOf = (key: Uint8Array, copy: Copy): BlockName => ({
  oldName: key.subarray(1),
  newName: fromHex(copy.newName),
});

async function read(file: SegmentFile, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, await file.read(bytes, offset));
}

/** Undefined unless `header` was written at this place of this store. */
async function decodeRecord(
  header: Buffer,
  storeId: Uint8Array,
  segment: number,
  offset: number,
): Promise<OldRecord | undefined> {
  if (text(header.subarray(0, 4)) !== 'RREC') return undefined;
  if ((await withoutChecksum(storeId, header)) === undefined) return undefined;
  if (header.readUInt32LE(12) !== segment || header.readUInt32LE(16) !== offset) return undefined;
  const length = header.readUInt32LE(8);
  if (length > BLOCK_SIZE_BYTES_MAX) return undefined;
  const uploadedAt = header.readUIntLE(5, 3) * 2 ** 32 + header.readUInt32LE(56);
  return { type: header[4]!, name: header.subarray(24, 56), length, uploadedAt };
}

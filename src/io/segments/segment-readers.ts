import { EMPTY_BYTES } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_LEAF_BYTES } from '../../base/limits.ts';
import { provesBlock } from '../../content/block-hash.ts';
import { CompressedLeaves, endsBytes } from '../../content/compressed-block.ts';
import type { StoredBlock } from '../../ports/block-store.ts';
import { type BlockPlace, BlockStoreError, type LeafRange, type Leaves } from '../../ports/block-store.ts';
import { BLOCK_BUFFERS } from '../os/block-buffers.ts';
import type { SegmentFiles } from './files.ts';
import {
  decodeRecordHeader,
  hasContent,
  RECORD_HEADER_BYTES,
  recordHeadBytes,
  storedLength,
} from './format.ts';
import { isOfProcess, storeError } from './store-error.ts';

/** Open files. 256 of them reach 64 GiB of blocks. */
const OPEN_SEGMENTS_MAX = 256;

export interface ReadFile {
  /** The caller holds the buffer of the bytes. They are fewer at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** Opens a segment for reads through the page cache. */
export async function openCached(files: Pick<SegmentFiles, 'open'>, segment: number): Promise<ReadFile> {
  const file = await files.open(segment, 'read');
  return {
    async read(offset, length) {
      const bytes = BLOCK_BUFFERS.take(length);
      return bytes.subarray(0, await file.read(bytes, offset));
    },
    close: () => file.close(),
  };
}

interface Reader {
  readonly file: Promise<ReadFile>;
  users: number;
  evicted: boolean;
  onUnused: (() => void) | undefined;
}

/** Open files of segments for reading. The least recently used one is closed first. */
export class SegmentReaders {
  readonly #open: (segment: number) => Promise<ReadFile>;
  readonly #readers = new Map<number, Reader>();

  constructor(open: (segment: number) => Promise<ReadFile>) {
    this.#open = open;
  }

  async read(segment: number, offset: number, length: number): Promise<Uint8Array> {
    const reader = this.#take(segment);
    try {
      const file = await reader.file;
      return await file.read(offset, length);
    } catch (error) {
      // Open the file again next time. It may have been missing only for a while.
      if (this.#readers.get(segment) === reader) this.#readers.delete(segment);
      reader.evicted = true;
      throw error;
    } finally {
      reader.users--;
      if (reader.evicted && reader.users === 0) {
        await closeReader(reader);
        reader.onUnused?.();
      }
    }
  }

  /** Closes the file of a segment that will be deleted. Resolves when the last read has ended. */
  async retire(segment: number): Promise<void> {
    const reader = this.#readers.get(segment);
    if (reader === undefined) return;
    this.#readers.delete(segment);
    reader.evicted = true;
    if (reader.users === 0) return await closeReader(reader);
    await new Promise<void>((resolve) => {
      reader.onUnused = resolve;
    });
  }

  async close(): Promise<void> {
    const readers = [...this.#readers.values()];
    this.#readers.clear();
    for (const reader of readers) {
      reader.evicted = true;
      if (reader.users === 0) await closeReader(reader);
    }
  }

  #take(segment: number): Reader {
    let reader = this.#readers.get(segment);
    if (reader === undefined) {
      reader = { file: this.#open(segment), users: 0, evicted: false, onUnused: undefined };
      reader.file.catch(() => {});
    } else {
      this.#readers.delete(segment);
    }
    this.#readers.set(segment, reader);
    reader.users++;
    if (this.#readers.size > OPEN_SEGMENTS_MAX) this.#evict();
    return reader;
  }

  #evict(): void {
    for (const [segment, reader] of this.#readers) {
      if (reader.users > 0) continue;
      this.#readers.delete(segment);
      reader.evicted = true;
      void closeReader(reader);
      return;
    }
  }
}

/** Ignores errors, because a file that was only read loses nothing. */
async function closeReader(reader: Reader): Promise<void> {
  await reader.file.then((file) => file.close()).catch(() => {});
}

/** Where a block lies, and in which store. */
export interface PlacedBlock {
  readonly storeId: Uint8Array;
  readonly id: BlockId;
  readonly place: BlockPlace;
}

/**
 * Reads a block, and checks its record and its leaf hashes. The content may differ from its hash.
 */
export async function readBlock(readers: SegmentReaders, block: PlacedBlock): Promise<StoredBlock> {
  const { id, place } = block;
  const headBytes = recordHeadBytes(place.length);
  const record = await readAt(readers, block, 0, headBytes + storedLength(place));
  return {
    id,
    leafHashes: checkedHashes(block, record.subarray(0, headBytes)),
    bytes: record.subarray(headBytes),
    length: place.length,
  };
}

/** Reads some leaves of a block. Only the hashes are checked, if they are asked for. */
export async function readLeaves(
  readers: SegmentReaders,
  block: PlacedBlock,
  { first, count, withHashes }: LeafRange,
): Promise<Leaves> {
  const { length, compressedLength } = block.place;
  const headBytes = recordHeadBytes(length);
  const from = Math.min(first, Math.ceil(length / BLOCK_LEAF_BYTES));
  const end = Math.min(from + count, Math.ceil(length / BLOCK_LEAF_BYTES));
  const plain = (): Promise<Uint8Array> => {
    const start = Math.min(from * BLOCK_LEAF_BYTES, length);
    return readAt(readers, block, headBytes + start, Math.min(end * BLOCK_LEAF_BYTES, length) - start);
  };
  if (withHashes && from === 0 && compressedLength === 0) {
    const record = await readAt(readers, block, 0, headBytes + Math.min(end * BLOCK_LEAF_BYTES, length));
    return {
      length,
      data: record.subarray(headBytes),
      leafHashes: checkedHashes(block, record.subarray(0, headBytes)),
    };
  }
  const leaves = compressedLength === 0 ? plain() : decompressedLeaves(readers, block, from, end);
  if (!withHashes) return { length, data: await leaves, leafHashes: EMPTY_BYTES };
  const [head, data] = await Promise.all([readAt(readers, block, 0, headBytes), leaves]);
  return { length, data, leafHashes: checkedHashes(block, head) };
}

async function decompressedLeaves(
  readers: SegmentReaders,
  block: PlacedBlock,
  first: number,
  end: number,
): Promise<Uint8Array> {
  const { length, compressedLength } = block.place;
  const at = recordHeadBytes(length);
  const endsLength = endsBytes(length);
  const leaves = new CompressedLeaves(await readAt(readers, block, at, endsLength), length);
  const [from, to] = [leaves.start(first), leaves.start(end)];
  if (from <= to && endsLength + to <= compressedLength) {
    const stored = await readAt(readers, block, at + endsLength + from, to - from);
    const data = leaves.content(first, end, stored);
    if (data !== undefined) return data;
  }
  throw new BlockStoreError('corrupt', `block ${block.id} cannot be decompressed`);
}

/** Bytes of the record of a block. Throws BlockStoreError. */
async function readAt(
  readers: SegmentReaders,
  { id, place }: PlacedBlock,
  from: number,
  length: number,
): Promise<Uint8Array> {
  let bytes: Uint8Array;
  try {
    bytes = await readers.read(place.segment, place.offset + from, length);
  } catch (error) {
    if (isOfProcess(error)) throw storeError(error);
    // A sector is unreadable, or the file is gone. This copy is lost, but other nodes have one.
    throw new BlockStoreError('corrupt', `block ${id} cannot be read`, { cause: error });
  }
  if (bytes.length === length) return bytes;
  throw new BlockStoreError('corrupt', `record of block ${id} is cut off`);
}

/**
 * The leaf hashes behind the header of a record. Throws BlockStoreError if one of them is damaged.
 */
function checkedHashes({ storeId, id, place }: PlacedBlock, head: Uint8Array): Uint8Array {
  const header = decodeRecordHeader(storeId, place, head);
  const leafHashes = head.subarray(RECORD_HEADER_BYTES);
  if (
    header !== undefined &&
    hasContent(header.type) &&
    header.id === id &&
    header.length === place.length &&
    header.compressedLength === place.compressedLength &&
    (leafHashes.length === 0 || provesBlock(id, place.length, leafHashes))
  ) {
    return leafHashes;
  }
  throw new BlockStoreError('corrupt', `record of block ${id} is damaged`);
}

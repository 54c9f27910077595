import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { equalBytes } from '../../base/bytes.ts';
import type { BlockPlace, StoreFiles } from '../../ports/block-store.ts';
import type { StoreFilesReader } from '../../ports/store-files.ts';
import { ALIGNMENT_BYTES } from '../os/aligned-buffer.ts';
import { DirectReads } from './direct-reads.ts';
import { DIRECT_BYTES_MIN } from './file-writes.ts';
import { localSegmentFiles, type SegmentFiles, segmentPath, segmentsIn } from './files.ts';
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES, storedLength } from './format.ts';
import { openCached, type ReadFile, readBlock, readLeaves, SegmentReaders } from './segment-readers.ts';

/** One for the process. Null: not made yet. */
let directReads: DirectReads | undefined | null = null;

/** See `OpenStoreFiles`. */
export async function openStoreFiles({
  directory,
  storeId,
}: StoreFiles): Promise<StoreFilesReader | undefined> {
  const files = localSegmentFiles(directory);
  const isHere = await hasStore(files, storeId).catch(() => false);
  if (!isHere) return undefined;
  const cached = new SegmentReaders((segment) => openCached(files, segment));
  const direct = new SegmentReaders((segment) => openDirect(files, segment));
  // The node has written large records past the page cache.
  const readersOf = (place: BlockPlace): SegmentReaders =>
    storedLength(place) < DIRECT_BYTES_MIN ? cached : direct;
  const closeFiles = async (): Promise<void> => void (await Promise.all([cached.close(), direct.close()]));
  let closed = false;
  const reading = async <T>(read: () => Promise<T>): Promise<T> => {
    try {
      return await read();
    } finally {
      // A read in several steps may have opened a file again.
      if (closed) await closeFiles();
    }
  };
  return {
    get: (id, place) => reading(() => readBlock(readersOf(place), { storeId, id, place })),
    getLeaves: (id, place, range) =>
      reading(() => readLeaves(readersOf(place), { storeId, id, place }, range)),
    close: async () => {
      closed = true;
      await closeFiles();
    },
  };
}

/** Opens the file in the usual way if its file system refuses direct I/O, or this alignment. */
async function openDirect(files: SegmentFiles, segment: number): Promise<ReadFile> {
  if (directReads === null) directReads = DirectReads.make();
  const reads = directReads;
  const path = segmentPath(files.directory, segment);
  const handle = reads && (await open(path, constants.O_RDONLY | constants.O_DIRECT).catch(() => undefined));
  if (reads !== undefined && handle !== undefined) {
    const file: ReadFile = {
      read: (offset, length) => reads.read(handle, offset, length),
      close: () => handle.close(),
    };
    const probed = await file.read(ALIGNMENT_BYTES, 1).catch(() => undefined);
    if (probed !== undefined) return file;
    await handle.close();
  }
  return await openCached(files, segment);
}

/** Another machine may have a store of its own in a folder with the same name. */
async function hasStore(files: SegmentFiles, storeId: Uint8Array): Promise<boolean> {
  const last = (await segmentsIn(files.directory)).at(-1);
  if (last === undefined) return false;
  const file = await files.open(last, 'read');
  try {
    const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
    await file.read(header, 0);
    return equalBytes(decodeSegmentHeader(header)?.storeId ?? Buffer.alloc(0), storeId);
  } finally {
    await file.close();
  }
}

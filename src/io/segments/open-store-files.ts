import { equalBytes } from '../../base/bytes.ts';
import type { StoreFiles } from '../../ports/block-store.ts';
import type { StoreFilesReader } from '../../ports/store-files.ts';
import { headerBytesOf, localSegmentFiles, type SegmentFiles, segmentsIn, withSegment } from './files.ts';
import { decodeSegmentHeader } from './format.ts';
import { openCached, readBlock, readLeaves, SegmentReaders } from './segment-readers.ts';

/** See `OpenStoreFiles`. */
export async function openStoreFiles({
  directory,
  storeId,
}: StoreFiles): Promise<StoreFilesReader | undefined> {
  const files = localSegmentFiles(directory);
  const isHere = await hasStore(files, storeId).catch(() => false);
  if (!isHere) return undefined;
  const readers = new SegmentReaders((segment) => openCached(files, segment));
  let closed = false;
  const reading = async <T>(read: () => Promise<T>): Promise<T> => {
    try {
      return await read();
    } finally {
      // A read in several steps may have opened a file again.
      if (closed) await readers.close();
    }
  };
  return {
    get: (id, place) => reading(() => readBlock(readers, { storeId, id, place })),
    getLeaves: (id, place, range) => reading(() => readLeaves(readers, { storeId, id, place }, range)),
    close: async () => {
      closed = true;
      await readers.close();
    },
  };
}

/** Another machine may have a store of its own in a folder with the same name. */
async function hasStore(files: SegmentFiles, storeId: Uint8Array): Promise<boolean> {
  const last = (await segmentsIn(files.directory)).at(-1);
  if (last === undefined) return false;
  const header = decodeSegmentHeader(await withSegment(files, last, headerBytesOf));
  return header !== undefined && equalBytes(header.storeId, storeId);
}

import { randomBytes } from 'node:crypto';
import { constants, open, writeFile } from 'node:fs/promises';
import { BLOCK_LEAF_BYTES, BLOCK_SIZE_BYTES_MAX, MIB } from '../../../src/base/limits.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { directRead } from './direct-read.ts';

/** Offsets wrap around after this. */
const SPAN_BYTES = 64 * MIB;

export interface Leaves extends AsyncDisposable {
  /** Reads the leaves of a range past the page cache, and hashes them. */
  read(offset: number, length: number, fileBytes: number): Promise<void>;
}

/** Fills `path` with random bytes, which stand for the content of every file. */
export async function storeLeaves(path: string): Promise<Leaves> {
  await writeFile(path, randomBytes(SPAN_BYTES + BLOCK_SIZE_BYTES_MAX), { flush: true });
  const file = await open(path, constants.O_RDONLY | constants.O_DIRECT);
  return {
    async read(offset, length, fileBytes) {
      if (offset >= fileBytes) return;
      const start = offset - (offset % BLOCK_LEAF_BYTES);
      const end = Math.ceil((offset + length) / BLOCK_LEAF_BYTES) * BLOCK_LEAF_BYTES;
      hashBlock(await directRead(file, start % SPAN_BYTES, Math.min(end, fileBytes) - start));
    },
    [Symbol.asyncDispose]: () => file.close(),
  };
}

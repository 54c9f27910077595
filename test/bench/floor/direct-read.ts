import type { FileHandle } from 'node:fs/promises';
import { defined } from '../../../src/base/assert.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import { ALIGNMENT_BYTES, alignedBuffer } from '../../../src/io/os/aligned-buffer.ts';

/** All reads share it, because a benchmark does not look at the bytes. */
const MEMORY = defined(alignedBuffer(2 * BLOCK_SIZE_BYTES_MAX), 'aligned memory');

/** Reads a range of a file that was opened with O_DIRECT. */
export async function directRead(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const skip = offset % ALIGNMENT_BYTES;
  await file.read(MEMORY, 0, Math.ceil((skip + length) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES, offset - skip);
  return MEMORY.subarray(skip, skip + length);
}

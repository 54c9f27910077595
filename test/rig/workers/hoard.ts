import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { sha256 } from './files.ts';

/** The first size fills the block nodes. Files of the second then go into the metadata. */
const FILE_BYTES = [4 << 20, 30_000];
const WRITERS = 4;

/** Writes files without fsync until ENOSPC, reads all that were closed, and deletes them. */
export async function hoard(directory: string): Promise<void> {
  const folder = path.join(directory, 'hoard');
  await mkdir(folder);
  const hashes = new Map<string, string>();
  let begun = 0;
  const fill = async (size: number): Promise<void> => {
    try {
      for (;;) {
        const [file, bytes] = [path.join(folder, `${begun++}`), randomBytes(size)];
        await writeFile(file, bytes);
        hashes.set(file, sha256(bytes));
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  };
  for (const size of FILE_BYTES) await Promise.all(Array.from({ length: WRITERS }, () => fill(size)));
  for (const [file, hash] of hashes) {
    if (sha256(await readFile(file)) !== hash) throw new Error(`${file} has other content`);
  }
  await rm(folder, { recursive: true });
}

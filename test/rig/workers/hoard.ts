import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { sha256 } from './files.ts';

/** Small enough to go into the metadata once the block nodes are full. */
const FILE_BYTES = 30_000;

/** Writes small files without fsync until ENOSPC, reads all that were closed, and deletes them. */
export async function hoard(directory: string): Promise<void> {
  const folder = path.join(directory, 'hoard');
  await mkdir(folder);
  const hashes: string[] = [];
  try {
    for (;;) {
      const bytes = randomBytes(FILE_BYTES);
      await writeFile(path.join(folder, `${hashes.length}`), bytes);
      hashes.push(sha256(bytes));
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  }
  for (const [n, hash] of hashes.entries()) {
    if (sha256(await readFile(path.join(folder, `${n}`))) !== hash) throw new Error(`file ${n} is wrong`);
  }
  await rm(folder, { recursive: true });
}

import { createCipheriv, createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { MIB } from '../../../src/base/limits.ts';

/** Streams of bytes through real mounts. Each resolves with the digest of its bytes. */

/** Writes a MiB at a time while `goesOn`, and syncs. Half of the blocks can be compressed. */
export async function writeStream(file: string, goesOn: (mib: number) => boolean | Promise<boolean>) {
  const key = createHash('md5').update(file).digest();
  const random = createCipheriv('aes-128-ctr', key, key);
  const [digest, zeros] = [createHash('md5'), Buffer.alloc(MIB)];
  await using handle = await open(file, 'w');
  for (let mib = 0; await goesOn(mib); mib++) {
    const bytes = random.update(zeros);
    if (mib % 8 >= 4) for (let at = 0; at < MIB; at += 4096) bytes.fill(mib, at, at + 2048);
    digest.update(bytes);
    await handle.writeFile(bytes);
  }
  await handle.sync();
  return digest.digest('hex');
}

export async function readStream(file: string, afterMib: (mib: number) => unknown = () => {}) {
  const digest = createHash('md5');
  let mib = 0;
  for await (const bytes of createReadStream(file, { highWaterMark: MIB })) {
    digest.update(bytes);
    await afterMib(++mib);
  }
  return digest.digest('hex');
}

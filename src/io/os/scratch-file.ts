import { open, rm } from 'node:fs/promises';
import { FsError } from '../../base/errno.ts';
import type { ScratchFile } from '../../ports/meta-storage.ts';
import { fileError } from './disk-usage.ts';

const rethrow = (error: unknown): never => {
  throw fileError(error);
};

/** Creates a file at `path`, and removes that name. So no crash leaves its content behind. */
export async function openScratchFile(path: string): Promise<ScratchFile> {
  const handle = await open(path, 'w+', 0o600).catch(rethrow);
  try {
    await rm(path);
  } catch (error) {
    await handle.close();
    throw fileError(error);
  }
  return {
    append: (bytes) => handle.appendFile(bytes).catch(rethrow),
    read: async (offset, length) => {
      const buffer = Buffer.allocUnsafe(length);
      const { bytesRead } = await handle.read(buffer, 0, length, offset).catch(rethrow);
      if (bytesRead < length) throw new FsError('EIO', `${path} is shorter than what was written`);
      return buffer;
    },
    close: () => handle.close().catch(rethrow),
  };
}

import { FsError } from '../../../base/errno.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { withoutSuidSgid } from '../../../base/posix.ts';
import type { WriteOptions } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import type { OpenFile } from '../handle-table.ts';

/**
 * write(2): copies the bytes into the file's dirty data. If an earlier flush has failed, throws its
 * error once and copies nothing.
 *
 * Pages that the kernel writes back are taken even then, because the kernel would drop them. The
 * error stays for the next call of a program.
 */
export async function write(
  { core, writeBack, signal }: VfsContext,
  file: OpenFile,
  offset: number,
  data: Uint8Array,
  options: WriteOptions = {},
): Promise<number> {
  const { state } = file;
  if (data.length === 0) return 0;
  if (!Number.isSafeInteger(offset) || offset < 0) throw new FsError('EINVAL', 'invalid offset');
  const fromPageCache = options.fromPageCache === true;
  if (file.locksLost) throw new FsError('EIO', 'locks of this descriptor were lost');
  const append = (options.append ?? file.append) && !fromPageCache;
  if (!fromPageCache) reportError(file);
  if ((append ? state.size() : offset) + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  await writeBack.reserve(state, data.length, signal);
  const mtime = core.meta.now();
  const clear = file.unprivileged && withoutSuidSgid(state.attr.mode) !== state.attr.mode;
  if (append) {
    const end = state.size();
    state.append(data, mtime, clear);
    // The kernel has put the bytes into its page cache at `offset`, where it expected the end.
    if (end !== offset) core.kernel.dropPages(state.ino);
  } else {
    core.budget.release(data.length - state.write(offset, data, mtime, clear));
  }
  writeBack.wrote(state);
  return data.length;
}

/** Throws the inode's last error, unless this handle has reported it already. */
export function reportError(file: OpenFile): void {
  if (file.errorSeen === file.state.errorSequence) return;
  file.errorSeen = file.state.errorSequence;
  const error = file.state.lastError;
  throw new FsError(error?.code ?? 'EIO', 'earlier write-back failed', { cause: error });
}

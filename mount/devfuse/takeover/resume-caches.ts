import { ROOT_INO } from '../../../src/base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import type { FileSystem } from '../../../src/ports/file-system.ts';
import { type Update, updateBy } from '../attributes/updates.ts';
import type { KernelCaches } from '../kernel-caches.ts';

const AS_ROOT = { caller: { uid: 0, gid: 0, pid: 0 } };

/**
 * Takes over what the kernel caches. Its names have expired, so it reaches most inodes only by a
 * LOOKUP. The root and the open files need none, and the last worker may have owed them a notice.
 * No lock may be granted before the result is done.
 */
export function resumeKernelCaches(caches: KernelCaches, fileSystem: Pick<FileSystem, 'getattr'>): Update {
  const { attributes, grown, inherited, lookups, notices, pages, provisional, races } = caches;
  const files = inherited?.files ?? [];
  lookups.inherit();
  races.inherit();
  notices.dropAttributes(ROOT_INO);
  for (const { ino, handle, isWritable } of files) {
    attributes.adopt(ino);
    pages.reading(ino, FILE_SIZE_BYTES_MAX);
    if (!isWritable) continue;
    void grown.addWriter(ino, handle);
    provisional.written(ino, handle);
  }
  const dropPages = (): void => {
    for (const { ino } of files) attributes.recalled(ino, true);
  };
  // An earlier notice would overtake each GETATTR that waits for the session.
  return updateBy(fileSystem.getattr(AS_ROOT, ROOT_INO).then(dropPages, dropPages));
}

import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { isDirectory, isRegular } from '../../base/posix.ts';
import { textOf } from '../../client/files/file-info.ts';
import { ensureDirectory } from '../../client/files/make-directory.ts';
import { OpenFile } from '../../client/files/open-file.ts';
import { unchecked } from '../../client/files/person/as-person.ts';
import { removeTree } from '../../client/files/remove-tree.ts';
import type { Entry } from '../../client/files/resolve.ts';
import type { Work } from '../../client/files/tree.ts';
import { type ListedEntry, listAll } from '../../client/vfs/listing.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { UPLOAD_IDLE_SECONDS_MAX, UPLOAD_SEARCH_INTERVAL_MS } from './limits.ts';

/**
 * Uploads in parts. Each upload is a directory, and each part a file in it. So the parts can come
 * through any gateway, and survive its restart. The finished file shares the blocks of its parts.
 */

/** A directory that is created if it is missing. On a mount, only its owner can look into it. */
export async function privateDirectory({ tree, ctx }: Work, parent: Ino, name: Uint8Array): Promise<Attr> {
  return (await ensureDirectory(ctx, tree, { parent, name }, 0o700)).attr;
}

/** The parts of an upload, in the byte order of their names. */
export async function listPartFiles({ tree, ctx }: Work, upload: Ino): Promise<ListedEntry[]> {
  const parts: ListedEntry[] = [];
  const listing = listAll(tree.meta, upload, { limit: READDIR_ENTRIES_MAX, signal: ctx.signal });
  for await (const page of listing) parts.push(...page.filter(({ attr }) => isRegular(attr)));
  return parts;
}

/**
 * Copies the bytes in [start, end) by reference to `offset` of a new file. Throws EAGAIN if the
 * source changes meanwhile, and EINVAL if it is shorter.
 */
export async function copyRange(
  { tree, ctx }: Work,
  source: Attr,
  range: { readonly start: number; readonly end: number },
  to: { readonly file: OpenFile; readonly offset: number },
): Promise<void> {
  await using from = await OpenFile.open(tree, ctx, source.ino as Ino);
  const copied = await to.file.copyFrom(from, range.start, range.end, to.offset);
  const { dataVersion } = await from.attributes();
  if (dataVersion !== source.dataVersion || copied !== range.end - range.start) {
    throw new FsError('EAGAIN', 'the source was changed while it was copied');
  }
}

/** Removes an upload with its parts. */
export async function removeUpload({ tree, ctx }: Work, entry: Entry, ino: Ino): Promise<void> {
  while (!(await removeTree(ctx, unchecked(tree), { ...entry, ino }, READDIR_ENTRIES_MAX)).done);
}

/** The id of an upload is also the name of its directory. */
export const isUploadId = (id: string): boolean => /^[0-9a-f]{32}$/.test(id);

/**
 * Removes uploads of this directory that have had no new part for a week. Returns their number.
 * Directories with other names belong to users, and stay.
 */
export async function removeIdleUploads(work: Work, parent: Ino): Promise<number> {
  const { tree, ctx } = work;
  const oldest = tree.meta.now().sec - UPLOAD_IDLE_SECONDS_MAX;
  let removed = 0;
  const listing = listAll(tree.meta, parent, { limit: READDIR_ENTRIES_MAX, signal: ctx.signal });
  for await (const part of listing) {
    for (const { name, attr } of part) {
      // A new part changes the directory of its upload.
      if (!isDirectory(attr) || attr.mtimeSec >= oldest || !isUploadId(textOf(name))) continue;
      await removeUpload(work, { parent, name }, attr.ino as Ino);
      removed++;
    }
  }
  return removed;
}

/** Runs `remove` now and every hour, until `signal` is aborted. */
export async function keepRemovingUploads(
  { logger, timers }: { readonly logger: Logger; readonly timers: Timers },
  remove: () => Promise<number>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const removed = await remove();
      if (removed > 0) logger.info({ removed }, 'abandoned uploads were removed');
    } catch (error) {
      if (!signal.aborted) logger.warn({ err: error }, 'abandoned uploads could not be removed');
    }
    await timers.sleep(UPLOAD_SEARCH_INTERVAL_MS, signal).catch(() => undefined);
  }
}

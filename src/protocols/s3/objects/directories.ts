import { retrying } from '../../../base/async.ts';
import { FsError, hasCode } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { LIST_ENTRIES, REPLACE_TRIES_MAX } from '../../../client/files/limits.ts';
import { ensureDirectory } from '../../../client/files/make-directory.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import { type Entry, lookupOnWay } from '../../../client/files/resolve.ts';
import type { TreeMeta, Work } from '../../../client/files/tree.ts';
import { listAll } from '../../../client/vfs/listing.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { isDescription } from './description.ts';
import { binaryXattrs, removeXattrs, type TextXattrs, writeXattrs, xattrNames } from './text-xattrs.ts';

/**
 * Marks a directory that exists only because a key has a slash. It goes with its last object, as
 * the prefix does at S3. A directory that somebody has made stays, and so does one with a setting.
 */
const IMPLICIT = 'user.s3.implicit';
const MARKED = binaryXattrs({ [IMPLICIT]: '' });
/** Marks a directory that was uploaded as `dir/`. It is an object even while it has entries. */
const FOLDER = 'user.s3.folder';

/** Whether a listing shows the directory as the object `dir/`. */
export async function isFolderObject(meta: TreeMeta, attr: Attr, signal?: AbortSignal): Promise<boolean> {
  try {
    const names = await xattrNames(meta, attr, signal);
    if (attr.size === 0) {
      return !names.includes(IMPLICIT) || (await meta.settings?.has(attr.ino, signal)) !== true;
    }
    return names.includes(FOLDER) && !names.includes(IMPLICIT);
  } catch (thrown) {
    if (isRemoved(thrown)) return false;
    throw thrown;
  }
}

/** Whether another client has removed a directory on the way. */
export const isRemoved = hasCode('ENOENT', 'ESTALE');

/** Repeats `work` if another client has removed one of its directories meanwhile. */
export const repeatingRemoved = <T>(work: () => Promise<T>): Promise<T> =>
  retrying(REPLACE_TRIES_MAX, isRemoved, work);

/** What exists of a path, as from `lookupOnWay`. The last entry may be no directory. */
export async function existingPath(
  { tree, ctx }: Work,
  bucket: Attr,
  names: readonly Uint8Array[],
): Promise<(Entry & { readonly attr: Attr })[]> {
  const path: (Entry & { readonly attr: Attr })[] = [];
  for (const name of names) {
    const parent = (path.at(-1)?.attr ?? bucket).ino as Ino;
    const attr = await lookupOnWay(tree.meta, parent, name, ctx.signal);
    if (attr === undefined) break;
    path.push({ parent, name, attr });
    if (!isDirectory(attr)) break;
  }
  return path;
}

/** The owner may mark a directory, also if a default access list has taken her right to write. */
const markingOf = ({ tree, ctx }: Work, directory: Attr): Work => ({
  tree: tree.person?.user.uid === directory.uid ? unchecked(tree) : tree,
  ctx,
});

/** The directory of a path. Creates what is missing. Throws ENOTDIR, and ENOENT or ESTALE. */
export async function makeImplicit(work: Work, bucket: Attr, names: readonly Uint8Array[]): Promise<Attr> {
  // Without a signal: a directory that is made after its request has cleaned up would stay.
  const [tree, ctx] = [work.tree, { caller: work.ctx.caller }];
  let directory = bucket;
  for (const name of names) {
    const { attr } = await ensureDirectory(
      ctx,
      tree,
      { parent: directory.ino as Ino, name },
      undefined,
      MARKED,
    );
    if (!isDirectory(attr)) throw new FsError('ENOTDIR');
    directory = attr;
  }
  return directory;
}

/** Makes a directory the object `dir/` with this description. It stays without entries, too. */
export async function markFolder(work: Work, { ino }: Attr, described: TextXattrs): Promise<void> {
  const { tree, ctx } = work;
  const attr = await tree.meta.getattr(ino as Ino, ctx.signal);
  const names = await xattrNames(tree.meta, attr, ctx.signal);
  const old = names.filter((name) => name === IMPLICIT || (isDescription(name) && !(name in described)));
  const marking = markingOf(work, attr);
  await Promise.all([
    removeXattrs(marking, attr, old),
    writeXattrs(marking, attr, { ...described, [FOLDER]: '' }),
  ]);
}

/** Deletes the object `dir/` of a directory with entries. The directory goes with the last one. */
export async function unmarkFolder(work: Work, attr: Attr): Promise<void> {
  const names = await xattrNames(work.tree.meta, attr, work.ctx.signal);
  const old = names.filter((name) => name === FOLDER || isDescription(name));
  await Promise.all([removeXattrs(work, attr, old), writeXattrs(work, attr, { [IMPLICIT]: '' })]);
}

/** Removes the directories of a path that are empty and exist only for their objects. */
export async function removeImplicit(work: Work, bucket: Attr, names: readonly Uint8Array[]): Promise<void> {
  const { tree, ctx } = work;
  try {
    for (const { parent, name, attr: found } of (await existingPath(work, bucket, names)).reverse()) {
      const attr = await tree.meta.getattr(found.ino as Ino, ctx.signal);
      if (!isDirectory(attr) || attr.size > 0) return;
      if (!(await xattrNames(tree.meta, attr, ctx.signal)).includes(IMPLICIT)) return;
      if ((await tree.meta.settings?.has(attr.ino, ctx.signal)) === true) return;
      await tree.files.rmdir(ctx, parent, name);
    }
  } catch (thrown) {
    // Another client has used or removed one of the directories. It goes on from there. A directory
    // that this person may not remove stays.
    if (!hasCode('ENOTEMPTY', 'EACCES', 'EPERM')(thrown) && !isRemoved(thrown)) throw thrown;
  }
}

/**
 * The directories that stay in a bucket only for their settings, each after those below it.
 * Undefined if there is anything else.
 */
export async function emptiedPrefixes(work: Work, parent: Ino): Promise<Entry[] | undefined> {
  const { tree, ctx } = work;
  const entries: Entry[] = [];
  for await (const page of listAll(tree.meta, parent, { limit: LIST_ENTRIES, signal: ctx.signal })) {
    for (const { name, attr } of page) {
      if (!isDirectory(attr) || (await isFolderObject(tree.meta, attr, ctx.signal))) return undefined;
      const below = await emptiedPrefixes(work, attr.ino as Ino);
      if (below === undefined) return undefined;
      entries.push(...below, { parent, name });
    }
  }
  return entries;
}

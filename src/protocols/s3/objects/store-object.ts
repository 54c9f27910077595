import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { type NewContent, type Replaced, replaceFile } from '../../../client/files/replace-file.ts';
import type { Entry } from '../../../client/files/resolve.ts';
import type { TreePath } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { changeCheck } from '../request/conditions.ts';
import {
  existingPath,
  isFolderObject,
  makeImplicit,
  markFolder,
  removeImplicit,
  repeatingRemoved,
} from './directories.ts';
import type { TextXattrs } from './text-xattrs.ts';

/**
 * Gives a key new content, as a whole. The conditions of the request are checked before the content
 * is read, and again by the commit. Missing directories of the key are created when the content is
 * complete, so that a failed upload leaves none.
 */
export async function storeObject(
  call: S3Call,
  path: TreePath,
  content: Pick<NewContent, 'content' | 'sourceMode' | 'prepare' | 'describe'>,
): Promise<Replaced> {
  const { tree, ctx } = call;
  const name = path.names.at(-1);
  if (name === undefined || path.directory) {
    throw new S3Error('InvalidArgument', 'the key of this object must not end with a slash');
  }
  const bucket = await call.bucket();
  const parents = path.names.slice(0, -1);
  const found = await repeatingRemoved(() => existingPath(call, bucket, path.names));
  const nearest = found.slice(0, parents.length).at(-1)?.attr ?? bucket;
  if (!isDirectory(nearest)) throw new FsError('ENOTDIR');
  const old = found[parents.length]?.attr;
  // The key is resolved again for the commit. During the upload, a mount may have moved one of its
  // directories, or the directory may have gone with its last object.
  const place = async (): Promise<Entry> => {
    const directory = await repeatingRemoved(async () => makeImplicit(call, await call.bucket(), parents));
    return { parent: directory.ino as Ino, name };
  };
  return await withoutRests(call, bucket, parents, () =>
    replaceFile(tree, { parent: nearest.ino as Ino, name }, old, {
      ...content,
      ...ctx,
      check: changeCheck(call),
      place,
      placeLate: true,
    }),
  );
}

/** Stores the object `dir/`: a directory with a description. */
export async function storeDirectory(
  call: S3Call,
  { names }: TreePath,
  described: TextXattrs,
): Promise<Attr> {
  const bucket = await call.bucket();
  if (names.length === 0) throw new FsError('EINVAL', 'the key is empty');
  const check = changeCheck(call);
  if (check !== undefined) {
    const old = (await call.object(bucket, { names, directory: true }))?.attr;
    await check(old !== undefined && (await isFolderObject(call.tree.meta, old)) ? old : undefined);
  }
  return await withoutRests(call, bucket, names, () =>
    repeatingRemoved(async () => {
      const directory = await makeImplicit(call, bucket, names);
      await markFolder(call, directory, described);
      return directory;
    }),
  );
}

/** If `store` fails, removes the directories of `names` that it has made. */
async function withoutRests<T>(
  { tree, ctx: { caller } }: S3Call,
  bucket: Attr,
  names: readonly Uint8Array[],
  store: () => Promise<T>,
): Promise<T> {
  try {
    return await store();
  } catch (thrown) {
    // The client may be gone, so its signal does not count. It is told the first error.
    await removeImplicit({ tree, ctx: { caller } }, bucket, names).catch(() => undefined);
    throw thrown;
  }
}

import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { lookupOnWay, type Place, resolve } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { treePath } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { S3Error } from '../errors.ts';

/**
 * Names of the directories that are buckets. The reserved ones of this gateway begin with a dot.
 */
export const isBucketName = (name: string): boolean => /^[A-Za-z0-9][A-Za-z0-9._-]{0,254}$/.test(name);

/** The owner of everything in the answers. Access keys have no identity of S3. */
export const OWNER = { ID: 'ringfs', DisplayName: 'ringfs' } as const;

/** The directory whose subdirectories are the buckets. */
export async function bucketsRoot(tree: Tree, root: string, signal?: AbortSignal): Promise<Attr> {
  const { attr } = await resolve(tree, treePath(root), { followLast: true, isWay: true }, signal);
  if (attr !== undefined && isDirectory(attr)) return attr;
  throw new S3Error(
    'NoSuchBucket',
    `the folder of the buckets, ${root}, does not exist; create it, or correct --s3-root`,
  );
}

/** The entry of a bucket, which may not exist, as from `lookupOnWay`. Throws InvalidBucketName. */
export async function findBucket(
  tree: Tree,
  root: string,
  name: string,
  signal?: AbortSignal,
): Promise<Place> {
  if (!isBucketName(name)) {
    throw new S3Error(
      'InvalidBucketName',
      'a bucket name consists of letters, digits, dots, hyphens and underscores',
    );
  }
  const entry = { parent: (await bucketsRoot(tree, root, signal)).ino as Ino, name: Buffer.from(name) };
  return { entry, attr: await lookupOnWay(tree.meta, entry.parent, entry.name, signal) };
}

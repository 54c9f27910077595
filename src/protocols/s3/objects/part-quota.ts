import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import { namesBelow } from '../../../core/namespace/paths/names.ts';
import { chargedBytes } from '../../../core/namespace/reservations.ts';
import type { S3Call } from '../call.ts';
import { existingPath, repeatingRemoved } from './directories.ts';
import { bucketUploads, type Upload } from './uploads.ts';

/**
 * Throws FsError EDQUOT unless the unfinished parts and `moreBytes` fit into the quotas of the
 * bucket and of the directories of the key. The leader cannot count the parts there: they lie
 * outside the bucket, so that the finished object needs no room beside them.
 */
export async function checkPartsFit(call: S3Call, moreBytes: number): Promise<void> {
  if (call.context.lenient === true) return;
  const { names } = call.path();
  const bucket = await call.bucket();
  const found = (await repeatingRemoved(() => existingPath(call, bucket, names))).map(({ attr }) => attr);
  const directories = [bucket, ...found.filter(isDirectory)].map(({ ino }) => ino);
  const replaced = found[names.length - 1];
  const replacedBytes = replaced === undefined ? 0 : chargedBytes(replaced);
  const rooms = (await call.tree.meta.settings?.roomsOver(directories.at(-1)!, call.ctx.signal)) ?? [];
  for (const { ino, freeBytes } of rooms) {
    const depth = directories.indexOf(ino);
    if (depth < 0 || freeBytes === undefined) continue;
    const uploads = (await bucketUploads(call)).filter(
      ({ key }) => namesBelow(names.slice(0, depth), splitNames(key)) !== undefined,
    );
    if ((await bytesOf(call, uploads)) + moreBytes > freeBytes + replacedBytes) {
      throw new FsError(
        'EDQUOT',
        'objects and unfinished uploads use up the quota of bytes of the directory',
      );
    }
  }
}

async function bytesOf({ tree, ctx }: S3Call, uploads: readonly Upload[]): Promise<number> {
  let sum = 0;
  for (let at = 0; at < uploads.length; at += READDIR_ENTRIES_MAX) {
    const inos = uploads.slice(at, at + READDIR_ENTRIES_MAX).map(({ attr }) => attr.ino as Ino);
    for (const { bytes } of (await unchecked(tree).meta.usage?.(inos, false, ctx.signal))?.usages ?? []) {
      sum += bytes;
    }
  }
  return sum;
}

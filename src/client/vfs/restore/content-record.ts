import { fromBinary, toBinary } from '../../../base/bytes.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import * as op from '../op.ts';
import type { NewInode, OpQueue } from './op-queue.ts';

/** The extended attribute with the ETag of an S3 object. It holds for one data version of one inode. */
export const CONTENT_RECORD = 'user.s3.content';

/** Gives a copy one extended attribute of `original`. The content of the copy must be queued before. */
export async function copyXattr(
  queue: OpQueue,
  original: Attr,
  { name, value }: { readonly name: Uint8Array; readonly value: Uint8Array },
  copy: NewInode,
): Promise<void> {
  const plain = { name, flags: 0, clearSgid: false };
  await queue.add(() => op.setXattr({ ...plain, ino: copy.ino, value }));
  const record = toBinary(name) === CONTENT_RECORD ? validRecord(value, original) : undefined;
  if (record === undefined) return;
  queue.afterCommit(copy, ({ ino, dataVersion: version }) =>
    op.setXattr({ ...plain, ino, value: fromBinary(JSON.stringify({ ...record, version, ino })) }),
  );
}

/** Whether a record describes the content of this file. Old records have no `ino`. */
export const describes = (
  { version, ino }: { readonly version?: unknown; readonly ino?: unknown },
  attr: Attr,
): boolean => version === attr.dataVersion && (ino ?? attr.ino) === attr.ino;

function validRecord(value: Uint8Array, attr: Attr): object | undefined {
  try {
    const record: unknown = JSON.parse(toBinary(value));
    return typeof record === 'object' && record !== null && describes(record, attr) ? record : undefined;
  } catch {
    // A mount can write any bytes there.
    return undefined;
  }
}

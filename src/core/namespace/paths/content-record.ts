import { fromBinary, toBinary } from '../../../base/bytes.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

/**
 * The extended attribute with the ETag of an S3 object. It holds for one data version of one inode.
 */
export const CONTENT_RECORD = 'user.s3.content';
/** Data versions begin at 1. */
export const NO_VERSION = 0;
/** S3 writes no longer record. With a longer one, the changed copy might not fit. */
const RECORD_BYTES_MAX = 1_024;

export const isContentRecord = (name: Uint8Array): boolean => toBinary(name) === CONTENT_RECORD;

/** A record that holds for `copy` if and only if `value` holds for `original`. */
export function recordOfCopy(value: Uint8Array, original: Attr, { ino, dataVersion }: Attr): Uint8Array {
  const record = parsed(value);
  if (record === undefined) return value;
  const version = describes(record, original) ? dataVersion : NO_VERSION;
  return fromBinary(JSON.stringify({ ...record, version, ino }));
}

/** Binds a new record to the present content of a file. One that has a version keeps it. */
export function boundRecord(value: Uint8Array, { ino, dataVersion }: Attr): Uint8Array {
  const record = parsed(value);
  return record === undefined ? value : fromBinary(JSON.stringify({ version: dataVersion, ...record, ino }));
}

/** Whether a record describes the content of this file. Old records have no `ino`. */
export const describes = (
  { version, ino }: { readonly version?: unknown; readonly ino?: unknown },
  attr: Attr,
): boolean => version === attr.dataVersion && (ino ?? attr.ino) === attr.ino;

function parsed(value: Uint8Array): object | undefined {
  if (value.length > RECORD_BYTES_MAX) return undefined;
  try {
    const record: unknown = JSON.parse(toBinary(value));
    return typeof record === 'object' && record !== null ? record : undefined;
  } catch {
    // A mount can write any bytes there.
    return undefined;
  }
}

import type { CacheInvalidation } from '../../../src/ports/file-system.ts';
import { NOTIFY_INVAL_INODE, NOTIFY_STORE, OUT_HEADER_BYTES } from './constants.ts';
import { MessageWriter } from './wire.ts';

/**
 * struct fuse_out_header, with the code of the notice as its error, and struct
 * fuse_notify_inval_inode_out.
 */
export function encodeInvalInode(invalidation: CacheInvalidation): Buffer {
  const length = OUT_HEADER_BYTES + 24;
  return new MessageWriter(Buffer.allocUnsafe(length))
    .u32(length)
    .i32(NOTIFY_INVAL_INODE)
    .u64(0) // a notice answers no request
    .u64(invalidation.ino)
    .i64(invalidation.data ? 0 : -1) // a negative offset: attributes only
    .i64(0).bytes; // from there to the end
}

/** The same with struct fuse_notify_store_out, for `dataBytes` that follow, from offset 0 on. */
export function encodeStore(ino: number, dataBytes: number): Buffer {
  const length = OUT_HEADER_BYTES + 24;
  return new MessageWriter(Buffer.allocUnsafe(length))
    .u32(length + dataBytes)
    .i32(NOTIFY_STORE)
    .u64(0)
    .u64(ino)
    .u64(0)
    .u32(dataBytes)
    .u32(0).bytes;
}

/** Whether a message to the kernel, which begins with these bytes, answers no request. */
export function isNotice(message: Uint8Array): boolean {
  return (
    message.length >= OUT_HEADER_BYTES && message.subarray(8, OUT_HEADER_BYTES).every((byte) => byte === 0)
  );
}

import type { CacheInvalidation, Entry } from '../../../src/ports/file-system.ts';
import {
  NOTIFY_INVAL_ENTRY,
  NOTIFY_INVAL_INODE,
  NOTIFY_PRUNE,
  NOTIFY_STORE,
  OUT_HEADER_BYTES,
} from './constants.ts';
import { MessageWriter } from './wire.ts';

/** struct fuse_out_header, with the code of the notice as its error. It answers no request. */
function notice(code: number, bodyBytes: number, dataBytes = 0): MessageWriter {
  const length = OUT_HEADER_BYTES + bodyBytes;
  return new MessageWriter(Buffer.allocUnsafe(length))
    .u32(length + dataBytes)
    .i32(code)
    .u64(0);
}

/** struct fuse_notify_inval_inode_out. A length of 0 reaches to the end of the file. */
export function encodeInvalPages(ino: number, offset: number, length: number): Buffer {
  return notice(NOTIFY_INVAL_INODE, 24).u64(ino).i64(offset).i64(length).bytes;
}

/** A negative offset drops only the attributes. */
export function encodeInvalInode({ ino, data }: CacheInvalidation): Buffer {
  return encodeInvalPages(ino, data ? 0 : -1, 0);
}

/** struct fuse_notify_inval_entry_out, and the name with its zero byte. */
export function encodeInvalEntry({ parent, name }: Entry): Buffer {
  const out = notice(NOTIFY_INVAL_ENTRY, 16 + name.length + 1);
  return out.u64(parent).u32(name.length).u32(0).raw(name).zeros(1).bytes;
}

/** struct fuse_notify_prune_out, and the node ids. */
export function encodePrune(inos: readonly number[]): Buffer {
  const out = notice(NOTIFY_PRUNE, 16 + 8 * inos.length);
  out.u32(inos.length).zeros(12);
  for (const ino of inos) out.u64(ino);
  return out.bytes;
}

/** struct fuse_notify_store_out, for `dataBytes` that follow. */
export function encodeStore(ino: number, dataBytes: number, offset = 0): Buffer {
  return notice(NOTIFY_STORE, 24, dataBytes).u64(ino).u64(offset).u32(dataBytes).u32(0).bytes;
}

/** Whether a message to the kernel, which begins with these bytes, answers no request. */
export function isNotice(message: Uint8Array): boolean {
  return (
    message.length >= OUT_HEADER_BYTES && message.subarray(8, OUT_HEADER_BYTES).every((byte) => byte === 0)
  );
}

import { ROOT_INO } from '../../../src/base/ids.ts';
import { isRegular, withoutSuidSgid } from '../../../src/base/posix.ts';
import { chargedBytes } from '../../../src/core/namespace/reservations.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { SetAttrRequest, StatFs } from '../../../src/ports/file-system.ts';
import { FATTR, GETATTR_FH } from './constants.ts';
import { MessageWriter, type RequestReader } from './wire.ts';

/** GETATTR, SETATTR, STATX, STATFS, and the attributes that many replies carry. */

/** Time for which the kernel may cache a reply. */
export interface Validity {
  readonly sec: number;
  readonly nsec: number;
}

export function validityOf(milliseconds: number): Validity {
  return { sec: Math.floor(milliseconds / 1000), nsec: Math.round((milliseconds % 1000) * 1_000_000) };
}

export interface Validities {
  readonly entry: Validity;
  readonly attr: Validity;
}

const STAT_BLOCK_BYTES = 512;
/** st_blksize: the buffer size that stdio and others use for a file. */
const PREFERRED_IO_BYTES = 64 * 1024;

/** sizeof(struct fuse_attr). */
const ATTR_BYTES = 88;
/** sizeof(struct fuse_entry_out). */
export const ENTRY_BYTES = 40 + ATTR_BYTES;
/** sizeof(struct fuse_attr_out). */
const ATTR_OUT_BYTES = 16 + ATTR_BYTES;

/** struct fuse_attr. */
function putAttr(out: MessageWriter, attr: Attr): void {
  out
    .u64(attr.ino)
    .u64(attr.size)
    .u64(Math.ceil(chargedBytes(attr) / STAT_BLOCK_BYTES))
    .i64(attr.atimeSec)
    .i64(attr.mtimeSec)
    .i64(attr.ctimeSec)
    .u32(attr.atimeNsec)
    .u32(attr.mtimeNsec)
    .u32(attr.ctimeNsec)
    .u32(attr.mode)
    .u32(attr.nlink)
    .u32(attr.uid)
    .u32(attr.gid)
    .u32(attr.rdev)
    .u32(PREFERRED_IO_BYTES)
    .u32(0); // flags
}

/**
 * Generation number in a file handle (name_to_handle_at(2)). A cluster never reuses an inode
 * number. But after a restore from a backup, it assigns the numbers of later files again. The time
 * of birth tells the two files apart. The kernel expects 0 for the root.
 */
function generationOf(nodeId: number, { btimeSec, btimeNsec }: Attr): number {
  return nodeId === ROOT_INO ? 0 : (Math.imul(btimeSec, 1_000_000_007) + btimeNsec) >>> 0;
}

/**
 * A write clears setuid and setgid bits, and its reply has no attributes. So the kernel asks for
 * the attributes of such files each time.
 */
function attrValidity(attr: Attr, { attr: validity }: Validities): Validity {
  return isRegular(attr) && withoutSuidSgid(attr.mode) !== attr.mode ? validityOf(0) : validity;
}

/** struct fuse_entry_out. */
export function putEntry(out: MessageWriter, attr: Attr, validities: Validities, nodeId = attr.ino): void {
  const validity = attrValidity(attr, validities);
  out
    .u64(nodeId)
    .u64(generationOf(nodeId, attr))
    .u64(validities.entry.sec)
    .u64(validity.sec)
    .u32(validities.entry.nsec)
    .u32(validity.nsec);
  putAttr(out, attr);
}

/** The reply to GETATTR and SETATTR: struct fuse_attr_out. */
export function encodeAttr(attr: Attr, validities: Validities): Buffer {
  const out = MessageWriter.reply(ATTR_OUT_BYTES);
  const validity = attrValidity(attr, validities);
  out.u64(validity.sec).u32(validity.nsec).u32(0);
  putAttr(out, attr);
  return out.bytes;
}

/** sizeof(struct fuse_statx_out). */
const STATX_OUT_BYTES = 32 + 256;
/** Bits of `stx_mask` in statx(2). */
const STATX_BASIC_STATS = 0x7ff;
const STATX_BTIME = 0x800;

/**
 * The reply to STATX: struct fuse_statx_out. Linux 6.6 and later ask for it to get the birth time.
 */
export function encodeStatx(attr: Attr, validities: Validities): Buffer {
  const validity = attrValidity(attr, validities);
  const hasBirthTime = attr.btimeSec !== 0 || attr.btimeNsec !== 0;
  const out = MessageWriter.reply(STATX_OUT_BYTES).u64(validity.sec).u32(validity.nsec).zeros(20);
  out.u32(STATX_BASIC_STATS | (hasBirthTime ? STATX_BTIME : 0)).u32(PREFERRED_IO_BYTES);
  out.u64(0); // attributes
  out
    .u32(attr.nlink)
    .u32(attr.uid)
    .u32(attr.gid)
    .u16(attr.mode & 0xffff)
    .u16(0);
  out
    .u64(attr.ino)
    .u64(attr.size)
    .u64(Math.ceil(chargedBytes(attr) / STAT_BLOCK_BYTES));
  out.u64(0); // attributes_mask
  out.i64(attr.atimeSec).u32(attr.atimeNsec).u32(0);
  out.i64(attr.btimeSec).u32(attr.btimeNsec).u32(0);
  out.i64(attr.ctimeSec).u32(attr.ctimeNsec).u32(0);
  out.i64(attr.mtimeSec).u32(attr.mtimeNsec).u32(0);
  // Major and minor number, from the kernel's encoding in 32 bits (new_decode_dev).
  out.u32((attr.rdev >>> 8) & 0xfff).u32((attr.rdev & 0xff) | ((attr.rdev >>> 12) & 0xfff00));
  return out.zeros(120).bytes;
}

/** struct fuse_getattr_in: the handle of fstat(2), if that was the call. */
export function decodeGetattr(body: RequestReader): number | undefined {
  const flags = body.u32();
  body.skip(4);
  return (flags & GETATTR_FH) !== 0 ? body.id() : undefined;
}

export interface SetattrMessage {
  readonly handle: number | undefined;
  readonly request: SetAttrRequest;
}

/** struct fuse_setattr_in. */
export function decodeSetattr(body: RequestReader): SetattrMessage {
  const valid = body.u32();
  body.skip(4);
  const has = (bit: number): boolean => (valid & bit) !== 0;
  let handle: number | undefined;
  if (has(FATTR.FH)) handle = body.id();
  else body.skip(8);
  const size = body.u64();
  body.skip(8); // lock_owner
  const [atimeSec, mtimeSec, ctimeSec] = [body.i64(), body.i64(), body.i64()];
  const [atimeNsec, mtimeNsec, ctimeNsec] = [body.u32(), body.u32(), body.u32()];
  const mode = body.u32();
  body.skip(4);
  const [uid, gid] = [body.u32(), body.u32()];
  const request: SetAttrRequest = {
    ...(has(FATTR.MODE) && { mode: mode & 0o7777 }),
    ...(has(FATTR.UID) && { uid }),
    ...(has(FATTR.GID) && { gid }),
    ...(has(FATTR.SIZE) && { size }),
    ...(has(FATTR.ATIME) && {
      atime: has(FATTR.ATIME_NOW) ? ('now' as const) : { sec: atimeSec, nsec: atimeNsec },
    }),
    ...(has(FATTR.MTIME) && {
      mtime: has(FATTR.MTIME_NOW) ? ('now' as const) : { sec: mtimeSec, nsec: mtimeNsec },
    }),
    ...(has(FATTR.CTIME) && { ctime: { sec: ctimeSec, nsec: ctimeNsec } }),
    ...(has(FATTR.KILL_SUIDGID) && { clearSuidSgid: true }),
  };
  return { handle, request };
}

/** struct fuse_statfs_out. */
export function encodeStatfs(statfs: StatFs): Buffer {
  const available = Math.floor(statfs.availableBytes / statfs.blockSizeBytes);
  return MessageWriter.reply(80)
    .u64(Math.floor(statfs.totalBytes / statfs.blockSizeBytes))
    .u64(available)
    .u64(available)
    .u64(statfs.files)
    .u64(statfs.filesFree)
    .u32(statfs.blockSizeBytes)
    .u32(statfs.nameBytesMax)
    .u32(statfs.blockSizeBytes)
    .zeros(28).bytes;
}

import { FsError } from '../../../src/base/errno.ts';
import { NAME_BYTES_MAX } from '../../../src/base/limits.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { ENTRY_BYTES, putEntry, type Validities, type Validity } from './attributes.ts';
import { MalformedRequest, MessageWriter, type RequestReader } from './wire.ts';

/**
 * LOOKUP, FORGET, and all requests that create, rename or remove a directory entry, except CREATE.
 */

const SLASH = 0x2f;
const DOT = 0x2e;

/**
 * A name in a directory. The kernel allows 1,024 bytes, and file systems 255 (ENAMETOOLONG). The
 * kernel resolves `.` and `..`, and sends them only with LOOKUP.
 */
export function decodeName(body: RequestReader): Buffer {
  const name = decodeLookup(body);
  if (typeof name === 'string') throw new MalformedRequest('name that is . or ..');
  return name;
}

/**
 * The name in a LOOKUP. `self` and `parent` are `.` and `..`. The kernel sends them if it has a
 * file handle, but lacks the inode or its directory (EXPORT_SUPPORT).
 */
export function decodeLookup(body: RequestReader): Buffer | 'self' | 'parent' {
  const name = body.cstring();
  if (name.length > NAME_BYTES_MAX) throw new FsError('ENAMETOOLONG');
  for (let at = 0; at < name.length; at++) {
    if (name[at] === SLASH) throw new MalformedRequest('name with a slash');
  }
  if (name[0] !== DOT || name.length > 2) return name;
  if (name.length === 1) return 'self';
  return name[1] === DOT ? 'parent' : name;
}

/** The reply to LOOKUP, MKNOD, MKDIR, SYMLINK and LINK: struct fuse_entry_out. */
export function encodeEntry(attr: Attr, validities: Validities, nodeId?: number): Buffer {
  const out = MessageWriter.reply(ENTRY_BYTES);
  putEntry(out, attr, validities, nodeId);
  return out.bytes;
}

/**
 * The reply to LOOKUP of a name that is not there, where the kernel may remember that: inode number
 * 0.
 */
export function encodeAbsentEntry(validity: Validity): Buffer {
  return MessageWriter.reply(ENTRY_BYTES)
    .zeros(16)
    .u64(validity.sec)
    .u64(0)
    .u32(validity.nsec)
    .zeros(ENTRY_BYTES - 36).bytes;
}

/** struct fuse_forget_in. */
export function decodeForget(body: RequestReader): number {
  return body.id();
}

/** struct fuse_batch_forget_in and its list. */
export function decodeBatchForget(body: RequestReader): { nodeId: number; count: number }[] {
  const count = body.u32();
  body.skip(4);
  if (count * 16 > body.remaining) throw new MalformedRequest(`${count} forgets do not fit the request`);
  const out: { nodeId: number; count: number }[] = [];
  for (let i = 0; i < count; i++) out.push({ nodeId: body.id(), count: body.id() });
  return out;
}

export interface MakeMessage {
  readonly mode: number;
  /**
   * Umask of the caller. Without DONT_MASK the kernel has already applied it to `mode`, and a
   * second time changes nothing.
   */
  readonly umask: number;
  readonly name: Buffer;
}

/** struct fuse_mknod_in and the name. */
export function decodeMknod(body: RequestReader): MakeMessage & { readonly rdev: number } {
  const [mode, rdev, umask] = [body.u32(), body.u32(), body.u32()];
  body.skip(4);
  return { mode, rdev, umask, name: decodeName(body) };
}

/** struct fuse_mkdir_in and the name. */
export function decodeMkdir(body: RequestReader): MakeMessage {
  const [mode, umask] = [body.u32(), body.u32()];
  return { mode: mode & 0o7777, umask, name: decodeName(body) };
}

export function decodeSymlink(body: RequestReader): { name: Buffer; target: Buffer } {
  const name = decodeName(body);
  return { name, target: body.cstring() };
}

/** struct fuse_link_in and the name. */
export function decodeLink(body: RequestReader): { oldNodeId: number; name: Buffer } {
  return { oldNodeId: body.id(), name: decodeName(body) };
}

export interface RenameMessage {
  readonly newParent: number;
  readonly flags: number;
  readonly name: Buffer;
  readonly newName: Buffer;
}

/** struct fuse_rename_in and two names. */
export function decodeRename(body: RequestReader): RenameMessage {
  return { newParent: body.id(), flags: 0, name: decodeName(body), newName: decodeName(body) };
}

/** struct fuse_rename2_in and two names. */
export function decodeRename2(body: RequestReader): RenameMessage {
  const [newParent, flags] = [body.id(), body.u32()];
  body.skip(4);
  return { newParent, flags, name: decodeName(body), newName: decodeName(body) };
}

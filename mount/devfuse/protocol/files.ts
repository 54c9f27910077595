import { constants } from 'node:fs';
import { O_DIRECT } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { ENTRY_BYTES, putEntry, type Validities } from './attributes.ts';
import { FSYNC_DATA_ONLY, OPEN_KILL_SUIDGID, WRITE_CACHE, WRITE_KILL_SUIDGID } from './constants.ts';
import { decodeName } from './entries.ts';
import { MessageWriter, type RequestReader } from './wire.ts';

/** CREATE, and requests on open files. */

/**
 * Flags of open(2) with the values of base/posix.ts. The kernel passes those of its architecture.
 * On arm64, O_DIRECT is 0o200000, and 0o40000 is O_DIRECTORY. The other flags in use are the same.
 */
export function portableOpenFlags(flags: number, nativeDirect = constants.O_DIRECT): number {
  return ((flags & ~(O_DIRECT | nativeDirect)) | ((flags & nativeDirect) === 0 ? 0 : O_DIRECT)) >>> 0;
}

export interface OpenMessage {
  readonly flags: number;
  readonly killSuidSgid: boolean;
}

/** struct fuse_open_in, also for OPENDIR. */
export function decodeOpen(body: RequestReader): OpenMessage {
  return { flags: portableOpenFlags(body.u32()), killSuidSgid: (body.u32() & OPEN_KILL_SUIDGID) !== 0 };
}

export interface CreateMessage {
  readonly flags: number;
  readonly mode: number;
  readonly umask: number;
  /** Applies if the file exists already and is truncated. */
  readonly killSuidSgid: boolean;
  readonly name: Buffer;
}

/** struct fuse_create_in and the name. */
export function decodeCreate(body: RequestReader): CreateMessage {
  const [flags, mode, umask] = [portableOpenFlags(body.u32()), body.u32(), body.u32()];
  const killSuidSgid = (body.u32() & OPEN_KILL_SUIDGID) !== 0;
  return { flags, mode: mode & 0o7777, umask, killSuidSgid, name: decodeName(body) };
}

/** TMPFILE: struct fuse_create_in, and a name without a meaning. The reply is that of CREATE. */
export function decodeTmpfile(body: RequestReader): Omit<CreateMessage, 'name' | 'killSuidSgid'> {
  const [flags, mode, umask] = [portableOpenFlags(body.u32()), body.u32(), body.u32()];
  body.skip(4);
  return { flags, mode: mode & 0o7777, umask };
}

/** The reply to OPEN and OPENDIR: struct fuse_open_out. */
export function encodeOpen(handle: number, openFlags: number): Buffer {
  return MessageWriter.reply(16).u64(handle).u32(openFlags).u32(0).bytes;
}

/** struct fuse_entry_out and struct fuse_open_out. */
export function encodeCreate(attr: Attr, validities: Validities, handle: number, openFlags: number): Buffer {
  const out = MessageWriter.reply(ENTRY_BYTES + 16);
  putEntry(out, attr, validities);
  return out.u64(handle).u32(openFlags).u32(0).bytes;
}

export interface ReadMessage {
  readonly handle: number;
  readonly offset: number;
  readonly size: number;
}

/** struct fuse_read_in, also for READDIR and READDIRPLUS, where the offset is a cookie. */
export function decodeRead(body: RequestReader): ReadMessage {
  return { handle: body.id(), offset: body.u64(), size: body.u32() };
}

export interface WriteMessage {
  readonly handle: number;
  readonly offset: number;
  /** Flags of open(2). Not valid for writes from the page cache. */
  readonly openFlags: number;
  readonly killSuidSgid: boolean;
  /** The kernel writes back mapped pages, and may use any handle of the file for that. */
  readonly fromPageCache: boolean;
  /** A part of the buffer of the request. */
  readonly data: Buffer;
}

/** struct fuse_write_in and the data. */
export function decodeWrite(body: RequestReader): WriteMessage {
  const [handle, offset, size, flags] = [body.id(), body.u64(), body.u32(), body.u32()];
  body.skip(8); // lock_owner
  const openFlags = body.u32();
  body.skip(4);
  return {
    handle,
    offset,
    openFlags,
    killSuidSgid: (flags & WRITE_KILL_SUIDGID) !== 0,
    fromPageCache: (flags & WRITE_CACHE) !== 0,
    data: body.bytes(size),
  };
}

/** struct fuse_write_out. */
export function encodeWrite(written: number): Buffer {
  return MessageWriter.reply(8).u32(written).u32(0).bytes;
}

/** struct fuse_fsync_in, also for FSYNCDIR. */
export function decodeFsync(body: RequestReader): { handle: number; dataOnly: boolean } {
  return { handle: body.id(), dataOnly: (body.u32() & FSYNC_DATA_ONLY) !== 0 };
}

/** struct fuse_flush_in. */
export function decodeFlush(body: RequestReader): { handle: number; lockOwner: bigint } {
  const handle = body.id();
  body.skip(8); // unused
  return { handle, lockOwner: body.big() };
}

/**
 * The handle, the first field of struct fuse_release_in. The lock owner in it is not needed,
 * because the file system releases all locks of a handle that is gone.
 */
export function decodeHandle(body: RequestReader): number {
  return body.id();
}

import { FUSE_MAJOR, FUSE_MINOR, FUSE_MINOR_MIN, INIT_FLAG, INIT_FLAG2, PAGE_BYTES } from './constants.ts';
import { MalformedRequest, MessageWriter, type RequestReader } from './wire.ts';

export interface InitRequest {
  readonly major: number;
  readonly minor: number;
  readonly maxReadahead: number;
  readonly flags: number;
  /** 0 if the kernel lacks INIT_EXT. */
  readonly flags2: number;
}

export interface InitOptions {
  readonly maxWriteBytes: number;
  readonly maxReadaheadBytes: number;
  /** Simultaneous requests that the kernel sends on its own: read-ahead, direct I/O, releases. */
  readonly maxBackground: number;
  readonly congestionThreshold: number;
  /**
   * Pass locks to the file system. Otherwise the kernel keeps them for this mount alone. Default
   * false.
   */
  readonly remoteLocks?: boolean;
  /** The file system checks permissions, and the kernel does not. Default false. */
  readonly ownPermissions?: boolean;
}

/** The negotiated protocol. */
export interface Negotiated {
  readonly minor: number;
  readonly flags: number;
  readonly flags2: number;
  readonly maxWriteBytes: number;
  readonly maxPages: number;
  readonly maxReadaheadBytes: number;
}

/** What the handlers must know of the negotiation. */
export interface Features extends Pick<Negotiated, 'flags' | 'flags2'> {
  /** The version of FUSE that the kernel has offered. */
  readonly kernelMinor: number;
}

/** Pages per request without MAX_PAGES. */
const MAX_PAGES_DEFAULT = 32;

/**
 * Two flags are left out on purpose. WRITEBACK_CACHE keeps written data in the kernel, where other
 * mounts cannot see it. AUTO_INVAL_DATA drops the page cache after every write of this mount;
 * notices already report the changes of other clients.
 */
const WANTED =
  INIT_FLAG.ASYNC_READ |
  INIT_FLAG.ATOMIC_O_TRUNC |
  INIT_FLAG.EXPORT_SUPPORT |
  INIT_FLAG.BIG_WRITES |
  INIT_FLAG.DO_READDIRPLUS |
  INIT_FLAG.READDIRPLUS_AUTO |
  INIT_FLAG.ASYNC_DIO |
  INIT_FLAG.PARALLEL_DIROPS |
  INIT_FLAG.MAX_PAGES |
  INIT_FLAG.HANDLE_KILLPRIV_V2 |
  INIT_FLAG.INIT_EXT;
const WANTED2 = INIT_FLAG2.DIRECT_IO_ALLOW_MMAP | INIT_FLAG2.HAS_SYNCFS;

/**
 * Flags for access lists, all or none. POSIX_ACL makes the kernel enforce the lists. SETXATTR_EXT
 * tells whether setting a list clears the setgid bit; Linux before 5.13 cannot tell. With DONT_MASK
 * the file system applies the umask, because only it knows whether the directory has a default
 * list, which replaces the umask.
 */
const ACCESS_LISTS = INIT_FLAG.POSIX_ACL | INIT_FLAG.SETXATTR_EXT | INIT_FLAG.DONT_MASK;

/** Access lists are enforced: by the kernel, or without POSIX_ACL by the file system. */
export function hasAccessLists({ flags }: Pick<Negotiated, 'flags'>): boolean {
  return ((flags | INIT_FLAG.POSIX_ACL) & ACCESS_LISTS) === ACCESS_LISTS;
}

const REMOTE_LOCKS = INIT_FLAG.POSIX_LOCKS | INIT_FLAG.FLOCK_LOCKS;

/** struct fuse_init_in. Only newer kernels send the fields after `flags`. */
export function decodeInit(body: RequestReader): InitRequest {
  const [major, minor, maxReadahead, flags] = [body.u32(), body.u32(), body.u32(), body.u32()];
  const extended = (flags & INIT_FLAG.INIT_EXT) !== 0 && body.remaining >= 4;
  return { major, minor, maxReadahead, flags, flags2: extended ? body.u32() : 0 };
}

/**
 * Undefined if the kernel has a newer major version; it will ask again with ours. Throws
 * MalformedRequest if the kernel is too old.
 */
export function negotiate(request: InitRequest, options: InitOptions): Negotiated | undefined {
  if (request.major > FUSE_MAJOR) return undefined;
  if (request.major < FUSE_MAJOR || request.minor < FUSE_MINOR_MIN) {
    throw new MalformedRequest(
      `the kernel has FUSE ${request.major}.${request.minor}, but ${FUSE_MAJOR}.${FUSE_MINOR_MIN} or newer is needed, which came with Linux 5.10`,
    );
  }
  const offersLists = (request.flags & ACCESS_LISTS) === ACCESS_LISTS;
  // POSIX_ACL implies default_permissions.
  const lists = options.ownPermissions === true ? ACCESS_LISTS & ~INIT_FLAG.POSIX_ACL : ACCESS_LISTS;
  const wanted = WANTED | (offersLists ? lists : 0) | (options.remoteLocks === true ? REMOTE_LOCKS : 0);
  const flags = request.flags & wanted;
  const hasMaxPages = (flags & INIT_FLAG.MAX_PAGES) !== 0;
  const maxPages = hasMaxPages ? Math.ceil(options.maxWriteBytes / PAGE_BYTES) : MAX_PAGES_DEFAULT;
  return {
    minor: Math.min(request.minor, FUSE_MINOR),
    flags,
    flags2: WANTED2 & request.flags2,
    maxWriteBytes: Math.min(options.maxWriteBytes, maxPages * PAGE_BYTES),
    maxPages,
    maxReadaheadBytes: options.maxReadaheadBytes,
  };
}

/** struct fuse_init_out. Without `negotiated`, it only has our version. */
export function encodeInit(negotiated: Negotiated | undefined, options: InitOptions): Buffer {
  const out = MessageWriter.reply(64);
  if (negotiated === undefined) return out.u32(FUSE_MAJOR).u32(FUSE_MINOR).zeros(56).bytes;
  out
    .u32(FUSE_MAJOR)
    .u32(negotiated.minor)
    .u32(negotiated.maxReadaheadBytes)
    .u32(negotiated.flags >>> 0)
    .u16(options.maxBackground)
    .u16(options.congestionThreshold)
    .u32(negotiated.maxWriteBytes)
    .u32(1) // time granularity: 1 ns
    .u16((negotiated.flags & INIT_FLAG.MAX_PAGES) !== 0 ? negotiated.maxPages : 0)
    .u16(0) // map_alignment
    .u32(negotiated.flags2)
    .zeros(28);
  return out.bytes;
}

import type { ErrnoName } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import type { Pins } from '../../../src/base/pins.ts';
import type { FileSystem, OpContext } from '../../../src/ports/file-system.ts';
import type { ReplyUpdate, Update } from '../attributes/updates.ts';
import type { KernelCaches } from '../kernel-caches.ts';
import type { SyncPatience } from '../patient-sync.ts';
import type { Validities } from '../protocol/attributes.ts';
import type { RequestReader } from '../protocol/wire.ts';

/** One request to a handler. */
export interface Request {
  readonly ino: Ino;
  /** The kernel's name for `ino`. It differs for the alias of a moved directory. */
  readonly nodeId: number;
  /** The kernel's number for this request. */
  readonly unique: number;
  readonly update: ReplyUpdate;
  /** `ctx.signal` is aborted if the caller is interrupted. After the reply, it serves others. */
  readonly ctx: OpContext;
  /** The fields after the header. Valid until the handler's promise settles. */
  readonly body: RequestReader;
}

export interface Reply {
  /** Space for the header, and the body. */
  readonly message: Buffer;
  /** Data after the body. */
  readonly data?: readonly Uint8Array[];
  /** Released once the kernel has copied `data`. */
  readonly pins?: Pins;
  /**
   * Called if the reply could not be delivered. Releases references and handles that the reply has.
   */
  readonly undelivered?: () => void;
}

/** A reply, or an error that is too frequent for an exception. */
export type Answer = Reply | ErrnoName;

export interface HandlerContext extends KernelCaches {
  readonly fileSystem: FileSystem;
  /** For attributes, and for names that the kernel must ask for each time. */
  readonly validities: Validities;
  /** HANDLE_KILLPRIV_V2 is on: this process has to clear setuid and setgid bits. */
  readonly clearsSuidSgid: boolean;
  /** The kernel enforces access lists, and this process applies the umask. */
  readonly accessLists: boolean;
  /** A write with FOPEN_DIRECT_IO drops the cached pages that it overlaps, see openFlags(). */
  readonly hasCoherentDirectIo: boolean;
  /** Of a hard mount. */
  readonly syncPatience?: SyncPatience | undefined;
  /** After a takeover: see resumeKernelCaches(). */
  readonly resumed?: Update;
  /** Fills the kernel's pages of a file at once. It waits for their locks. False: it has failed. */
  readonly storePages: (ino: Ino, content: readonly Uint8Array[]) => boolean;
}

/** Only requests that create something contain a umask. */
export function withUmask({ caller, signal, call }: OpContext, umask: number): OpContext {
  return { caller: { uid: caller.uid, gid: caller.gid, pid: caller.pid, umask }, signal, call };
}

/**
 * Decodes a request, calls the file system, and encodes the reply. Throws FsError, or
 * MalformedRequest for an invalid request.
 */
export type Handler = (request: Request, context: HandlerContext) => Answer | Promise<Answer>;

import { isRegular } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Revalidation } from './revalidation.ts';
import type { Update } from './updates.ts';

/** Equal to no size, mode or id. */
export const UNKNOWN = -1;

/** One inode of the kernel. Its **values** are the attributes on which the kernel itself acts. */
export class CachedInode {
  readonly ino: number;
  /** 0 unless it is a regular file. */
  size: number = UNKNOWN;
  #mode: number = UNKNOWN;
  uid: number = UNKNOWN;
  #gid: number = UNKNOWN;
  /** The number of resets of the whole cache that this inode has followed. */
  resets: number;
  /** Whether the kernel may have filled a page since the last notice about pages. */
  hasPages: boolean;
  /** When the kernel was last told of rights that another mount has changed. */
  rightsToldMs: number | undefined;
  /** The last reply that had a validity. */
  lastKept: Update | undefined;
  /** The last write or SETATTR. The lock of the inode keeps these in sequence. */
  lastChange: Update | undefined;
  /** Undefined: the kernel has the current values, under a lease. */
  revalidation: Revalidation | undefined;

  constructor(ino: number, resets: number, attr?: Attr) {
    this.ino = ino;
    this.resets = resets;
    this.hasPages = attr !== undefined && isRegular(attr);
    if (attr !== undefined) this.take(attr);
  }

  hasRightsOf({ mode, uid, gid }: Attr): boolean {
    return mode === this.#mode && uid === this.uid && gid === this.#gid;
  }

  hasValuesOf(attr: Attr): boolean {
    return sizeOf(attr) === this.size && this.hasRightsOf(attr);
  }

  take(attr: Attr): void {
    this.size = sizeOf(attr);
    this.#mode = attr.mode;
    this.uid = attr.uid;
    this.#gid = attr.gid;
  }
}

const sizeOf = (attr: Attr): number => (isRegular(attr) ? attr.size : 0);

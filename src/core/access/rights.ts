import { assert } from '../../base/assert.ts';
import { toBinary } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Instant } from '../../base/instant.ts';
import {
  fileType,
  isDirectory,
  isRegular,
  O_ACCMODE,
  O_NOATIME,
  O_RDONLY,
  O_TRUNC,
  O_WRONLY,
  RENAME_EXCHANGE,
  S_IFBLK,
  S_IFCHR,
  S_ISGID,
  S_ISVTX,
  S_IXGRP,
  withoutSuidSgid,
} from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { aclKindOf, parseAcl } from '../namespace/posix-acl.ts';
import { permits, R_OK, W_OK, X_OK } from './permission.ts';
import type { Identity } from './person.ts';

/** The kernel adds this flag to the open of execve(2). */
const FMODE_EXEC = 0o40;

export const isTrustedXattr = (name: Uint8Array): boolean => toBinary(name).startsWith('trusted.');

/** Where the checks read the tree. None of these reads is checked itself. */
export interface Inodes {
  getattr(ino: Ino): Promise<Attr>;
  lookup(parent: Ino, name: Uint8Array): Promise<Attr | undefined>;
  /** The value of the attribute. It is asked only of inodes with `hasAccessAcl`. */
  accessList(ino: Ino): Promise<Uint8Array | undefined>;
  /** Whether the user may get to the inode. Without it, the walk to the inode was checked. */
  readonly reaches?: ((attr: Attr, rights: Rights) => boolean | Promise<boolean>) | undefined;
  /** Only in the past: whether later changes leave the user the content or the entries. */
  admits?(ino: Ino): Promise<boolean>;
  /** Only in the past: whether the user has lost an attribute, because it was changed since. */
  hidesXattr?(ino: Ino, name: Uint8Array): Promise<boolean>;
}

interface Entry {
  readonly parent: Ino;
  readonly name: Uint8Array;
}

interface AttrChange {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly size?: number;
  readonly atime?: Instant | 'now';
  readonly mtime?: Instant | 'now';
  readonly clearSuidSgid?: boolean;
}

/**
 * The checks that Linux makes for a user without capabilities, for one request. A method with the
 * name of an operation throws FsError if the user may not run it.
 */
export class Rights {
  readonly #inodes: Inodes;
  readonly #user: Identity;
  /** An earlier worker has admitted the request. Its own effect may have taken the rights since. */
  #isAdmitted: boolean;

  constructor(inodes: Inodes, user: Identity, isAdmitted = false) {
    assert(user.uid !== 0, 'root needs no checks');
    this.#inodes = inodes;
    this.#user = user;
    this.#isAdmitted = isAdmitted;
  }

  /** `wanted` has the bits of access(2). With 0, the inode only has to be within reach. */
  async access(ino: Ino, wanted: number): Promise<Attr> {
    const attr = await this.#inodes.getattr(ino);
    const reaches = this.#isAdmitted || (this.#inodes.reaches?.(attr, this) ?? true);
    if (reaches !== true && !(await reaches)) throw new FsError('EACCES');
    await this.#require(attr, wanted);
    return attr;
  }

  async open(ino: Ino, flags: number): Promise<Attr> {
    // A CREATE was admitted only to its directory, and may find a file there now.
    this.#isAdmitted = false;
    const mode = flags & O_ACCMODE;
    const reads = mode === O_WRONLY ? 0 : R_OK;
    const writes = mode === O_RDONLY && (flags & O_TRUNC) === 0 ? 0 : W_OK;
    const attr = await this.access(ino, (flags & FMODE_EXEC) === 0 ? reads | writes : X_OK);
    if ((flags & O_NOATIME) !== 0) this.#requireOwner(attr);
    return attr;
  }

  /** Returns the mode that a new file may have. */
  async make(parent: Ino, mode: number, rdev = 0): Promise<number> {
    const directory = await this.access(parent, W_OK | X_OK);
    // The character device 0:0 is a whiteout, which needs no privilege.
    if (fileType({ mode }) === S_IFBLK || (fileType({ mode }) === S_IFCHR && rdev !== 0)) {
      throw new FsError('EPERM', 'only root makes devices');
    }
    const inheritsGroup = (directory.mode & S_ISGID) !== 0;
    return inheritsGroup && (mode & S_IXGRP) !== 0 ? this.#modeInGroup(mode, directory.gid) : mode;
  }

  /** As with fs.protected_hardlinks (proc_sys_fs(5)). */
  async link(ino: Ino, parent: Ino): Promise<void> {
    const attr = await this.access(ino, 0);
    const isPlain = isRegular(attr) && withoutSuidSgid(attr.mode) === attr.mode;
    if (!isPlain || !(await this.permits(attr, R_OK | W_OK))) this.#requireOwner(attr);
    await this.access(parent, W_OK | X_OK);
  }

  /** Returns the inode of the name, if there is one. */
  async remove({ parent, name }: Entry): Promise<Attr | undefined> {
    const directory = await this.access(parent, W_OK | X_OK);
    const attr = await this.#inodes.lookup(parent, name);
    if (attr === undefined) return undefined;
    if ((directory.mode & S_ISVTX) !== 0 && directory.uid !== this.#user.uid) this.#requireOwner(attr);
    return attr;
  }

  async rename(from: Entry, to: Entry, flags: number): Promise<void> {
    const [source, target] = [await this.remove(from), await this.remove(to)];
    if (from.parent === to.parent) return;
    // A directory with a new parent gets a new `..` entry.
    for (const moved of (flags & RENAME_EXCHANGE) === 0 ? [source] : [source, target]) {
      if (moved !== undefined && isDirectory(moved)) await this.#require(moved, W_OK);
    }
  }

  /** Returns the change that the user gets. `isOpen`: the call is ftruncate(2). */
  async setattr<T extends AttrChange>(ino: Ino, request: T, isOpen: boolean): Promise<T> {
    const { mode, size, atime, mtime } = request;
    const attr = await this.access(ino, size === undefined || isOpen ? 0 : W_OK);
    this.#chown(attr, request);
    if (size === undefined && atime === 'now' && mtime === 'now') await this.#requireWriter(attr);
    else if (size === undefined && (atime ?? mtime) !== undefined) this.#requireOwner(attr);
    const allowed = size === undefined ? request : { ...request, clearSuidSgid: true };
    if (mode === undefined) return allowed;
    // Older kernels clear the bits before a write, with a chmod in the name of the writer.
    const cleared = withoutSuidSgid(attr.mode);
    const onlyClears = cleared !== attr.mode && (cleared & 0o7777) === (mode & 0o7777);
    if (!onlyClears || !(await this.permits(attr, W_OK))) this.#requireOwner(attr);
    return { ...allowed, mode: this.#modeInGroup(mode, request.gid ?? attr.gid) };
  }

  /** The kernel reads access lists and capabilities for its own checks, so those are free. */
  async getxattr(ino: Ino, name: Uint8Array): Promise<void> {
    if (await this.#isHidden(ino, name)) throw new FsError('ENODATA');
    if (!/^(system|security)\./.test(toBinary(name))) await this.access(ino, R_OK);
  }

  /** Returns the names that the user gets. */
  async listxattr(ino: Ino, names: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const shown: Uint8Array[] = [];
    for (const name of names) if (!(await this.#isHidden(ino, name))) shown.push(name);
    return shown;
  }

  async #isHidden(ino: Ino, name: Uint8Array): Promise<boolean> {
    return isTrustedXattr(name) || (await this.#inodes.hidesXattr?.(ino, name)) === true;
  }

  /** See xattr(7). Returns whether the change clears the set-group-ID bit. */
  async setxattr(ino: Ino, name: Uint8Array): Promise<boolean> {
    const attr = await this.access(ino, 0);
    if (aclKindOf(name) !== undefined) {
      this.#requireOwner(attr);
      return aclKindOf(name) === 'access' && !this.#user.isInGroup(attr.gid);
    }
    if (/^(trusted|security)\./.test(toBinary(name))) throw new FsError('EPERM', 'only root changes it');
    if (isDirectory(attr) && (attr.mode & S_ISVTX) !== 0) this.#requireOwner(attr);
    await this.#require(attr, W_OK);
    return false;
  }

  async removexattr(ino: Ino, name: Uint8Array): Promise<void> {
    // The kernel removes the capabilities of a file in the name of its writer.
    if (toBinary(name) === 'security.capability') await this.#requireWriter(await this.access(ino, 0));
    else await this.setxattr(ino, name);
  }

  #chown(attr: Attr, { uid, gid }: AttrChange): void {
    if (this.#isAdmitted || (uid === undefined && gid === undefined)) return;
    this.#requireOwner(attr);
    const isOwnGroup = gid === undefined || gid === attr.gid || this.#user.isInGroup(gid);
    if ((uid ?? attr.uid) !== attr.uid || !isOwnGroup) {
      throw new FsError('EPERM', 'only root gives files away');
    }
  }

  #modeInGroup(mode: number, gid: number): number {
    return (mode & S_ISGID) === 0 || this.#user.isInGroup(gid) ? mode : mode & ~S_ISGID;
  }

  #requireOwner({ uid }: Attr): void {
    if (!this.#isAdmitted && uid !== this.#user.uid) {
      throw new FsError('EPERM', 'the caller is not the owner');
    }
  }

  async #requireWriter(attr: Attr): Promise<void> {
    if (attr.uid !== this.#user.uid) await this.#require(attr, W_OK);
  }

  async #require(attr: Attr, wanted: number): Promise<void> {
    if (this.#isAdmitted || wanted === 0) return;
    if (!(await this.permits(attr, wanted))) throw new FsError('EACCES');
  }

  /** Whether the user has these rights to the inode itself. `wanted` has the bits of access(2). */
  async permits(attr: Attr, wanted: number): Promise<boolean> {
    if (this.#inodes.admits !== undefined && !(await this.#inodes.admits(attr.ino as Ino))) return false;
    if (!attr.hasAccessAcl || attr.uid === this.#user.uid) {
      return permits(this.#user, attr, undefined, wanted);
    }
    const list = await this.#inodes.accessList(attr.ino as Ino);
    return permits(this.#user, attr, list && parseAcl(list), wanted);
  }
}

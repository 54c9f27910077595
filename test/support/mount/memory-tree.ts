import { toBinary } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { NAME_BYTES_MAX } from '../../../src/base/limits.ts';
import {
  RENAME_EXCHANGE,
  RENAME_NOREPLACE,
  RENAME_WHITEOUT,
  S_IFCHR,
  S_IFDIR,
  S_IFMT,
  S_IFREG,
  S_ISGID,
} from '../../../src/base/posix.ts';
import { LINK_COUNT_MAX } from '../../../src/core/namespace/limits.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Clock, Instant } from '../../../src/ports/clock.ts';
import type { Caller, Entry } from '../../../src/ports/file-system.ts';
import { MemoryFileContent } from './memory-file-content.ts';
import { ACL, inherited } from './memory-xattrs.ts';

export interface Node {
  readonly ino: Ino;
  mode: number;
  uid: number;
  gid: number;
  readonly rdev: number;
  nlink: number;
  atime: Instant;
  mtime: Instant;
  ctime: Instant;
  readonly btime: Instant;
  version: number;
  /** Directories only. */
  readonly entries: Map<string, Ino> | undefined;
  parent: Ino;
  /** Regular files only. */
  readonly content: MemoryFileContent | undefined;
  readonly target: Uint8Array | undefined;
  readonly xattrs: Map<string, Uint8Array>;
  opens: number;
  lookups: number;
  /** Created by O_TMPFILE without O_EXCL, and not linked yet. */
  linkable: boolean;
}

export function attrOf(node: Node): Attr {
  const { atime, mtime, ctime, btime, content, target, entries } = node;
  return {
    ino: node.ino,
    mode: node.mode,
    nlink: node.nlink,
    uid: node.uid,
    gid: node.gid,
    rdev: node.rdev,
    size: content?.size ?? target?.length ?? entries?.size ?? 0,
    allocatedBytes: content?.allocatedBytes ?? 0,
    atimeSec: atime.sec,
    atimeNsec: atime.nsec,
    mtimeSec: mtime.sec,
    mtimeNsec: mtime.nsec,
    ctimeSec: ctime.sec,
    ctimeNsec: ctime.nsec,
    btimeSec: btime.sec,
    btimeNsec: btime.nsec,
    version: node.version,
    dataVersion: node.version,
    parent: entries === undefined ? 0 : node.parent,
    symlinkTarget: target ?? new Uint8Array(0),
    hasXattrs: node.xattrs.size > 0,
    hasAccessAcl: node.xattrs.has(ACL.access),
    hasDefaultAcl: node.xattrs.has(ACL.default),
  };
}

/** The attributes for a reply that gives the kernel a reference. */
export function referenced(node: Node): Attr {
  node.lookups++;
  return attrOf(node);
}

/** The inodes and names of a MemoryFileSystem. Its methods throw FsError. */
export class MemoryTree {
  readonly nodes = new Map<Ino, Node>();
  readonly #clock: Pick<Clock, 'wallTime'>;
  #nextIno = 2;
  #version = 1;

  constructor(clock: Pick<Clock, 'wallTime'>) {
    this.#clock = clock;
    const now = this.#clock.wallTime();
    this.nodes.set(ROOT_INO, {
      ...this.#blank(ROOT_INO, S_IFDIR | 0o755, { uid: 0, gid: 0 }, 0, now),
      nlink: 2,
      parent: ROOT_INO,
    });
  }

  #blank(ino: Ino, mode: number, owner: { uid: number; gid: number }, rdev: number, now: Instant): Node {
    const type = mode & S_IFMT;
    return {
      ino,
      mode,
      uid: owner.uid,
      gid: owner.gid,
      rdev,
      nlink: 1,
      atime: now,
      mtime: now,
      ctime: now,
      btime: now,
      version: this.#version++,
      entries: type === S_IFDIR ? new Map() : undefined,
      parent: ROOT_INO,
      content: type === S_IFREG ? new MemoryFileContent() : undefined,
      target: undefined,
      xattrs: new Map(),
      opens: 0,
      lookups: 0,
      linkable: false,
    };
  }

  node(ino: Ino): Node {
    const node = this.nodes.get(ino);
    if (node === undefined) throw new FsError('ESTALE');
    return node;
  }

  directory(ino: Ino): Node & { entries: Map<string, Ino> } {
    const node = this.node(ino);
    if (node.entries === undefined) throw new FsError('ENOTDIR');
    return node as Node & { entries: Map<string, Ino> };
  }

  file(ino: Ino): Node & { content: MemoryFileContent } {
    const node = this.node(ino);
    if (node.content === undefined) throw new FsError(node.entries === undefined ? 'EINVAL' : 'EISDIR');
    return node as Node & { content: MemoryFileContent };
  }

  child(parent: Ino, name: Uint8Array): Node {
    const ino = this.directory(parent).entries.get(toBinary(name));
    if (ino === undefined) throw new FsError('ENOENT');
    return this.node(ino);
  }

  touch(node: Node, what: 'content' | 'attributes'): void {
    const now = this.#clock.wallTime();
    node.ctime = now;
    if (what === 'content') node.mtime = now;
    node.version = this.#version++;
  }

  reap(node: Node): void {
    if (node.nlink === 0 && node.opens === 0 && node.lookups === 0) this.nodes.delete(node.ino);
  }

  make(
    caller: Caller,
    parentIno: Ino,
    name: Uint8Array,
    mode: number,
    rdev: number,
    target?: Uint8Array,
  ): Node {
    const parent = this.directory(parentIno);
    if (name.length > NAME_BYTES_MAX) throw new FsError('ENAMETOOLONG');
    if (parent.nlink === 0) throw new FsError('ENOENT');
    const key = toBinary(name);
    if (parent.entries.has(key)) throw new FsError('EEXIST');
    const isDir = (mode & S_IFMT) === S_IFDIR;
    const inheritsGroup = (parent.mode & S_ISGID) !== 0;
    const owner = { uid: caller.uid, gid: inheritsGroup ? parent.gid : caller.gid };
    const ino = this.#nextIno++ as Ino;
    const acls = inherited(parent, mode, caller.umask ?? 0);
    const finalMode = isDir && inheritsGroup ? acls.mode | S_ISGID : acls.mode;
    const node: Node = {
      ...this.#blank(ino, finalMode, owner, rdev, this.#clock.wallTime()),
      xattrs: acls.xattrs,
      parent: parentIno,
      target: target === undefined ? undefined : Uint8Array.from(target),
      nlink: isDir ? 2 : 1,
    };
    this.nodes.set(ino, node);
    parent.entries.set(key, ino);
    if (isDir) parent.nlink++;
    this.touch(parent, 'content');
    return node;
  }

  /** The file of O_TMPFILE. */
  makeUnnamed(caller: Caller, parentIno: Ino, mode: number, linkable: boolean): Node {
    const parent = this.directory(parentIno);
    if (parent.nlink === 0) throw new FsError('ENOENT');
    const gid = (parent.mode & S_ISGID) !== 0 ? parent.gid : caller.gid;
    const ino = this.#nextIno++ as Ino;
    const owner = { uid: caller.uid, gid };
    const acls = inherited(parent, S_IFREG | (mode & 0o7777), caller.umask ?? 0);
    const node: Node = {
      ...this.#blank(ino, acls.mode, owner, 0, this.#clock.wallTime()),
      xattrs: acls.xattrs,
      nlink: 0,
      linkable,
    };
    this.nodes.set(ino, node);
    return node;
  }

  link(ino: Ino, parentIno: Ino, name: Uint8Array): Node {
    const node = this.node(ino);
    const parent = this.directory(parentIno);
    if (node.entries !== undefined) throw new FsError('EPERM');
    if (node.nlink === 0 && !node.linkable) throw new FsError('ENOENT');
    if (node.nlink >= LINK_COUNT_MAX) throw new FsError('EMLINK');
    const key = toBinary(name);
    if (parent.entries.has(key)) throw new FsError('EEXIST');
    parent.entries.set(key, ino);
    node.nlink++;
    node.linkable = false;
    this.touch(node, 'attributes');
    this.touch(parent, 'content');
    return node;
  }

  removeEntry(parentIno: Ino, name: Uint8Array, node: Node): void {
    const parent = this.directory(parentIno);
    parent.entries.delete(toBinary(name));
    this.touch(parent, 'content');
    this.touch(node, 'attributes');
    if (node.entries === undefined) node.nlink--;
    else {
      node.nlink = 0;
      parent.nlink--;
    }
    this.reap(node);
  }

  rename(caller: Caller, from: Entry, { parent: toIno, name: newName }: Entry, flags: number): void {
    const { parent: fromIno, name } = from;
    const [exchange, whiteout] = [(flags & RENAME_EXCHANGE) !== 0, (flags & RENAME_WHITEOUT) !== 0];
    if (exchange && flags !== RENAME_EXCHANGE) throw new FsError('EINVAL');
    if (newName.length > NAME_BYTES_MAX) throw new FsError('ENAMETOOLONG');
    const node = this.child(fromIno, name);
    const to = this.directory(toIno);
    const targetIno = to.entries.get(toBinary(newName));
    const target = targetIno === undefined ? undefined : this.node(targetIno);
    if (this.#isWithin(toIno, node)) throw new FsError('EINVAL');
    if (exchange) {
      if (target === undefined) throw new FsError('ENOENT');
      if (this.#isWithin(fromIno, target)) throw new FsError('EINVAL');
      this.#attach(node, fromIno, toIno, newName);
      this.#attach(target, toIno, fromIno, name);
      return;
    }
    if (target !== undefined) {
      if ((flags & RENAME_NOREPLACE) !== 0) throw new FsError('EEXIST');
      if (target === node) return; // rename(2) does nothing for two links to one file
      if (node.entries !== undefined && target.entries === undefined) throw new FsError('ENOTDIR');
      if (node.entries === undefined && target.entries !== undefined) throw new FsError('EISDIR');
      if (target.entries !== undefined && target.entries.size > 0) throw new FsError('ENOTEMPTY');
      this.removeEntry(toIno, newName, target);
    }
    this.directory(fromIno).entries.delete(toBinary(name));
    this.#attach(node, fromIno, toIno, newName);
    if (whiteout) this.make(caller, fromIno, name, S_IFCHR, 0);
  }

  #isWithin(ino: Ino, ancestor: Node): boolean {
    for (let at = ino; ; at = this.node(at).parent) {
      if (at === ancestor.ino) return true;
      if (at === ROOT_INO) return false;
    }
  }

  #attach(node: Node, fromIno: Ino, toIno: Ino, name: Uint8Array): void {
    const [from, to] = [this.directory(fromIno), this.directory(toIno)];
    to.entries.set(toBinary(name), node.ino);
    if (node.entries !== undefined && from !== to) {
      from.nlink--;
      to.nlink++;
    }
    node.parent = toIno;
    this.touch(from, 'content');
    this.touch(to, 'content');
    this.touch(node, 'attributes');
  }
}

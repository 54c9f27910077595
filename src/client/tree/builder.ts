import { ROOT_INO } from '../../base/ids.ts';
import { isDirectory, isRegular, isSymlink, RENAME_NOREPLACE, S_IFDIR } from '../../base/posix.ts';
import { endOf } from '../../core/namespace/extents.ts';
import { isContentRecord, recordOfCopy } from '../../core/namespace/paths/content-record.ts';
import type { Attr, Extent, Op, Owner } from '../../gen/ringfs/v1/namespace.ts';
import * as op from '../vfs/op.ts';
import type { NamedValue } from './inode-rows.ts';
import type { NewInode, OpQueue } from './op-queue.ts';

/** One operation has so many extents, or one inline extent. */
const EXTENTS_PER_OP = 256;
export const PRIVATE_DIRECTORY = S_IFDIR | 0o700;

/** The copy of the inode `attr`, while it is built. */
export interface Copy {
  readonly attr: Attr;
  readonly inode: NewInode;
  /** The end of the extents that it has so far. */
  end: number;
}

/** A rename that replaces nothing. */
export const move = (parent: number, name: Uint8Array, newParent: number, newName = name): Op =>
  op.rename({ parent, name, newParent, newName, flags: RENAME_NOREPLACE });

/** Gives an inode the times of `attr`. */
export const withTimes = (ino: number, attr: Attr, mode?: number): Op =>
  op.setAttr({
    ino,
    mode,
    atime: { sec: attr.atimeSec, nsec: attr.atimeNsec },
    mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec },
    clearSuidSgid: false,
  });

/** Queues the operations that build copies of inodes: `make`, then the content, then `finish`. */
export class TreeBuilder {
  readonly #queue: OpQueue;
  readonly #squash: Owner | undefined;
  readonly #keepsNumbers: boolean;

  /**
   * `squash` is the owner of all copies, for a client whose key has one. `keepsNumbers` gives each
   * copy the number and the time of birth of its original, which only a restored cluster allows.
   */
  constructor(queue: OpQueue, squash: Owner | undefined, keepsNumbers = false) {
    this.#queue = queue;
    this.#squash = squash;
    this.#keepsNumbers = keepsNumbers;
  }

  /** `parent` must hand down neither a group nor an access list. */
  async make(attr: Attr, parent: NewInode, name: Uint8Array): Promise<Copy> {
    const { uid, gid } = this.#squash ?? attr;
    // A directory gets its mode and its access lists last, because new entries would inherit them.
    const mode = isDirectory(attr) ? PRIVATE_DIRECTORY : attr.mode;
    const node = { name, mode, uid, gid, rdev: attr.rdev, symlinkTarget: attr.symlinkTarget, umask: 0 };
    const original = this.#keepsNumbers &&
      attr.ino !== ROOT_INO && { ino: attr.ino, imported: { sec: attr.btimeSec, nsec: attr.btimeNsec } };
    return {
      attr,
      inode: await this.#queue.make(() => op.makeNode({ ...node, ...original, parent: parent.ino })),
      end: 0,
    };
  }

  link(file: NewInode, parent: NewInode, name: Uint8Array): Promise<void> {
    return this.#queue.add(() => op.link(file.ino, parent.ino, name));
  }

  /** `extents` are the next part from `inParts`. */
  write(copy: Copy, extents: Extent[]): Promise<void> {
    copy.end = endOf(extents.at(-1)!);
    const plain = { clearSuidSgid: false, keepSize: false, keepTimes: false };
    return this.#queue.add(() => op.writeExtents({ ...plain, ino: copy.inode.ino, extents }));
  }

  /** Gives a copy its size, its extended attributes, its mode, and last its times. */
  async finish({ attr, inode, end }: Copy, xattrs: readonly NamedValue[]): Promise<void> {
    const queue = this.#queue;
    if (isRegular(attr) && end < attr.size) {
      await queue.add(() => op.setAttr({ ino: inode.ino, size: attr.size, clearSuidSgid: false }));
    }
    for (const { name, value } of xattrs) {
      const plain = { name, flags: 0, clearSgid: false };
      await queue.add(() => op.setXattr({ ...plain, ino: inode.ino, value }));
      if (!isContentRecord(name)) continue;
      queue.afterCommit(inode, (made) =>
        op.setXattr({ ...plain, ino: made.ino, value: recordOfCopy(value, attr, made) }),
      );
    }
    await queue.add(() => withTimes(inode.ino, attr, isSymlink(attr) ? undefined : attr.mode & 0o7777));
  }
}

/** The extents of each operation. An inline one ends its part. */
export function* inParts(extents: readonly Extent[], countMax = EXTENTS_PER_OP): Generator<Extent[], void> {
  let part: Extent[] = [];
  for (const extent of extents) {
    part.push(extent);
    if (part.length < countMax && extent.inline.length === 0) continue;
    yield part;
    part = [];
  }
  if (part.length > 0) yield part;
}

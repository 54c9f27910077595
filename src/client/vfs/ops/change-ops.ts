import type { Ino } from '../../../base/ids.ts';
import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import type { Stored } from '../../../content/block-upload.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import { isContentRecord } from '../../../core/namespace/paths/content-record.ts';
import { ACL_ACCESS_NAME } from '../../../core/namespace/posix-acl.ts';
import type { Attr, Extent, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { SetAttrRequest } from '../../../ports/file-system.ts';
import type { FileChange, FileWrite, Marks, Traits, Xattr } from '../../../ports/whole-files.ts';
import type { VfsContext } from '../context.ts';
import * as op from '../op.ts';
import { nodeOp } from './make.ts';
import { setAttrOf } from './set-attr.ts';
import { keepsInodes } from './write-over.ts';

/** A change with its stored content, and the operations that remove what describes the old one. */
export interface ReadyChange extends Stored {
  readonly change: FileChange;
  readonly outdated: readonly Op[];
}

/** Appends the operations of a change. Returns the index of one whose result names its inode. */
export function addChangeOps(ctx: VfsContext, ops: Op[], ready: ReadyChange): number | undefined {
  const { change, extents, outdated } = ready;
  const { parent, name } = change.entry;
  switch (change.type) {
    case 'remove':
      return void ops.push(op.unlink(parent, name));
    case 'mark':
      return void ops.push(markOp(change.old.ino, change.marks));
    case 'rename':
      return void ops.push(op.rename({ parent, name, newParent: parent, newName: change.newName, flags: 0 }));
    case 'mkdir': {
      const at = ops.push(nodeOp(ctx, { parent, name, mode: S_IFDIR | (change.mode & 0o7777) })) - 1;
      addXattrs(ops, RELATIVE_INO_MAX - at, change.xattrs, false);
      return at;
    }
    case 'write': {
      const { old, inherited, content } = change;
      const isInPlace =
        old !== undefined &&
        inherited === undefined &&
        (keepsInodes(ctx) || coversOld(old, content.size, extents));
      if (!isInPlace) return addNewFile(ctx, ops, change, extents);
      ops.push(...outdated);
      if (change.oldMarks !== undefined) ops.push(markOp(old.ino, change.oldMarks));
      const at = ops.push(writeOp(old.ino, extents, keepsInodes(ctx))) - 1;
      addXattrs(ops, old.ino, change.xattrs, true);
      addAttributes(ctx, ops, old.ino, change.attributes);
      return at;
    }
  }
}

function addNewFile(ctx: VfsContext, ops: Op[], change: FileWrite, extents: Extent[]): number {
  const { entry, old, inherited, unnamed, newMarks, xattrs, attributes } = change;
  if (old !== undefined) ops.push(op.unlink(entry.parent, entry.name));
  const at = ops.length;
  const ino = unnamed ?? RELATIVE_INO_MAX - at;
  const maker = inherited ? { ...ctx, caller: { uid: inherited.uid, gid: inherited.gid, pid: 0 } } : ctx;
  const mode = S_IFREG | (newMarks.mode & 0o7777);
  ops.push(
    unnamed === undefined ? nodeOp(maker, { ...entry, mode }) : op.link(ino, entry.parent, entry.name),
  );
  if (extents.length > 0) ops.push(writeOp(ino, extents, false));
  if (inherited !== undefined) addInherited(ops, ino, inherited);
  addXattrs(ops, ino, xattrs, true);
  // A further chmod would undo the umask or the default access list.
  const { atime } = newMarks;
  // The directory may have given the file another group and another mode.
  const rights = inherited && { uid: inherited.uid, gid: inherited.gid, mode: inherited.mode };
  addAttributes(ctx, ops, ino, { ...rights, ...(atime && { atime }), ...attributes });
  return at;
}

function addInherited(ops: Op[], ino: number, { accessList, xattrs }: Traits): void {
  // The default list of the directory may let in more users than the old file did.
  if (accessList === undefined) ops.push(op.removeXattr(ino, ACL_ACCESS_NAME));
  else addXattrs(ops, ino, [{ name: ACL_ACCESS_NAME, value: accessList }], false);
  addXattrs(ops, ino, xattrs, false);
}

function addXattrs(ops: Op[], ino: number, xattrs: readonly Xattr[] = [], binds: boolean): void {
  for (const { name, value } of xattrs) {
    const bindsRecord = (binds && isContentRecord(name)) || undefined;
    ops.push(op.setXattr({ ino, name, value, flags: 0, clearSgid: false, bindsRecord }));
  }
}

function addAttributes({ core }: VfsContext, ops: Op[], ino: number, request: SetAttrRequest = {}): void {
  if (Object.keys(request).length > 0) ops.push(op.setAttr(setAttrOf(core, ino as Ino, request)));
}

function writeOp(ino: number, extents: Extent[], whole: boolean): Op {
  const write = { ino, extents, clearSuidSgid: true, keepSize: false, keepTimes: false };
  return op.writeExtents(whole ? { ...write, whole } : write);
}

const markOp = (ino: number, marks: Marks): Op => op.setAttr({ ino, ...marks, clearSuidSgid: false });

/** Below level 7, shorter content needs a new file, because a commit may truncate few files. */
const coversOld = (old: Attr, size: number, extents: readonly Extent[]): boolean =>
  size >= old.size && (size === 0 || extents[0]?.inline.length === size);

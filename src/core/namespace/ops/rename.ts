import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { checkName, isDirectory, RENAME_EXCHANGE, RENAME_NOREPLACE } from '../../../base/posix.ts';
import type { Attr, OpResult, Rename } from '../../../gen/ringfs/v1/namespace.ts';
import { type CommitContext, fail } from '../context.ts';
import { dentryKey, inodeKey } from '../keys.ts';
import { LINK_COUNT_MAX } from '../limits.ts';
import { withName, withoutName } from '../names.ts';
import type { NameOperation } from '../operation.ts';

/** One end of a rename. */
interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

/** renameat2(2). The checks are in the order of do_renameat2 and vfs_rename in Linux. */
function apply(ctx: CommitContext, op: Rename): OpResult {
  const from: Place = { parent: ctx.resolve(op.parent), name: op.name };
  const to: Place = { parent: ctx.resolve(op.newParent), name: op.newName };
  ctx.directory(from.parent);
  const newParent = ctx.directory(to.parent);
  checkName(from.name);
  checkName(to.name);
  const exchange = op.flags === RENAME_EXCHANGE;
  if (!exchange && op.flags !== RENAME_NOREPLACE && op.flags !== 0) fail('EINVAL', 'flags');

  const source = inodeAt(ctx, from) ?? fail('ENOENT');
  const target = inodeAt(ctx, to);
  if (target !== undefined && op.flags === RENAME_NOREPLACE) fail('EEXIST');
  if (target === undefined && exchange) fail('ENOENT');
  if (target === undefined && newParent.nlink === 0) fail('ENOENT', 'the directory was removed');
  checkNoLoop(ctx, source, from.parent, to.parent);
  if (exchange && target !== undefined) checkNoLoop(ctx, target, to.parent, from.parent);
  if (target?.ino === source.ino) return { ino: source.ino, offset: 0 };

  if (target === undefined) {
    checkLinkCount(ctx, source, from.parent, to.parent);
    move(ctx, source, from, to);
  } else if (exchange) {
    swap(ctx, source, from, target, to);
  } else {
    replace(ctx, source, from, target, to);
  }
  return { ino: source.ino, offset: 0 };
}

function inodeAt(ctx: CommitContext, place: Place): Attr | undefined {
  const dentry = ctx.dentry(place.parent, place.name);
  return dentry === undefined ? undefined : ctx.inode(dentry.ino);
}

/** Throws EINVAL if a directory would move into itself or into a directory below it. */
function checkNoLoop(ctx: CommitContext, moved: Attr, oldParent: number, newParent: number): void {
  if (!isDirectory(moved) || oldParent === newParent) return;
  if (isWithin(ctx, newParent, moved)) fail('EINVAL', 'into itself');
}

/** Whether `directory` is `ancestor` or below it. */
function isWithin(ctx: CommitContext, directory: number, ancestor: Attr): boolean {
  if (directory === ancestor.ino) return true;
  // A directory with two links has no subdirectories, so nothing else can be below it. Most renames
  // end here, without the walk.
  if (ancestor.nlink === 2) return false;
  let ino = directory;
  for (let depth = 0; depth < DIRECTORY_WALK_MAX; depth++) {
    const parent = ctx.ancestry?.(ino, ancestor) ?? ctx.directory(ino).parent;
    if (parent === ancestor.ino) return true;
    if (parent === ino) return false;
    ino = parent;
  }
  return fail('ELOOP', 'too deep in the tree');
}

/** Throws EMLINK if the new parent cannot take another subdirectory. */
function checkLinkCount(ctx: CommitContext, moved: Attr, oldParent: number, newParent: number): void {
  if (!isDirectory(moved) || oldParent === newParent) return;
  if (ctx.inode(newParent).nlink >= LINK_COUNT_MAX) fail('EMLINK');
}

function move(ctx: CommitContext, source: Attr, from: Place, to: Place): void {
  const links = isDirectory(source) ? 1 : 0;
  ctx.deleteDentry(from.parent, from.name);
  ctx.updateDirectory(from.parent, -1, -links);
  ctx.putDentry(to.parent, to.name, source);
  ctx.updateDirectory(to.parent, 1, links);
  settle(ctx, source, from.parent, to.parent);
}

function replace(ctx: CommitContext, source: Attr, from: Place, target: Attr, to: Place): void {
  const links = isDirectory(source) ? 1 : 0;
  if (isDirectory(source) && !isDirectory(target)) fail('ENOTDIR');
  if (!isDirectory(source) && isDirectory(target)) {
    // Linux checks first whether the target contains the source.
    fail(isWithin(ctx, from.parent, target) ? 'ENOTEMPTY' : 'EISDIR');
  }
  if (isDirectory(target) && target.size > 0) fail('ENOTEMPTY');
  ctx.deleteDentry(from.parent, from.name);
  ctx.updateDirectory(from.parent, -1, -links);
  ctx.putDentry(to.parent, to.name, source);
  // If both are directories, one subdirectory is added and one removed.
  ctx.updateDirectory(to.parent, 0, 0);
  ctx.dropLink(ctx.inode(target.ino), to.parent);
  settle(ctx, source, from.parent, to.parent);
}

function swap(ctx: CommitContext, source: Attr, from: Place, target: Attr, to: Place): void {
  const links = (isDirectory(source) ? 1 : 0) - (isDirectory(target) ? 1 : 0);
  if (links > 0) checkLinkCount(ctx, source, from.parent, to.parent);
  if (links < 0) checkLinkCount(ctx, target, to.parent, from.parent);
  ctx.putDentry(from.parent, from.name, target);
  ctx.updateDirectory(from.parent, 0, -links);
  ctx.putDentry(to.parent, to.name, source);
  ctx.updateDirectory(to.parent, 0, links);
  settle(ctx, source, from.parent, to.parent);
  settle(ctx, target, to.parent, from.parent);
}

/**
 * Updates a moved inode after its entry was written to `parent`. Its row is read again, because it
 * may have changed in this operation: the inode may be the parent of the other end.
 */
function settle(ctx: CommitContext, moved: Attr, oldParent: number, parent: number): void {
  const attr = ctx.inode(moved.ino);
  // The other names of a file stay where they are.
  const hasOtherNames = !isDirectory(attr) && attr.nlink > 1 && attr.parent !== parent;
  const place = hasOtherNames
    ? ctx.severalNames(attr, movedName(attr, oldParent, parent))
    : { parent, names: undefined };
  ctx.update(attr, { ...ctx.ctime(), ...place }, false);
}

function movedName(file: Attr, from: number, to: number): Attr['names'] {
  return withName({ ...file, parent: 0, names: withoutName(file, from) }, to);
}

export const rename: NameOperation<Rename> = {
  subject: 'names',
  apply,
  rows: ({ parent, name, newParent, newName }) => [
    inodeKey(parent),
    dentryKey(parent, name),
    inodeKey(newParent),
    dentryKey(newParent, newName),
  ],
  changes: ({ parent, newParent }) => [parent, newParent],
  entries: (op) => [op, { parent: op.newParent, name: op.newName }],
  changesTargets: true,
  makes: () => undefined,
};

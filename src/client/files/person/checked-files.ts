import { toBinary } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { O_ACCMODE, O_RDONLY } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Rights } from '../../../core/access/rights.ts';
import type { FileHandle, OpContext } from '../../../ports/file-system.ts';
import type { FileChange, WholeFiles } from '../../../ports/whole-files.ts';
import { checkedNames, type NameChanges } from '../../vfs/squash/checked-names.ts';
import type { Tree, TreeFiles } from '../tree.ts';
import { allowedChange } from './checked-changes.ts';
import { rightsOver } from './tree-rights.ts';

interface Parts extends Pick<Tree, 'meta' | 'files'> {
  readonly user: Identity;
  /** The handles that this tree has opened for writing. */
  readonly writable: Set<FileHandle>;
  /** Makes a method of `run`, whose `ctx` has the person as its caller. */
  readonly checked: <Args extends unknown[], Result>(
    run: (ctx: OpContext, rights: Rights, ...args: Args) => Result,
  ) => (ctx: OpContext, ...args: Args) => Result;
}

/** The operations of `files` that `user` may run. */
export function checkedFiles({ meta, files }: Pick<Tree, 'meta' | 'files'>, user: Identity): TreeFiles {
  const checked: Parts['checked'] =
    (run) =>
    (ctx, ...args) =>
      run(asUser(ctx, user), rightsOver(meta, user, ctx.signal), ...args);
  const parts = { meta, files, user, checked, writable: new Set<FileHandle>() };
  const names = checkedNames(files, (_plain, run) => checked(run));
  return { ...creations(parts), ...names, ...inodes(parts), ...values(parts), ...free(parts) };
}

const asUser = (ctx: OpContext, { uid, gid }: Identity): OpContext =>
  ctx.caller.uid === uid && ctx.caller.gid === gid ? ctx : { ...ctx, caller: { ...ctx.caller, uid, gid } };

type Creations = 'tmpfile' | 'linkOver' | 'writeOver';

function creations({ meta, files, checked, writable }: Parts): Pick<TreeFiles, Creations> {
  return {
    // It may become the content of a file in a directory that she cannot write. `link` decides.
    tmpfile: checked(async (ctx, rights, parent, mode, flags) => {
      await rights.access(parent, X_OK);
      const allowed = (await rights.make(parent, mode).catch(unless('EACCES'))) ?? mode & 0o777;
      const opened = await files.tmpfile(ctx, parent, allowed, flags);
      writable.add(opened.handle);
      return opened;
    }),
    // It stands for `> file`: she needs the right to write the file, and does not become its owner.
    linkOver: checked(async (ctx, rights, ino, parent, name, expected?) => {
      await rights.access(parent, X_OK);
      const old = await meta.lookup(parent, name, ctx.signal);
      if (old === undefined) throw new FsError('ENOENT');
      if (!(await rights.permits(old, W_OK))) throw new FsError('EACCES');
      return await files.linkOver(ctx, ino, parent, name, expected);
    }),
    writeOver: checked(async (ctx, rights, source, target) => {
      if (!writable.has(source.handle)) throw new FsError('EBADF');
      await rights.access(target.parent, X_OK);
      await rights.access(target.ino, W_OK);
      for (const { name } of target.xattrs) await rights.setxattr(target.ino, name);
      const attributes = await rights.setattr(target.ino, target.attributes, false);
      return await files.writeOver(ctx, source, { ...target, attributes });
    }),
  };
}

type Inodes = 'open' | 'release' | 'setattr' | 'getxattr' | 'listxattr' | 'setxattr' | 'removexattr';

function inodes({ meta, files, user, checked, writable }: Parts): Pick<TreeFiles, Inodes> {
  /** A file that she is still making gets its attributes, whatever mode it has. */
  const isMaking = async ({ signal }: OpContext, ino: Ino, name: Uint8Array): Promise<boolean> => {
    const { nlink, uid } = await meta.getattr(ino, signal);
    return nlink === 0 && uid === user.uid && toBinary(name).startsWith('user.');
  };
  return {
    open: checked(async (ctx, rights, ino, flags) => {
      await rights.open(ino, flags);
      const opened = await files.open(ctx, ino, flags);
      if ((flags & O_ACCMODE) !== O_RDONLY) writable.add(opened.handle);
      return opened;
    }),
    release(ino, handle) {
      writable.delete(handle);
      return files.release(ino, handle);
    },
    setattr: checked(async (ctx, rights, ino, request, handle?) => {
      const allowed = await rights.setattr(ino, request, handle !== undefined && writable.has(handle));
      return await files.setattr(ctx, ino, allowed, handle);
    }),
    getxattr: checked(async (ctx, rights, ino, name) => {
      await rights.getxattr(ino, name);
      return await files.getxattr(ctx, ino, name);
    }),
    listxattr: checked(
      async (ctx, rights, ino) => await rights.listxattr(ino, await files.listxattr(ctx, ino)),
    ),
    setxattr: checked(async (ctx, rights, ino, name, value, options) => {
      const clearSgid = !(await isMaking(ctx, ino, name)) && (await rights.setxattr(ino, name));
      await files.setxattr(ctx, ino, name, value, { ...options, clearSgid });
    }),
    removexattr: checked(async (ctx, rights, ino, name, ifVersion?) => {
      if (!(await isMaking(ctx, ino, name))) await rights.removexattr(ino, name);
      await files.removexattr(ctx, ino, name, ifVersion);
    }),
  };
}

function values({ meta, files, user, checked }: Parts): WholeFiles {
  return {
    async readWhole(content, layouts) {
      // Without a file, its extents have come from a checked `getChunks`.
      if (content.file !== undefined) {
        const { ino } = content.file;
        const rights = rightsOver(meta, user);
        // A reader of stale rows must not wait for a leader.
        const stale = layouts && meta.stale()?.attr(ino);
        const isKnown = stale?.version === content.file.version && (await rights.permits(stale, R_OK));
        if (!isKnown) await rights.access(ino, R_OK);
      }
      return await files.readWhole(content, layouts);
    },
    bodies: files.bodies,
    storeAhead: (bytes) => files.storeAhead(bytes),
    prefetch: (starts) => files.prefetch(starts),
    noteRead: (attr) => files.noteRead(attr),
    transact: checked(async (ctx, rights, expected, changes) => {
      const parents = new Set(expected.flatMap((each) => ('parent' in each ? each.parent : [])));
      for (const parent of parents) await rights.access(parent, X_OK);
      const allowed: FileChange[] = [];
      for (const change of changes) allowed.push(await allowedChange({ user, rights }, change));
      return await files.transact(ctx, expected, allowed);
    }),
  };
}

/** These need no right, or one that was checked when their handle was opened. */
function free({ files, user }: Parts): Omit<TreeFiles, Creations | NameChanges | Inodes | keyof WholeFiles> {
  const as = (ctx: OpContext): OpContext => asUser(ctx, user);
  return {
    forget: (ino, count) => files.forget(ino, count),
    tryGetattr: (ino, caller) => files.tryGetattr?.(ino, caller),
    getattr: (ctx, ...args) => files.getattr(as(ctx), ...args),
    read: (ctx, ...args) => files.read(as(ctx), ...args),
    willRead: (...args) => files.willRead(...args),
    write: (ctx, ...args) => files.write(as(ctx), ...args),
    copyFileRange: (ctx, ...args) => files.copyFileRange(as(ctx), ...args),
    flush: (ctx, ...args) => files.flush(as(ctx), ...args),
    fsync: (ctx, ...args) => files.fsync(as(ctx), ...args),
    getlk: (ctx, ...args) => files.getlk(as(ctx), ...args),
    setlk: (ctx, ...args) => files.setlk(as(ctx), ...args),
    syncfs: (ctx) => files.syncfs(as(ctx)),
    statfs: (ctx, ino) => files.statfs(as(ctx), ino),
    ...(files.load !== undefined && { load: files.load }),
  };
}

import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, O_TRUNC, withoutSuidSgid } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import { isTrustedXattr, type Rights } from '../../../core/access/rights.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Caller, FileSystem, OpContext, WholeFileSystem } from '../../../ports/file-system.ts';
import { withoutCall } from '../../state/calls.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import { rightsIn } from './file-rights.ts';
import { type GroupsOf, type Squash, squashed } from './identity.ts';
import { KnownDirectories } from './known-directories.ts';

/** An operation whose `ctx` has the mapped caller. Without `rights`, nothing is left to check. */
type Checked<Args extends unknown[], Result> = (
  ctx: OpContext,
  rights: Rights | undefined,
  ...args: Args
) => Result;

interface Parts {
  readonly files: WholeFileSystem;
  readonly directories: KnownDirectories;
  readonly checked: <Args extends unknown[], Result>(
    run: Checked<Args, Result>,
  ) => (ctx: OpContext, ...args: Args) => Result;
}

/**
 * Maps callers to the anonymous user, and gives them that user's rights, as an NFS server does.
 *
 * With `root`, the kernel still checks all callers, and these checks take root's privileges away.
 * With `all`, callers also gain rights, which the kernel would deny. The result then has `access`,
 * and so replaces the checks of the kernel.
 */
export function withSquash(
  files: WholeFileSystem & Pick<FileSystem, 'ask'>,
  squash: Squash,
  groupsOf: GroupsOf,
  intents?: IntentLog,
): FileSystem {
  const directories = new KnownDirectories(intents);
  const checked: Parts['checked'] =
    (run) =>
    (ctx, ...args) => {
      const user = squashed(squash, ctx.caller, groupsOf);
      if (user === undefined) return run(ctx, undefined, ...args);
      const mapped = { ...ctx, caller: { ...ctx.caller, uid: user.uid, gid: user.gid } };
      return run(mapped, user.uid === 0 ? undefined : rightsIn(files, directories, mapped, user), ...args);
    };
  const counted = (caller: Caller | undefined): Caller | undefined =>
    caller && { ...caller, uid: squashed(squash, caller, groupsOf)?.uid ?? caller.uid };
  const parts = { files, directories, checked };
  const { ask } = files;
  const whole: FileSystem = {
    ...(ask && {
      ask: checked(async (ctx, rights, ino: Ino, question: Uint8Array) => {
        await rights?.access(ino, 0);
        return await ask(ctx, ino, question);
      }),
    }),
    ...lookups(parts, squash),
    ...creations(parts),
    ...removals(parts),
    ...inodes(parts),
    ...unchecked(parts),
    tryGetattr: (ino, caller) => files.tryGetattr(ino, counted(caller)),
    lacksXattr: (ino, name, caller) => files.lacksXattr(ino, name, counted(caller)),
  };
  if (squash.users === 'root') return whole;
  const access = checked(async (ctx, rights, ino: Ino, wanted: number) => {
    const attr = await (rights?.access(ino, wanted) ?? files.getattr(ctx, ino));
    // Even root runs only files that have an execute bit.
    if ((wanted & X_OK) !== 0 && !isDirectory(attr) && (attr.mode & 0o111) === 0) throw new FsError('EACCES');
  });
  return { ...whole, access };
}

type Lookups = 'lookup' | 'tryLookup' | 'isLeased' | 'lookupInode' | 'readdir' | 'forget' | 'useKernel';

function lookups({ files, directories, checked }: Parts, { users }: Squash): Pick<WholeFileSystem, Lookups> {
  /** See KnownDirectories. If all users are squashed, none of them has a right to the name. */
  const lookupClosed = async (ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> => {
    const attr = users === 'all' ? undefined : await files.lookup(ctx, parent, name).catch(unless('ENOENT'));
    if (attr !== undefined && directories.expose(attr, parent)) return directories.referenced(attr, parent);
    if (attr !== undefined) files.forget(attr.ino as Ino, 1);
    throw new FsError('EACCES');
  };
  return {
    lookup: checked(async (ctx, rights, parent, name) => {
      const isClosed =
        rights !== undefined && (await rights.access(parent, X_OK).catch(unless('EACCES'))) === undefined;
      if (isClosed) return await lookupClosed(ctx, parent, name);
      return directories.referenced(await files.lookup(ctx, parent, name), parent);
    }),
    // It does not tell the caller.
    tryLookup: () => undefined,
    // A name that the kernel keeps for one user would let all others pass without a lookup.
    isLeased: () => false,
    lookupInode: checked(async (ctx, _rights, ino) => {
      const attr = await files.lookupInode(ctx, ino);
      return directories.referenced(attr, attr.parent as Ino);
    }),
    readdir: checked(async (ctx, _rights, ino, handle, cookie, limit, withAttrs) => {
      const entries = await files.readdir(ctx, ino, handle, cookie, limit, withAttrs);
      for (const { attr } of entries) if (attr !== undefined) directories.referenced(attr, ino);
      return entries;
    }),
    forget(ino, count) {
      directories.forget(ino, count);
      files.forget(ino, count);
    },
    useKernel(control) {
      directories.kernel = control;
      files.useKernel(control);
    },
  };
}

type Creations = 'mknod' | 'create' | 'tmpfile' | 'mkdir' | 'symlink' | 'link';

function creations({ files, directories, checked }: Parts): Pick<WholeFileSystem, Creations> {
  return {
    mknod: checked(async (ctx, rights, parent, name, mode, rdev) =>
      files.mknod(ctx, parent, name, (await rights?.make(parent, mode, rdev)) ?? mode, rdev),
    ),
    create: checked(async (ctx, rights, parent, name, mode, flags) =>
      files.create(ctx, parent, name, (await rights?.make(parent, mode)) ?? mode, flags),
    ),
    tmpfile: checked(async (ctx, rights, parent, mode, flags) =>
      files.tmpfile(ctx, parent, (await rights?.make(parent, mode)) ?? mode, flags),
    ),
    mkdir: checked(async (ctx, rights, parent, name, mode) => {
      await rights?.access(parent, W_OK | X_OK);
      return directories.referenced(await files.mkdir(ctx, parent, name, mode), parent);
    }),
    symlink: checked(async (ctx, rights, parent, name, target) => {
      await rights?.access(parent, W_OK | X_OK);
      return await files.symlink(ctx, parent, name, target);
    }),
    link: checked(async (ctx, rights, ino, parent, name) => {
      await rights?.link(ino, parent);
      return await files.link(ctx, ino, parent, name);
    }),
  };
}

type Removals = 'unlink' | 'rmdir' | 'rename';

function removals({ files, checked }: Parts): Pick<WholeFileSystem, Removals> {
  const removal = (method: 'unlink' | 'rmdir'): FileSystem['unlink'] =>
    checked(async (ctx, rights, parent, name) => {
      await rights?.remove({ parent, name });
      await files[method](ctx, parent, name);
    });
  return {
    unlink: removal('unlink'),
    rmdir: removal('rmdir'),
    rename: checked(async (ctx, rights, parent, name, newParent, newName, flags) => {
      await rights?.rename({ parent, name }, { parent: newParent, name: newName }, flags);
      await files.rename(ctx, parent, name, newParent, newName, flags);
    }),
  };
}

type Inodes = 'open' | 'opendir' | 'setattr' | 'getxattr' | 'listxattr' | 'setxattr' | 'removexattr';

function inodes({ files, checked }: Parts): Pick<WholeFileSystem, Inodes> {
  return {
    open: checked(async (ctx, rights, ino, flags) => {
      const attr = await rights?.open(ino, flags);
      // The kernel does not ask for this, because it takes root for privileged.
      if (attr !== undefined && (flags & O_TRUNC) !== 0 && withoutSuidSgid(attr.mode) !== attr.mode) {
        await files.setattr(withoutCall(ctx), ino, { clearSuidSgid: true });
      }
      return await files.open(ctx, ino, flags);
    }),
    opendir: checked(async (ctx, rights, ino, flags?) => {
      await rights?.access(ino, R_OK);
      return await files.opendir(ctx, ino, flags);
    }),
    setattr: checked(async (ctx, rights, ino, request, handle?) => {
      const allowed =
        rights === undefined ? request : await rights.setattr(ino, request, handle !== undefined);
      return await files.setattr(ctx, ino, allowed, handle);
    }),
    getxattr: checked(async (ctx, rights, ino, name) => {
      await rights?.getxattr(ino, name);
      return await files.getxattr(ctx, ino, name);
    }),
    listxattr: checked(async (ctx, rights, ino) => {
      await rights?.access(ino, 0);
      return (await files.listxattr(ctx, ino)).filter(
        (name) => rights === undefined || !isTrustedXattr(name),
      );
    }),
    setxattr: checked(async (ctx, rights, ino, name, value, options) => {
      const allowed =
        rights === undefined ? options : { ...options, clearSgid: await rights.setxattr(ino, name) };
      await files.setxattr(ctx, ino, name, value, allowed);
    }),
    removexattr: checked(async (ctx, rights, ino, name, ifVersion) => {
      await rights?.removexattr(ino, name);
      await files.removexattr(ctx, ino, name, ifVersion);
    }),
  };
}

/** These need no right, or one that was checked when their handle was opened. */
function unchecked({
  files,
  checked,
}: Parts): Omit<WholeFileSystem, Lookups | Creations | Removals | Inodes | 'tryGetattr' | 'lacksXattr'> {
  const mapped = <Args extends unknown[], Result>(
    method: (ctx: OpContext, ...args: Args) => Result,
  ): typeof method => checked((ctx, _rights, ...args: Args) => method(ctx, ...args));
  return {
    getattr: mapped(files.getattr.bind(files)),
    readlink: mapped(files.readlink.bind(files)),
    read: mapped(files.read.bind(files)),
    write: mapped(files.write.bind(files)),
    seek: mapped(files.seek.bind(files)),
    fallocate: mapped(files.fallocate.bind(files)),
    copyFileRange: mapped(files.copyFileRange.bind(files)),
    flush: mapped(files.flush.bind(files)),
    fsync: mapped(files.fsync.bind(files)),
    fsyncdir: mapped(files.fsyncdir.bind(files)),
    getlk: mapped(files.getlk.bind(files)),
    setlk: mapped(files.setlk.bind(files)),
    syncfs: mapped(files.syncfs.bind(files)),
    statfs: mapped(files.statfs.bind(files)),
    firstPages: files.firstPages.bind(files),
    tryWrite: files.tryWrite.bind(files),
    release: files.release.bind(files),
    releasedir: files.releasedir.bind(files),
    mayKeepNames: files.mayKeepNames.bind(files),
    isExclusive: files.isExclusive.bind(files),
    isWatched: files.isWatched.bind(files),
    onInvalidate: files.onInvalidate.bind(files),
    close: files.close.bind(files),
  };
}

import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, O_TRUNC, withoutSuidSgid } from '../../../base/posix.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { isTrustedXattr, type Rights } from '../../../core/access/rights.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  Caller,
  FileSystem,
  KernelControl,
  OpContext,
  SetAttrRequest,
  WholeFileSystem,
} from '../../../ports/file-system.ts';
import { withoutCall } from '../../state/calls.ts';
import { isPast } from '../past/past-numbers.ts';
import { SquashedCaller } from './callers.ts';
import { checkedNames, type Guard, type Method, type NameChanges } from './checked-names.ts';
import type { KnownFiles } from './file-rights.ts';
import type { CallerGroups, Squash } from './identity.ts';
import { isCheckedAtUse } from './reach.ts';

export type SquashedFileSystem = WholeFileSystem & Pick<FileSystem, 'ask' | 'access'>;

interface Parts {
  readonly files: WholeFileSystem;
  readonly known: KnownFiles;
  readonly squash: () => Squash | undefined;
  readonly callerOf: (caller: Caller) => SquashedCaller | undefined;
  readonly guarded: Guard<SquashedCaller>;
  readonly checked: Guard<Rights>;
}

/**
 * Maps callers to another user, and gives them that user's rights, as an NFS server does. The
 * mapping may change, but not from or to `all`.
 *
 * With `root` and `person`, the kernel still checks all callers, and these checks only take rights
 * away. With `all`, callers also gain rights, which the kernel would deny. The result then has
 * `access`, and so replaces the checks of the kernel.
 */
export function withSquash(
  files: WholeFileSystem & Pick<FileSystem, 'ask'>,
  squash: () => Squash | undefined,
  components: CallerGroups & { readonly known: KnownFiles },
): SquashedFileSystem {
  const callerOf: Parts['callerOf'] = (caller) => SquashedCaller.of(files, components, squash(), caller);
  const guarded: Parts['guarded'] =
    (plain, run) =>
    (ctx, ...args) => {
      const caller = callerOf(ctx.caller);
      const mapped = caller?.context(ctx) ?? ctx;
      const isFree = caller === undefined || caller.user.uid === 0;
      return isFree ? plain.call(files, mapped, ...args) : run(mapped, caller, ...args);
    };
  const checked: Parts['checked'] = (plain, run) =>
    guarded(plain, (ctx, caller, ...args) => run(ctx, caller.rights(ctx), ...args));
  const parts = { files, known: components.known, squash, callerOf, guarded, checked };
  const ask = files.ask?.bind(files);
  const whole: SquashedFileSystem = {
    ...(ask && {
      ask: guarded(ask, async (ctx, caller, ino, question) => {
        if (caller.isGuest) throw new FsError('EACCES', 'the key of this mount is that of another person');
        await caller.rights(ctx).access(ino, 0);
        return await ask(ctx, ino, question);
      }),
    }),
    ...lookups(parts),
    ...creations(parts),
    ...checkedNames(files, checked),
    ...attributes(parts),
    ...inodes(parts),
    ...unchecked(parts),
  };
  if (squash()?.users !== 'all') return whole;
  const runnable = (attr: Attr, wanted: number): void => {
    // Even root runs only files that have an execute bit.
    if ((wanted & X_OK) !== 0 && !isDirectory(attr) && (attr.mode & 0o111) === 0) throw new FsError('EACCES');
  };
  const access = checked(
    async (ctx, ino: Ino, wanted: number) => runnable(await files.getattr(ctx, ino), wanted),
    async (_ctx, rights, ino, wanted) => runnable(await rights.access(ino, wanted), wanted),
  );
  return { ...whole, access };
}

type Lookups = 'lookup' | 'tryLookup' | 'isLeased' | 'readdir' | 'useKernel';

function lookups({ files, known, squash, callerOf, guarded }: Parts): Pick<WholeFileSystem, Lookups> {
  let kernel: KernelControl | undefined;
  /**
   * Linux takes a refused lookup for a removal (fuse_dentry_revalidate()). It then detaches all
   * mounts below that name, and getcwd(3) fails there. So root may find a directory that the kernel
   * has for other users. It cannot use it: see reach.ts.
   */
  const lookupClosed = async (ctx: OpContext, parent: Ino, name: Uint8Array): Promise<Attr> => {
    const isShared = squash()?.users === 'root' && !isPast(parent);
    const attr = isShared ? await files.lookup(ctx, parent, name).catch(unless('ENOENT')) : undefined;
    if (attr === undefined) throw new FsError('EACCES');
    const ino = attr.ino as Ino;
    const isKnown = known.references(ino) > 1 || kernel?.isInherited?.(ino) === true;
    if (isKnown && isDirectory(attr) && !isPast(ino)) return attr;
    files.forget(ino, 1);
    throw new FsError('EACCES');
  };
  return {
    lookup: guarded(files.lookup, async (ctx, caller, parent, name) => {
      const isOpen =
        caller.surelySearches(parent) ||
        (await caller.rights(ctx).access(parent, X_OK).catch(unless('EACCES'))) !== undefined;
      return await (isOpen ? files.lookup(ctx, parent, name) : lookupClosed(ctx, parent, name));
    }),
    tryLookup(parent, name, asker) {
      if (asker === undefined) return undefined;
      const caller = callerOf(asker);
      if (caller?.surelySearches(parent) === false) return undefined;
      return files.tryLookup(parent, name, caller?.mapped ?? asker);
    },
    isLeased(entry, attr) {
      const users = squash()?.users;
      // Only its own check of a directory makes the kernel notice a recall. See KernelNames.
      if (users === 'all' || (users !== undefined && attr !== null && !isCheckedAtUse(attr))) return false;
      return files.isLeased(entry, attr);
    },
    readdir: guarded(files.readdir, async (ctx, caller, ino, handle, cookie, limit, withAttrs) => {
      // An entry with attributes counts as a lookup.
      const searches =
        withAttrs &&
        (caller.surelySearches(ino) ||
          (await caller.rights(ctx).access(ino, X_OK).catch(unless('EACCES', 'ESTALE'))) !== undefined);
      return await files.readdir(ctx, ino, handle, cookie, limit, searches);
    }),
    useKernel(control) {
      kernel = control;
      files.useKernel(control);
    },
  };
}

type Creations = 'mknod' | 'create' | 'tmpfile';

function creations({ files, checked }: Parts): Pick<WholeFileSystem, Creations> {
  return {
    mknod: checked(files.mknod, async (ctx, rights, parent, name, mode, rdev) =>
      files.mknod(ctx, parent, name, await rights.make(parent, mode, rdev), rdev),
    ),
    create: checked(files.create, async (ctx, rights, parent, name, mode, flags) =>
      files.create(ctx, parent, name, await rights.make(parent, mode), flags),
    ),
    tmpfile: checked(files.tmpfile, async (ctx, rights, parent, mode, flags) =>
      files.tmpfile(ctx, parent, await rights.make(parent, mode), flags),
    ),
  };
}

type Attributes = 'getattr' | 'tryGetattr' | 'setattr';

function attributes({ files, known, callerOf, guarded }: Parts): Pick<WholeFileSystem, Attributes> {
  /** A directory may be a mount point. fstat(2) of an inherited descriptor has no handle. */
  const isShown = (caller: SquashedCaller, attr: Attr): boolean =>
    isDirectory(attr) || caller.surelyReaches(attr) || known.isOpen(attr.ino as Ino);
  return {
    getattr: guarded(files.getattr, async (ctx, caller, ino, handle?) => {
      const attr = await files.getattr(ctx, ino, handle);
      if (!isShown(caller, attr)) await caller.rights(ctx).access(ino, 0);
      return attr;
    }),
    tryGetattr(ino, asker) {
      const caller = asker && callerOf(asker);
      const attr = files.tryGetattr(ino, caller?.mapped ?? asker);
      return caller === undefined || attr === undefined || isShown(caller, attr) ? attr : undefined;
    },
    setattr: guarded(files.setattr, async (ctx, caller, ino, request, handle?) => {
      const isOpen = handle !== undefined;
      const allowed = await caller.rights(ctx, isOpen).setattr(ino, request, isOpen);
      // An owner may name a foreign group that her file has already, as cp -p and sed -i do. The
      // leader takes no foreign group from a person.
      const keepsGroup = allowed.gid !== undefined && !caller.user.isInGroup(allowed.gid);
      return await files.setattr(ctx, ino, keepsGroup ? withoutGroup(allowed) : allowed, handle);
    }),
  };
}

const withoutGroup = ({ gid: _, ...request }: SetAttrRequest): SetAttrRequest => request;

type Inodes = 'open' | 'opendir' | 'readlink' | 'getxattr' | 'listxattr' | 'setxattr' | 'removexattr';

function inodes({ files, checked }: Parts): Pick<WholeFileSystem, Inodes> {
  return {
    open: checked(files.open, async (ctx, rights, ino, flags) => {
      const { mode } = await rights.open(ino, flags);
      // The kernel does not ask for this, because it takes root for privileged.
      if ((flags & O_TRUNC) !== 0 && withoutSuidSgid(mode) !== mode) {
        await files.setattr(withoutCall(ctx), ino, { clearSuidSgid: true });
      }
      return await files.open(ctx, ino, flags);
    }),
    opendir: checked(files.opendir, async (ctx, rights, ino, flags?) => {
      await rights.access(ino, R_OK);
      return await files.opendir(ctx, ino, flags);
    }),
    readlink: checked(files.readlink, async (ctx, rights, ino) => {
      await rights.access(ino, 0);
      return await files.readlink(ctx, ino);
    }),
    getxattr: checked(files.getxattr, async (ctx, rights, ino, name) => {
      await rights.getxattr(ino, name);
      return await files.getxattr(ctx, ino, name);
    }),
    listxattr: checked(files.listxattr, async (ctx, rights, ino) => {
      await rights.access(ino, 0);
      return (await files.listxattr(ctx, ino)).filter((name) => !isTrustedXattr(name));
    }),
    setxattr: checked(files.setxattr, async (ctx, rights, ino, name, value, options) => {
      const clearSgid = await rights.setxattr(ino, name);
      await files.setxattr(ctx, ino, name, value, { ...options, clearSgid });
    }),
    removexattr: checked(files.removexattr, async (ctx, rights, ino, name, ifVersion?) => {
      await rights.removexattr(ino, name);
      await files.removexattr(ctx, ino, name, ifVersion);
    }),
  };
}

/** These need no right, or one that was checked when their handle was opened. */
function unchecked({
  files,
  callerOf,
}: Parts): Omit<WholeFileSystem, Lookups | Creations | NameChanges | Attributes | Inodes> {
  const mapped =
    <Args extends unknown[], Result>(method: Method<Args, Result>): Method<Args, Result> =>
    (ctx, ...args) =>
      method.call(files, callerOf(ctx.caller)?.context(ctx) ?? ctx, ...args);
  return {
    lookupInode: mapped(files.lookupInode),
    read: mapped(files.read),
    write: mapped(files.write),
    seek: mapped(files.seek),
    fallocate: mapped(files.fallocate),
    copyFileRange: mapped(files.copyFileRange),
    flush: mapped(files.flush),
    fsync: mapped(files.fsync),
    fsyncdir: mapped(files.fsyncdir),
    getlk: mapped(files.getlk),
    setlk: mapped(files.setlk),
    syncfs: mapped(files.syncfs),
    statfs: mapped(files.statfs),
    lacksXattr: (ino, name, asker) =>
      files.lacksXattr(ino, name, asker && (callerOf(asker)?.mapped ?? asker)),
    forget: files.forget.bind(files),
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

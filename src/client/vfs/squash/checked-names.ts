import { W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Rights } from '../../../core/access/rights.ts';
import type { ConditionalFileSystem, OpContext } from '../../../ports/file-system.ts';

export type Method<Args extends unknown[], Result> = (ctx: OpContext, ...args: Args) => Result;

/**
 * Makes a method. `run` gets the calls that need checks, with the checked user as the caller in
 * `ctx`. Other calls go straight to `plain`.
 */
export type Guard<Checks> = <Args extends unknown[], Result>(
  plain: Method<Args, Result>,
  run: (ctx: OpContext, checks: Checks, ...args: Args) => Result,
) => Method<Args, Result>;

export type NameChanges = 'mkdir' | 'symlink' | 'link' | 'unlink' | 'rmdir' | 'rename';

type Names = Pick<ConditionalFileSystem, NameChanges>;

/** The changes of names, which a squashed mount and a person's tree check alike. */
export function checkedNames(files: Names, checked: Guard<Rights>): Names {
  return {
    mkdir: checked(files.mkdir, async (ctx, rights, parent, name, mode) => {
      await rights.access(parent, W_OK | X_OK);
      return await files.mkdir(ctx, parent, name, mode);
    }),
    symlink: checked(files.symlink, async (ctx, rights, parent, name, target) => {
      await rights.access(parent, W_OK | X_OK);
      return await files.symlink(ctx, parent, name, target);
    }),
    link: checked(files.link, async (ctx, rights, ino, parent, name) => {
      await rights.link(ino, parent);
      return await files.link(ctx, ino, parent, name);
    }),
    unlink: checked(files.unlink, async (ctx, rights, parent, name) => {
      await rights.remove({ parent, name });
      await files.unlink(ctx, parent, name);
    }),
    rmdir: checked(files.rmdir, async (ctx, rights, parent, name) => {
      await rights.remove({ parent, name });
      await files.rmdir(ctx, parent, name);
    }),
    rename: checked(files.rename, async (ctx, rights, parent, name, newParent, newName, flags) => {
      await rights.rename({ parent, name }, { parent: newParent, name: newName }, flags);
      await files.rename(ctx, parent, name, newParent, newName, flags);
    }),
  };
}

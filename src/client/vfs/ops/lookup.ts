import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { checkName } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsContext } from '../context.ts';
import type { VfsCore } from '../core.ts';

export async function lookup({ core, signal }: VfsContext, parent: Ino, name: Uint8Array): Promise<Attr> {
  checkName(name);
  const found = await core.meta.lookup(parent, name, signal);
  if (!found) throw new FsError('ENOENT');
  const attr = await core.view(found, signal);
  core.kernel.lookedUp(attr.ino);
  return attr;
}

/** See FileSystem.tryLookup. */
export function tryLookup(core: VfsCore, parent: Ino, name: Uint8Array): Attr | null | undefined {
  checkName(name);
  const found = core.meta.cached?.lookup(parent, name);
  const attr = found && core.tryView(found);
  if (attr) core.kernel.lookedUp(attr.ino);
  return attr;
}

/**
 * Finds an inode by its number. Throws ESTALE if the inode has no name, even if it is open
 * somewhere. A process that has it open needs no lookup.
 */
export async function lookupInode({ core, signal }: VfsContext, ino: Ino): Promise<Attr> {
  const found = await core.meta.getattr(ino, signal);
  if (found.nlink === 0) throw new FsError('ESTALE', 'deleted');
  const attr = await core.view(found, signal);
  core.kernel.lookedUp(ino);
  return attr;
}

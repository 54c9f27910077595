import type { Ino } from '../../../base/ids.ts';
import { fileType, isDirectory, S_IFBLK, S_IFCHR } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { Version } from '../differences.ts';
import type { NamedValue } from '../inode-rows.ts';

/**
 * The rights of a user, for a restore or a comparison. For a person with a key, this process checks
 * them. For a command without a key, the kernel does. Methods throw FsError.
 */
export interface OwnRights {
  /** Whether the user has the bits of access(2) in `wanted`. The rule for the past counts too. */
  permits(inode: Version, wanted: number): boolean | Promise<boolean>;
  /** Only root may make devices. */
  readonly isRoot: boolean;
}

/** A user with a key, who gets only what she could copy with `cp -a`. */
export interface Person {
  readonly user: Identity;
  /** The extended attributes that she may read. */
  xattrsOf(inode: Version, signal: AbortSignal | undefined): Promise<NamedValue[]>;
  /** Throws unless she may remove the entry. Returns its inode, if there is one. */
  remove(entry: Entry): Promise<Attr | undefined>;
}

/** Without `ownRights`, the caller may do everything. */
export interface Checking {
  readonly ownRights?: OwnRights | undefined;
}

/** Whether the caller may read a file, or list and search a directory. */
export const mayRead = async ({ ownRights }: Checking, inode: Version): Promise<boolean> =>
  (await ownRights?.permits(inode, isDirectory(inode.attr) ? R_OK | X_OK : R_OK)) !== false;

/** `mayRead`, for an inode that the caller could also make. */
export async function mayCopy(c: Checking & { readonly past: MetaService }, attr: Attr): Promise<boolean> {
  const isDevice = fileType(attr) === S_IFBLK || fileType(attr) === S_IFCHR;
  return !(isDevice && c.ownRights?.isRoot === false) && (await mayRead(c, { tree: c.past, attr }));
}

/** Whether the caller may add entries to a directory of the present. */
export const mayFill = async (
  c: Checking & { readonly present: MetaService },
  ino: number,
): Promise<boolean> =>
  c.ownRights === undefined ||
  (await c.ownRights.permits({ tree: c.present, attr: await c.present.getattr(ino as Ino) }, W_OK | X_OK));

import { EMPTY_BYTES, equalBytes } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isOfContent, modeInOtherGroup, modeOfListedCopy } from '../../core/access/copied-mode.ts';
import { copyModeOf } from '../../core/namespace/conflict-nodes.ts';
import { ACL_ACCESS_NAME, ACL_DEFAULT_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Traits, Xattr } from '../../ports/whole-files.ts';
import { textOf } from './file-info.ts';
import type { Work } from './tree.ts';

export type { Traits, Xattr } from '../../ports/whole-files.ts';

/** The hashes of IMA and EVM are not valid for another inode. */
const isTrait = (name: string): boolean =>
  !/^(?:system\.|security\.(?:ima|evm)$)/.test(name) && !isOfContent(name);

/** The permission bits of a copy that does not get the access list of its source. */
export const modeOfCopy = (source: Attr): number => copyModeOf(source) & 0o777;

/** The permission bits that limit a new copy in a directory, whose default list it will get. */
export type SourceMode = (directory: Ino) => Promise<number>;

export const sourceModeOf =
  (work: Work, source: Attr): SourceMode =>
  async (directory) => {
    const list = await accessListOf(work, source).catch(unless('ENODATA', 'ESTALE'));
    if (list === undefined) return modeOfCopy(source);
    const { tree, ctx } = work;
    const inherited = await tree.meta
      .getxattr(directory, ACL_DEFAULT_NAME, ctx.signal)
      .catch(unless('ENODATA'));
    return modeOfListedCopy(source.mode, list, inherited);
  };

/** The mode of a file that replaces `old`, and has the group `gid` and no access list. */
export function modeOfSuccessor(old: Attr, gid: number): number {
  return old.gid === gid ? modeOfCopy(old) : modeInOtherGroup(modeOfCopy(old));
}

/** The extended attributes of an inode whose names are wanted. Throws ESTALE. */
export async function xattrsOf(
  { tree: { meta }, ctx }: Work,
  attr: Attr,
  isWanted: (name: string) => boolean,
): Promise<Xattr[]> {
  const names = attr.hasXattrs ? await meta.listxattr(attr.ino as Ino, ctx.signal) : [];
  const xattrs: Xattr[] = [];
  for (const name of names.filter((one) => isWanted(textOf(one)))) {
    const value = await meta.getxattr(attr.ino as Ino, name, ctx.signal).catch(unless('ENODATA'));
    if (value !== undefined) xattrs.push({ name, value });
  }
  return xattrs;
}

export async function setXattrs({ tree, ctx }: Work, ino: number, xattrs: readonly Xattr[]): Promise<void> {
  for (const { name, value } of xattrs) await tree.files.setxattr(ctx, ino as Ino, name, value, { flags: 0 });
}

export async function accessListOf({ tree, ctx }: Work, attr: Attr): Promise<Uint8Array | undefined> {
  return attr.hasAccessAcl
    ? await tree.meta.getxattr(attr.ino as Ino, ACL_ACCESS_NAME, ctx.signal)
    : undefined;
}

/** Throws ESTALE if the inode is gone, and ENODATA if it has just lost its access list. */
export async function traitsOf(work: Work, attr: Attr): Promise<Traits> {
  const { uid, gid, mode } = attr;
  const accessList = await accessListOf(work, attr);
  return { uid, gid, mode: mode & 0o777, accessList, xattrs: await xattrsOf(work, attr, isTrait) };
}

/** Whether a file with the traits `own` needs no change to stand in for one with `wanted`. */
export const hasTraits = (own: Traits, wanted: Traits): boolean =>
  own.uid === wanted.uid &&
  own.gid === wanted.gid &&
  own.mode === wanted.mode &&
  equalBytes(own.accessList ?? EMPTY_BYTES, wanted.accessList ?? EMPTY_BYTES) &&
  wanted.xattrs.every(({ name, value }) =>
    own.xattrs.some((one) => equalBytes(one.name, name) && equalBytes(one.value, value)),
  );

/**
 * Gives a file the traits of another one. At no moment can a user do more than before or after. A
 * person cannot give a file away. The rights are then narrowed as far as necessary, and the result
 * is false.
 */
export async function giveTraits(work: Work, ino: Ino, traits: Traits): Promise<boolean> {
  const { tree, ctx } = work;
  const { accessList } = traits;
  const attr = await tree.meta.getattr(ino, ctx.signal);
  const isPlain = !attr.hasAccessAcl && accessList === undefined && attr.gid === traits.gid;
  if (!isPlain && attr.nlink > 0) await tree.files.setattr(ctx, ino, { mode: attr.mode & 0o700 });
  const { uid, gid } = await giveOwner(work, attr, traits);
  const hasGroup = gid === traits.gid;
  if (hasGroup && accessList !== undefined) {
    await setXattrs(work, ino, [{ name: ACL_ACCESS_NAME, value: accessList }]);
  } else if (attr.hasAccessAcl) {
    // The default list of its directory may let in more users than the other file did.
    await tree.files.removexattr(ctx, ino, ACL_ACCESS_NAME);
  }
  const mode = hasGroup ? traits.mode : modeInOtherGroup(traits.mode & (accessList ? 0o700 : 0o777));
  if (!isPlain || (attr.mode & 0o7777) !== mode) await tree.files.setattr(ctx, ino, { mode });
  let isWhole = hasGroup && uid === traits.uid;
  for (const xattr of traits.xattrs) {
    isWhole =
      (await setXattrs(work, ino, [xattr]).then(() => true, unless('EPERM', 'EACCES'))) === true && isWhole;
  }
  return isWhole;
}

/** Returns the owner and the group that the file has now. */
async function giveOwner({ tree, ctx }: Work, attr: Attr, { uid, gid }: Traits): Promise<Attr> {
  const give = (owner: { uid?: number; gid: number }): Promise<Attr | undefined> =>
    tree.files.setattr(ctx, attr.ino as Ino, owner).catch(unless('EPERM'));
  const given = attr.uid === uid ? undefined : await give({ uid, gid });
  return given ?? (attr.gid === gid ? undefined : await give({ gid })) ?? attr;
}

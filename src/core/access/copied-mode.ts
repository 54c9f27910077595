import { ACL_TAG, type Acl, parseAcl } from '../namespace/posix-acl.ts';

/** The rules for copies and successors of files, in the cluster and on local disks. */

/** Whether an extended attribute describes the content of its file, or gives it privileges. */
export const isOfContent = (name: string): boolean =>
  /^(?:user\.s3\.|user\.mime_type$|security\.capability$)/.test(name);

/**
 * The widest mode that gives no user more than `mode` does with the access list `list`. Without the
 * list, a named user counts as a member of the group or as another user.
 */
export function modeWithoutList(mode: number, list: Uint8Array | undefined): number {
  const mask = (mode >> 3) & 0o7;
  let [group, others] = [mask, mode & 0o7];
  for (const { tag, perm } of (list && parseAcl(list)) ?? []) {
    if (tag === ACL_TAG.USER || tag === ACL_TAG.GROUP_OBJ) group &= perm;
    if (tag === ACL_TAG.USER || tag === ACL_TAG.GROUP) others &= perm & mask;
  }
  return (mode & 0o7700) | (group << 3) | others;
}

/** The entries that the mask limits, and the mask itself as far as `mode` has its bits. */
const groupClass = (list: Acl, mode: number): string =>
  list
    .filter(({ tag }) => tag !== ACL_TAG.USER_OBJ && tag !== ACL_TAG.OTHER)
    .map(({ tag, id, perm }) => `${tag}:${id}:${perm & (mode >> 3)}`)
    .join();

/**
 * The mode to ask for a copy of an inode with the access list `list`, in a directory with the
 * default list `inherited`. If that gives the copy the same list, the mask can stay.
 */
export function modeOfListedCopy(mode: number, list: Uint8Array, inherited: Uint8Array | undefined): number {
  const [own, next] = [parseAcl(list), inherited && parseAcl(inherited)];
  const isSame = own !== undefined && next !== undefined && groupClass(own, mode) === groupClass(next, mode);
  return (isSame ? mode : modeWithoutList(mode, list)) & 0o777;
}

/** Members of the old group become others, and the other way round. Both get what both had. */
export function modeInOtherGroup(mode: number): number {
  const common = mode & (mode >> 3) & 0o7;
  return (mode & 0o700) | (common << 3) | common;
}

import { ACL_TAG, parseAcl } from '../namespace/posix-acl.ts';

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

/** Members of the old group become others, and the other way round. Both get what both had. */
export function modeInOtherGroup(mode: number): number {
  const common = mode & (mode >> 3) & 0o7;
  return (mode & 0o700) | (common << 3) | common;
}

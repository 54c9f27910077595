import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { ACL_TAG, type Acl } from '../namespace/posix-acl.ts';
import type { Identity } from './person.ts';

/** The bits of access(2). */
export const R_OK = 4;
export const W_OK = 2;
export const X_OK = 1;

/** The access check algorithm of acl(5), for a user without privileges. */
export function permits(user: Identity, attr: Attr, acl: Acl | undefined, wanted: number): boolean {
  const grants = (bits: number): boolean => (bits & wanted) === wanted;
  if (user.uid === attr.uid) return grants(attr.mode >> 6);
  // With an access list, the group bits of the mode are its mask.
  const [forGroup, forOthers] = [grants(attr.mode >> 3), grants(attr.mode)];
  // Linux does not look at a list whose mask is empty (acl_permission_check).
  if (acl === undefined || (attr.mode & 0o070) === 0) {
    return forGroup !== forOthers && user.isInGroup(attr.gid) ? forGroup : forOthers;
  }
  const named = acl.find(({ tag, id }) => tag === ACL_TAG.USER && id === user.uid);
  if (named !== undefined) return forGroup && grants(named.perm);
  const groups = acl.filter(({ tag, id }) =>
    tag === ACL_TAG.GROUP_OBJ ? user.isInGroup(attr.gid) : tag === ACL_TAG.GROUP && user.isInGroup(id),
  );
  return groups.length === 0 ? forOthers : forGroup && groups.some(({ perm }) => grants(perm));
}

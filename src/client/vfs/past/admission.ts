import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { permits, X_OK } from '../../../core/access/permission.ts';
import { ACL_ACCESS_NAME, ACL_TAG, parseAcl } from '../../../core/namespace/posix-acl.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { PastService } from '../../../ports/snapshots.ts';

/** The rule for the past, which `.snapshots` and the questions of commands share. */

/** A caller of the mount, after squashing. */
export interface User {
  readonly uid: number;
  readonly gid: number;
  /** The supplementary groups. Undefined: /proc hides them. */
  groups(): readonly number[] | undefined;
}

/** Whether the mode and the access list give a user the bits of access(2) in `wanted`. */
export async function allows(
  tree: Pick<MetaService, 'getxattr'>,
  user: User,
  attr: Attr,
  wanted: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { uid, gid } = user;
  if (uid === 0) return true;
  const hasList = attr.hasAccessAcl && attr.uid !== uid;
  const acl = hasList ? parseAcl(await tree.getxattr(attr.ino as Ino, ACL_ACCESS_NAME, signal)) : undefined;
  const asMemberOf = (groups: readonly number[]): boolean =>
    permits({ uid, gid, isInGroup: (group) => group === gid || groups.includes(group) }, attr, acl, wanted);
  const groups = user.groups();
  if (groups !== undefined) return asMemberOf(groups);
  // A group may have fewer rights than the others.
  const named = (acl ?? []).filter(({ tag }) => tag === ACL_TAG.GROUP).map(({ id }) => id);
  return [gid, attr.gid, ...named].every((group) => asMemberOf([group]));
}

/** An inode of the past. */
export interface Admission {
  readonly tree: PastService;
  readonly ino: Ino;
  /** Only for the directory at which a path enters the past: the root of the mount. */
  readonly root?: (() => Promise<Ino>) | undefined;
}

/**
 * The old rights must not show what later ones have closed. So an inode whose rights have changed
 * admits only root and its newest owner. The caller checks the old rights.
 */
export async function admits(
  { tree, ino, root }: Admission,
  user: User,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (user.uid === 0) return true;
  const owner = await tree.guardedFor(ino, root !== undefined, signal);
  if (owner === undefined) return true;
  return (
    owner === user.uid && (root === undefined || (await couldReach(tree, ino, await root(), user, signal)))
  );
}

/** The path to the entrance was checked in the present, but may have been closed at that time. */
async function couldReach(
  tree: PastService,
  ino: Ino,
  root: Ino,
  user: User,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const top = await tree.getattr(ino, signal);
  let below = top;
  for (let depth = 0; below.ino !== root && below.parent !== below.ino; depth++) {
    const above = await tree.getattr(below.parent as Ino, signal).catch(unless('ESTALE', 'ENODATA'));
    // A snapshot keeps no directory above its own.
    if (above === undefined) return top.uid === user.uid;
    if (depth === DIRECTORY_WALK_MAX || !(await allows(tree, user, above, X_OK, signal))) return false;
    below = above;
  }
  return true;
}

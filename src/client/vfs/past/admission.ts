import { equalBytes } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isSymlink } from '../../../base/posix.ts';
import { type OldInode, seesWithdrawn } from '../../../core/access/past.ts';
import { permits, X_OK } from '../../../core/access/permission.ts';
import { type Identity, identityOf } from '../../../core/access/person.ts';
import { ACL_ACCESS_NAME, ACL_TAG, parseAcl } from '../../../core/namespace/posix-acl.ts';
import type { Withdrawn } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { PastService } from '../../../ports/snapshots.ts';

/** The rule for the past, which `.snapshots`, the commands and the gateways share. */

/** A caller of the mount, after squashing. */
export interface User {
  readonly uid: number;
  readonly gid: number;
  /** The supplementary groups. Undefined: /proc hides them. */
  groups(): readonly number[] | undefined;
}

/** A caller of a mount, or a person with a key or a token. */
export type Reader = User | Identity;

type Lists = Pick<MetaService, 'getxattr'>;

/** What the checks read of a snapshot or a moment. */
export type GuardedTree = Pick<PastService, 'getattr' | 'getxattr' | 'guardOf'>;

async function withList(
  tree: Lists,
  { uid }: Reader,
  attr: Attr,
  signal: AbortSignal | undefined,
): Promise<OldInode> {
  const hasList = attr.hasAccessAcl && attr.uid !== uid;
  const acl = hasList ? parseAcl(await tree.getxattr(attr.ino as Ino, ACL_ACCESS_NAME, signal)) : undefined;
  return { attr, acl };
}

/** Whether a check of an inode passes, in whichever groups the user may be. */
function passes(user: Reader, { attr, acl }: OldInode, check: (user: Identity) => boolean): boolean {
  if ('isInGroup' in user) return check(user);
  const { uid, gid } = user;
  const groups = user.groups();
  if (groups !== undefined) return check(identityOf(uid, gid, groups));
  // A group may have fewer rights than the others.
  const named = (acl ?? []).filter(({ tag }) => tag === ACL_TAG.GROUP).map(({ id }) => id);
  return [gid, attr.gid, ...named].every((group) => check(identityOf(uid, gid, [group])));
}

/** Whether the mode and the access list give a user the bits of access(2) in `wanted`. */
export async function allows(
  tree: Lists,
  user: Reader,
  attr: Attr,
  wanted: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (user.uid === 0) return true;
  const inode = await withList(tree, user, attr, signal);
  return passes(user, inode, (each) => permits(each, attr, inode.acl, wanted));
}

/** An inode of the past. */
export interface Admission {
  readonly tree: GuardedTree;
  readonly ino: Ino;
  /** Only for the directory at which a path enters the past: the root of the mount. */
  readonly root?: (() => Promise<Ino>) | undefined;
}

const NOTHING: Withdrawn = { content: false, xattrs: [] };

/**
 * The parts of an inode that the user may not read, because they were replaced or removed since.
 * The caller checks the old rights.
 *
 * These must not show what later ones have closed. So an inode whose rights have changed admits
 * only root and its newest owner. For other users the result is undefined.
 */
export async function hiddenFrom(
  { tree, ino, root }: Admission,
  user: Reader,
  signal: AbortSignal | undefined,
): Promise<Withdrawn | undefined> {
  if (user.uid === 0) return NOTHING;
  const { uid: owner, withdrawn } = await tree.guardOf(ino, root !== undefined, signal);
  if (owner !== undefined) {
    if (owner !== user.uid) return undefined;
    if (root !== undefined && !(await couldReach(tree, ino, await root(), user, signal))) return undefined;
  }
  return withdrawn === undefined || (await couldWrite(tree, ino, user, signal)) ? NOTHING : withdrawn;
}

/** Whether later changes leave the user an inode with its content, or with its entries. */
export async function admits(
  inode: Admission,
  user: Reader,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  return (await hiddenFrom(inode, user, signal))?.content === false;
}

export const hidesXattr = ({ xattrs }: Withdrawn, name: Uint8Array): boolean =>
  xattrs.some((hidden) => equalBytes(hidden, name));

async function couldWrite(
  tree: GuardedTree,
  ino: Ino,
  user: Reader,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const inode = await withList(tree, user, await tree.getattr(ino, signal), signal);
  const parent = isSymlink(inode.attr) ? (inode.attr.parent as Ino) : 0;
  const directory =
    parent === 0 ? undefined : await withList(tree, user, await tree.getattr(parent, signal), signal);
  return passes(user, directory ?? inode, (each) => seesWithdrawn(each, inode, directory));
}

/** The path to the entrance was checked in the present, but may have been closed at that time. */
async function couldReach(
  tree: GuardedTree,
  ino: Ino,
  root: Ino,
  user: Reader,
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

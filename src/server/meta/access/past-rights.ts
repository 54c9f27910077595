import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isSymlink, S_IFDIR } from '../../../base/posix.ts';
import { type OldInode, seesWithdrawn } from '../../../core/access/past.ts';
import { X_OK } from '../../../core/access/permission.ts';
import type { Scope } from '../../../core/namespace/history/scopes.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { isAutomatic, withdrawnSince } from '../../../core/namespace/history/withdrawn.ts';
import { inodeKey } from '../../../core/namespace/keys.ts';
import { directoriesOf } from '../../../core/namespace/names.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { ATTR } from '../../../core/namespace/rows.ts';
import {
  END,
  type PathSpan,
  type Period,
  spansOf,
  valuesOf,
} from '../../../core/namespace/versions/path-spans.ts';
import { denied, KeyRights, type KeyUsers } from '../../../core/rules/permissions/key-rights.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { accessListIn } from '../leader/permissions.ts';
import type { LeaderContext, SessionContext } from '../requests/context.ts';

/** The permissions of a squashed key in snapshots and in history. */

/** Whether the key may learn the path of a directory, which may have been removed. */
export async function mayKnow({ lead, rights }: LeaderContext, directory: number): Promise<boolean> {
  const key = directory === ROOT_INO ? undefined : await lead.permissions.withRemoved(rights);
  if (key === undefined) return true;
  const attr = await key.tree.find(directory);
  return attr !== undefined && (await key.reaches(attr));
}

/**
 * The checks for one read of a snapshot. Undefined: nothing is checked. Throws FsError EACCES if
 * the directory of the snapshot is out of reach now. A snapshot keeps no directory above its own.
 */
export async function rightsAt(
  ctx: SessionContext,
  snapshot: Snapshot,
  { moment, root }: Scope,
): Promise<KeyRights | undefined> {
  const present = await ctx.lead.permissions.of(ctx.rights);
  if (present === undefined) return undefined;
  if (root !== present.tree.root && !(await mayKnow(ctx, root))) throw denied();
  const view = new View(ctx.replica.state, moment);
  const find = async (ino: number): Promise<Attr | undefined> => (await findAttrs(view, [ino]))[0];
  return new KeyRights(present.users, {
    root,
    find,
    findAbove: find,
    accessList: ({ ino }) => accessListIn(view, ino),
    admits: (attr) => passesGuards(ctx, present.users, snapshot, attr, find),
    async hidden(attr) {
      const isFree = !isAutomatic(snapshot, ctx.session.id) || (await couldWrite(present.users, view, attr));
      return isFree ? undefined : await withdrawnSince(ctx.replica.state, moment, attr);
    },
  });
}

async function couldWrite(users: KeyUsers, view: View, attr: Attr): Promise<boolean> {
  const withList = async (each: Attr): Promise<OldInode> => ({
    attr: each,
    acl: each.hasAccessAcl ? await accessListIn(view, each.ino) : undefined,
  });
  if (users.has(attr.uid)) return true;
  const [parent] = isSymlink(attr) ? await findAttrs(view, [attr.parent]) : [];
  if (parent !== undefined && users.has(parent.uid)) return true;
  const [inode, directory] = [await withList(attr), parent && (await withList(parent))];
  const judged = directory ?? inode;
  return users.triedFor(judged.attr, judged.acl).some((user) => seesWithdrawn(user, inode, directory));
}

/**
 * The old rights must not show what later ones have closed. A path enters the past at some
 * directory, and must pass the guard of each inode from there on.
 */
async function passesGuards(
  { lead }: LeaderContext,
  users: KeyUsers,
  snapshot: Snapshot,
  attr: Attr,
  find: (ino: number) => Promise<Attr | undefined>,
): Promise<boolean> {
  const passes = async (ino: number, isEntrance: boolean): Promise<boolean> => {
    const owner = await lead.past.guards.ownerFor(snapshot, ino, isEntrance);
    return owner === undefined || users.has(owner);
  };
  let at: Attr | undefined = attr;
  for (let depth = 0; at !== undefined && depth < DIRECTORY_WALK_MAX; depth++) {
    if (await passes(at.ino, true)) return true;
    if (at.ino === ROOT_INO || !(await passes(at.ino, false))) return false;
    at = await find(directoriesOf(at)[0]?.ino ?? 0);
  }
  return false;
}

/**
 * The times in which a path led through a directory that the key may not search. A directory has
 * the last rights that it had at that path. `ofLast` are the rights that the end of the path needs.
 */
export async function closedPeriods(
  { replica: { state } }: LeaderContext,
  { users, tree }: KeyRights,
  { root, names }: { readonly root: number; readonly names: readonly Uint8Array[] },
  ofLast: number,
): Promise<Period[]> {
  const isOpen = async (span: PathSpan, wanted: number): Promise<boolean> => {
    const rows = span.died === END ? state : new View(state, span.died);
    const key = new KeyRights(users, { ...tree, accessList: ({ ino }) => accessListIn(rows, ino) });
    for await (const { value } of valuesOf(state, inodeKey(span.ino), span)) {
      return await key.permits(ATTR.decode(value), wanted);
    }
    return false;
  };
  const closed: Period[] = [];
  for (let depth = 0; depth <= names.length; depth++) {
    const wanted = depth < names.length ? X_OK : ofLast;
    for await (const span of wanted === 0 ? [] : spansOf(state, root, names.slice(0, depth))) {
      if (span.type === S_IFDIR && !(await isOpen(span, wanted))) closed.push(span);
    }
  }
  return closed;
}

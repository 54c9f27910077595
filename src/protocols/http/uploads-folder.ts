import { randomUUID } from 'node:crypto';
import { FsError, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory } from '../../base/posix.ts';
import { textOf } from '../../client/files/file-info.ts';
import { asPerson, unchecked } from '../../client/files/person/as-person.ts';
import { rightsOver } from '../../client/files/person/tree-rights.ts';
import type { Entry } from '../../client/files/resolve.ts';
import type { Work } from '../../client/files/tree.ts';
import { W_OK, X_OK } from '../../core/access/permission.ts';
import type { Identity } from '../../core/access/person.ts';
import { isPlanted } from '../../core/access/planted.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { ServedTree } from './context.ts';
import { firstDirectory, firstHome } from './home.ts';
import { privateDirectory } from './parts.ts';

/**
 * The directory that has all uploads in parts of one protocol. It belongs to the user of the
 * gateway's key, because its owner could exchange the parts of others.
 */

interface FolderWork {
  readonly tree: ServedTree;
  readonly signal: AbortSignal | undefined;
}

/**
 * Its place, which is `usual` for root. Another key has a name of its own, so that it shares no
 * directory with root. It keeps a directory that RingFS 0.4.0 has made.
 */
async function placeOf({ tree, signal }: FolderWork, usual: Entry): Promise<Entry> {
  const { identity, meta } = unchecked(tree);
  if (identity === undefined) return usual;
  if ((await meta.lookup(usual.parent, usual.name, signal))?.uid === identity.uid) return usual;
  const { ino } = await writableDirectory(
    { tree, signal },
    await meta.getattr(usual.parent, signal),
    identity,
  );
  return { parent: ino as Ino, name: Buffer.from(`${textOf(usual.name)}-${identity.uid}`) };
}

/** Each request of an upload must find the same one. It is `top` if the user has none. */
async function writableDirectory({ tree, signal }: FolderWork, top: Attr, user: Identity): Promise<Attr> {
  if (top.uid === user.uid) return top;
  const hers = asPerson(tree, user);
  const home = await firstHome(hers, user.uid, signal);
  if (home !== undefined) return home.attr;
  const rights = rightsOver(unchecked(tree).meta, user, signal);
  const isWritable = (attr: Attr): Promise<boolean> => rights.permits(attr, W_OK | X_OK);
  return (await isWritable(top)) ? top : ((await firstDirectory(hers, top, isWritable, signal))?.attr ?? top);
}

/** Undefined if there is none. One that a user has planted has no uploads of a gateway. */
export async function findUploadsFolder(
  work: FolderWork,
  usual: Entry,
): Promise<{ readonly entry: Entry; readonly attr: Attr } | undefined> {
  const entry = await placeOf(work, usual);
  const { identity, meta } = unchecked(work.tree);
  const attr = await meta.lookup(entry.parent, entry.name, work.signal);
  if (attr === undefined || !isDirectory(attr)) return undefined;
  if (isPlanted(meta.stamp, await meta.getattr(entry.parent, work.signal), attr, identity?.uid ?? 0)) {
    return undefined;
  }
  return attr.uid === (identity?.uid ?? attr.uid) ? { entry, attr } : undefined;
}

/** Makes it if it is missing. Throws EACCES if the key of the gateway has no place for it. */
export async function ensureUploadsFolder({ tree: checked, ctx }: Work, usual: Entry): Promise<Attr> {
  const tree: ServedTree = unchecked(checked);
  const { uid, gid } = tree.identity ?? { uid: 0, gid: 0 };
  const work = { tree, ctx: { ...ctx, caller: { ...ctx.caller, uid, gid } } };
  const entry = await placeOf({ tree, signal: ctx.signal }, usual);
  const attr = await privateDirectory(work, entry.parent, entry.name).catch(unless('EACCES'));
  if (attr?.uid === uid && isDirectory(attr)) return attr;
  if (attr !== undefined && tree.identity === undefined) return await takeOver(work, entry, attr);
  throw new FsError(
    'EACCES',
    `the key of this gateway may not make the directory ${textOf(entry.name)} for parts`,
  );
}

/** Each user can take the name in a directory such as the top one, whose mode is 1777. */
async function takeOver(work: Work, { parent, name }: Entry, attr: Attr): Promise<Attr> {
  const { tree, ctx } = work;
  if (isDirectory(attr) && attr.uid === (await tree.meta.getattr(parent, ctx.signal)).uid) return attr;
  // RingFS 0.4.0 has given such a directory to the user of the first upload.
  if (isDirectory(attr) && (attr.mode & 0o777) === 0o700) {
    return await tree.files.setattr(ctx, attr.ino as Ino, { uid: 0, gid: 0, mode: 0o700 });
  }
  const aside = Buffer.from(`${textOf(name)}.replaced-${randomUUID()}`);
  await tree.files.rename(ctx, parent, name, parent, aside, 0);
  return await privateDirectory(work, parent, name);
}

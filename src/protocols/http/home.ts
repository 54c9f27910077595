import { EMPTY_BYTES } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { isDirectory } from '../../base/posix.ts';
import { directoryAt } from '../../client/files/resolve.ts';
import type { Tree } from '../../client/files/tree.ts';
import type { ListedEntry } from '../../client/vfs/listing.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { GatewayContext } from './context.ts';
import { encodePath } from './path.ts';

const HOMES = Buffer.from('home');
const ifAbsent = unless('ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP', 'ESTALE');

/**
 * The encoded path of the home of a person who has the whole tree. It is a directory of her own:
 * /home/NAME, /NAME, or else the first one in /home.
 */
export async function homeOf(context: GatewayContext, signal: AbortSignal): Promise<string | undefined> {
  const { login, identity } = context;
  if (login?.owner === undefined || identity === undefined || login.root !== undefined) return undefined;
  const { tree } = context;
  const name = Buffer.from(login.name);
  for (const names of [[HOMES, name], [name]]) {
    const attr = await directoryAt(tree, names, signal).catch(ifAbsent);
    if (attr?.uid === identity.uid) return encodePath(names);
  }
  const found = await firstHome(tree, identity.uid, signal);
  return found && encodePath([HOMES, found.name]);
}

/** The first directory in /home that a user owns. */
export async function firstHome(
  tree: Tree,
  uid: number,
  signal?: AbortSignal,
): Promise<ListedEntry | undefined> {
  const homes = await directoryAt(tree, [HOMES], signal).catch(ifAbsent);
  return homes && (await firstDirectory(tree, homes, (attr) => attr.uid === uid, signal));
}

/** It looks only at the first page of the listing. */
export async function firstDirectory(
  { meta }: Tree,
  parent: Attr,
  fits: (attr: Attr) => boolean | Promise<boolean>,
  signal?: AbortSignal,
): Promise<ListedEntry | undefined> {
  const page = await meta
    .readdir(parent.ino as Ino, EMPTY_BYTES, READDIR_ENTRIES_MAX, true, signal)
    .catch(ifAbsent);
  for (const { name, attr } of page?.entries ?? []) {
    if (attr !== undefined && isDirectory(attr) && (await fits(attr))) return { name, attr };
  }
  return undefined;
}

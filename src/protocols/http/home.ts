import { EMPTY_BYTES } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { isDirectory } from '../../base/posix.ts';
import { resolve } from '../../client/files/resolve.ts';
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
  const at = async (...names: Uint8Array[]): Promise<Attr | undefined> =>
    (await resolve(tree, { names, directory: true }, { followLast: true }, signal).catch(ifAbsent))?.attr;
  const isHers = (attr: Attr | undefined): boolean => attr?.uid === identity.uid && isDirectory(attr);
  const name = Buffer.from(login.name);
  for (const names of [[HOMES, name], [name]]) if (isHers(await at(...names))) return encodePath(names);
  const homes = await at(HOMES);
  if (homes === undefined) return undefined;
  const page = await tree.meta
    .readdir(homes.ino as Ino, EMPTY_BYTES, READDIR_ENTRIES_MAX, true, signal)
    .catch(ifAbsent);
  const found = page?.entries.find(({ attr }) => isHers(attr));
  return found && encodePath([HOMES, found.name]);
}

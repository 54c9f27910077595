import { posix } from 'node:path';
import { unless } from '../../base/errno.ts';
import { isWithin } from '../../base/is-within.ts';
import type { Files } from '../../client/files/files.ts';
import { DIRECTORIES_AHEAD } from '../../client/files/limits.ts';
import type { WalkedFile } from '../../client/files/walk-tree.ts';
import { hasOwnLimit, Quotas } from '../../library/quotas.ts';
import type { Session } from '../file-session.ts';

/** Where the files of one user are. */

/** The search takes some seconds at most. `ringfs find --user` has no limit. */
const ENTRIES_MAX = 100_000;
/** Files outside the homes are summed by this many names of their directory. */
const PLACE_DEPTH = 2;

export interface Place {
  readonly path: string;
  readonly bytes: number;
  /** Files, directories and links together. */
  readonly files: number;
}

export interface OwnedFiles extends Omit<Place, 'path'> {
  readonly hasQuota: boolean;
  /** With all that they contain, also of other owners. */
  readonly homes: readonly Place[];
  /** Only her own files. The largest comes first. */
  readonly elsewhere: readonly Place[];
  /** False: the search outside the homes has not covered the whole tree. */
  readonly isComplete: boolean;
}

/** All entries below `directory`, without the homes and what they contain. */
async function* outside(
  files: Files,
  directory: string,
  homes: readonly string[],
): AsyncGenerator<WalkedFile> {
  for await (const file of files.walk(directory, { depthMax: 1 })) {
    if (homes.includes(file.pathText)) continue;
    yield file;
    if (file.type !== 'directory') continue;
    if (homes.some((home) => isWithin(home, file.pathText))) yield* outside(files, file.pathText, homes);
    else yield* files.walk(file.path, { directoriesAhead: DIRECTORIES_AHEAD });
  }
}

async function search(
  files: Files,
  uid: number,
  homes: readonly string[],
): Promise<Pick<OwnedFiles, 'elsewhere' | 'isComplete'>> {
  const places = new Map<string, Place>();
  const linked = new Set<number>();
  let entries = 0;
  for await (const file of outside(files, '/', homes)) {
    if (++entries > ENTRIES_MAX) break;
    if (file.uid !== uid || linked.has(file.ino)) continue;
    if (file.links > 1) linked.add(file.ino);
    const directory = file.type === 'directory' ? file.pathText : posix.dirname(file.pathText);
    const path = directory.split('/', 1 + PLACE_DEPTH).join('/');
    const sum = places.get(path) ?? { bytes: 0, files: 0 };
    places.set(path, { path, bytes: sum.bytes + file.allocatedBytes, files: sum.files + 1 });
  }
  const elsewhere = [...places.values()].sort((a, b) => b.bytes - a.bytes || b.files - a.files);
  return { elsewhere, isComplete: entries <= ENTRIES_MAX };
}

/** Of `candidates`, the directories that she owns are her homes. Throws FsError. */
export async function ownedFiles(
  { files, client }: Session,
  uid: number,
  candidates: readonly string[],
): Promise<OwnedFiles> {
  const quotas = new Quotas(client.meta);
  const [quota] = await quotas.get({ uid });
  const homes: Place[] = [];
  for (const path of [...new Set(candidates)].sort()) {
    const found = await files.stat(path, { followLinks: false }).catch(unless('ENOENT', 'ENOTDIR'));
    if (found?.type !== 'directory' || found.uid !== uid) continue;
    if (homes.some((home) => isWithin(path, home.path))) continue;
    const [{ usedBytes, usedFiles }] = await quotas.get({ path });
    homes.push({ path, bytes: usedBytes, files: usedFiles });
  }
  const paths = homes.map(({ path }) => path);
  const rest = quota.usedFiles === 0 ? { elsewhere: [], isComplete: true } : await search(files, uid, paths);
  return { bytes: quota.usedBytes, files: quota.usedFiles, hasQuota: hasOwnLimit(quota), homes, ...rest };
}

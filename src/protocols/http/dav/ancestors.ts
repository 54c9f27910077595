import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Work } from '../../../client/files/tree.ts';
import { clientRoot } from '../../../client/files/tree.ts';

/** A directory and those above it, the nearest first, up to the root of the gateway. */
export async function directoriesFrom({ tree: { meta }, ctx }: Work, start: number): Promise<Ino[]> {
  const chain: Ino[] = [];
  for (let ino = start as Ino; ino !== 0 && ino !== chain.at(-1); ) {
    if (chain.push(ino) > DIRECTORY_WALK_MAX) {
      throw new FsError('ELOOP', `it is more than ${DIRECTORY_WALK_MAX} directories deep`);
    }
    if (ino === clientRoot(meta)) break;
    ino = ((await meta.getattr(ino, ctx.signal).catch(unless('ESTALE')))?.parent ?? 0) as Ino;
  }
  return chain;
}

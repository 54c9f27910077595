import { chunkOf } from '../../../core/namespace/extents.ts';
import type { Attr, CommitOk, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { REPLAY_PATH_DEPTH_MAX } from '../../limits.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { Base } from '../write-behind/log/pending-change.ts';
import { changesContent, type Place } from './steps.ts';

/** The files whose content `ops` change, as the cache has them before. `ops` have read `attrs`. */
export function basesOf(
  cache: MetaCache,
  ops: readonly Op[],
  { results, touched }: CommitOk,
  attrs: readonly Attr[],
): Base[] {
  const bases: Base[] = [];
  for (const [at, { body }] of ops.entries()) {
    const ino = results[at]?.ino;
    if (body === undefined || !changesContent(body) || bases.some(({ attr }) => attr.ino === ino)) continue;
    const read = attrs.find((attr) => attr.ino === ino);
    // A file that the same change has made was empty.
    const attr = read ?? { ...touched.find((inode) => inode.attr?.ino === ino)!.attr!, size: 0 };
    const isEmptied = body.$case === 'setAttr' && body.value.size === 0;
    bases.push(baseOf(cache, isEmptied ? { ...attr, size: 0 } : attr));
  }
  return bases;
}

function baseOf(cache: MetaCache, attr: Attr): Base {
  if (attr.size === 0) return { attr, chunks: [], complete: true };
  const last = chunkOf(attr.size - 1);
  const indexes = last === 0 ? [0] : cache.chunkIndexes(attr.ino);
  if (indexes === undefined) return { attr, chunks: cache.knownChunks(attr), complete: false };
  const rows = indexes.map((index) => cache.chunk(attr.ino, index));
  const chunks = rows.filter((row) => row !== undefined && row !== null);
  return { attr, chunks, complete: !rows.includes(undefined) };
}

/** Adds the cached names of `inos`, and of the directories above them, to `places`. */
export function notePlaces(cache: MetaCache, inos: Iterable<number>, places: Map<number, Place>): void {
  let wanted = new Set(inos);
  for (let depth = 0; wanted.size > 0 && depth < REPLAY_PATH_DEPTH_MAX; depth++) {
    const parents = new Set<number>();
    for (const ino of wanted) {
      const attr = cache.newestAttr(ino);
      const parent = attr?.parent || (attr?.names?.home ?? 0);
      if (parent !== 0 && parent !== ino) parents.add(parent);
    }
    for (const parent of parents) {
      for (const [ino, name] of cache.namesOf(parent, wanted)) places.set(ino, { parent, name });
    }
    wanted = parents;
  }
}

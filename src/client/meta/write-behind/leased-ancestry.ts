import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Ancestry } from '../../../core/namespace/context.ts';
import { inodeKey } from '../../../core/namespace/keys.ts';
import { RowNotLoaded } from '../../../core/namespace/types.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

/**
 * The parents of directories for the check against cycles, from attributes under a lease. The
 * ancestors need not be delegated. Another client can make `moved` an ancestor of the target only
 * by a move whose own check reads `moved`, and that waits for the pending changes of this client.
 *
 * The search ends at the first directory above `moved`. So it stays inside a client's subtree.
 */
export function leasedAncestry(cache: Pick<MetaCache, 'attr'>): Ancestry {
  let known: { readonly moved: Attr; readonly above: ReadonlySet<number> } | undefined;
  return (directory, moved) => {
    if (known?.moved !== moved) known = { moved, above: directoriesAbove(cache, moved) };
    if (known.above.has(directory)) return directory;
    const attr = cache.attr(directory);
    if (attr === undefined) throw new RowNotLoaded([inodeKey(directory)]);
    return attr.parent;
  };
}

function directoriesAbove(cache: Pick<MetaCache, 'attr'>, { parent }: Attr): Set<number> {
  const above = new Set<number>();
  let at: number | undefined = parent;
  while (at !== undefined && !above.has(at) && above.size < DIRECTORY_WALK_MAX) {
    above.add(at);
    at = cache.attr(at)?.parent;
  }
  return above;
}

import type { Random } from '../base/random.ts';
import type { BlockSet } from './block-set.ts';
import { listBundles, NameDigests } from './bundle-names.ts';
import { PROBES_MAX } from './limits.ts';
import type { Repository } from './repository.ts';

/**
 * The good blocks whose bundles a nightly run probes. A probe is a request, and a listing has a
 * thousand names for that price. So in a large place, these are only the bundles that the listing
 * may lack, the `suspects`, and a random sample of the others. Throws ObjectStoreError.
 */
export async function doubtfulBlocks(
  { store, index }: Repository,
  random: Random,
  suspects?: ReadonlySet<string>,
): Promise<BlockSet> {
  const { listings } = index;
  const every = Math.ceil(listings.count / PROBES_MAX);
  let isDoubtful = (_bundle: number): boolean => true;
  if (every > 1) {
    const [digests, turn] = [new NameDigests(), random.below(every)];
    for await (const name of listBundles(store)) digests.toggle(name);
    for await (const bundle of listings.bundleNumbers()) digests.toggle(listings.nameOf(bundle));
    const isSuspect = (name: string): boolean => digests.differAt(name) || suspects?.has(name) === true;
    isDoubtful = (bundle) => bundle % every === turn || isSuspect(listings.nameOf(bundle));
  }
  const blocks = index.newSet();
  const isBest = (row: number): boolean =>
    listings.stateAt(row) === 'good' && listings.copiesAt(row)[0] === row;
  for await (const bundle of listings.bundles(isBest, isDoubtful)) {
    for (const { id } of bundle.blocks) blocks.add(id);
  }
  return blocks;
}

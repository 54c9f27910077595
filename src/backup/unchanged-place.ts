import { forEachLimited } from '../base/async.ts';
import type { Random } from '../base/random.ts';
import { BackupIndex } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { INDEXES } from './block-index.ts';
import type { BlockSender } from './block-sender.ts';
import { listBundles, toggled } from './bundle-names.ts';
import { Catalog, HASHED_NAME } from './catalog.ts';
import { hasLastByte } from './damage.ts';
import { BLOCKS_IN_FLIGHT_MAX, PROBES_MAX, SAMPLED_INDEXES } from './limits.ts';
import type { Listings } from './listings.ts';
import { type Backup, indexesOf, objectNames } from './manifests.ts';
import { readOneNamed } from './named-objects.ts';

/** A backup of an unchanged directory needs no index, if the place is unchanged too. */

interface Components {
  readonly store: ObjectStore;
  readonly random: Random;
  readonly signal: AbortSignal | undefined;
  /** Gets the names of the bundles that have failed their probe. */
  readonly suspects: Set<string>;
}

/** `bundlesDigest` for a manifest. A small place gets none, because each run checks all of it. */
export async function digestOfBundles(
  listings: Listings,
  stored: BlockSender['stored'],
): Promise<number | undefined> {
  if (listings.count + stored.count <= PROBES_MAX) return undefined;
  let { digest } = stored;
  for await (const bundle of listings.bundleNumbers()) digest = toggled(digest, listings.nameOf(bundle));
  return digest;
}

/**
 * The indexes of `last`, if the place has the same indexes and bundles as then, and a sample of
 * both is sound. A prune, a repair or a note of damage is a new index. Throws ObjectStoreError.
 */
export async function indexesIfUnchanged(
  c: Components,
  last: Backup,
): Promise<readonly string[] | undefined> {
  const indexes = await indexesOf(c.store, last);
  const names = objectNames([], indexes);
  const isUnchanged =
    names.length > 0 &&
    (await hasOnly(c.store, new Set(names))) &&
    (await digestOfListing(c)) === last.bundlesDigest &&
    (await isSampleSound(c, names));
  return isUnchanged ? indexes : undefined;
}

/** Whether the store lists exactly these indexes, and the catalog has no other. */
async function hasOnly(store: ObjectStore, indexes: ReadonlySet<string>): Promise<boolean> {
  const isIndex = (name: string): boolean => name.startsWith(`${INDEXES}/`) && HASHED_NAME.test(name);
  const listed = new Set<string>();
  for await (const name of store.list(`${INDEXES}/`)) if (isIndex(name)) listed.add(name);
  const known = [...listed, ...(await new Catalog(store).read())].filter(isIndex);
  return listed.size === indexes.size && known.every((name) => indexes.has(name));
}

async function digestOfListing({ store, signal }: Components): Promise<number> {
  let digest = 0;
  for await (const name of listBundles(store)) {
    signal?.throwIfAborted();
    digest = toggled(digest, name);
  }
  return digest;
}

async function isSampleSound(
  { store, random, signal, suspects }: Components,
  indexes: string[],
): Promise<boolean> {
  const sample = sampleOf(indexes, SAMPLED_INDEXES, random);
  for (const name of sample) {
    const { object } = await readOneNamed(store, name, (bytes) => BackupIndex.decode(bytes));
    if (object === undefined) return false;
    const bundles = sampleOf(object.bundles, PROBES_MAX / sample.length, random);
    await forEachLimited(bundles, BLOCKS_IN_FLIGHT_MAX, async (bundle) => {
      signal?.throwIfAborted();
      if (!(await hasLastByte(store, bundle))) suspects.add(bundle.name);
    });
  }
  return suspects.size === 0;
}

/** At most `count` items at even distances, from a random one on. */
function sampleOf<T>(items: readonly T[], count: number, random: Random): T[] {
  const every = Math.max(1, Math.ceil(items.length / count));
  const turn = random.below(every);
  return items.filter((_, at) => at % every === turn);
}

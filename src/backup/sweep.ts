import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import type { BlockIndex } from './block-index.ts';
import { BundleList, listBundles, NameDigests } from './bundle-names.ts';
import type { Listings } from './listings.ts';
import { Bits } from './scratch/scratch.ts';

/** Finds the bundles that a prune deletes: those that were there at its start, and are not kept. */
export class Sweep {
  keptBytes = 0;
  readonly #listings: Listings;
  readonly #stored: BundleList;
  /** The numbers of the kept bundles that the index had. */
  readonly #kept: Bits;
  /** It saves the search of the scratch for most names. Its errors only leave garbage. */
  readonly #digests = new NameDigests();

  private constructor(listings: Listings) {
    this.#listings = listings;
    this.#stored = new BundleList(listings.scratch);
    this.#kept = new Bits(listings.scratch);
  }

  /** Must come before the first new bundle is written. Throws ObjectStoreError. */
  static async begin(store: ObjectStore, { listings }: BlockIndex): Promise<Sweep> {
    const sweep = new Sweep(listings);
    for await (const name of listBundles(store)) {
      sweep.#stored.push(name);
      sweep.#digests.toggle(name);
    }
    return sweep;
  }

  /** Once for each bundle that stays. Returns it. */
  keep(bundle: Bundle): Bundle {
    this.keptBytes += bundle.size;
    const number = this.#listings.numberOfBundle(bundle.name);
    if (number !== undefined && this.#kept.add(number)) this.#digests.toggle(bundle.name);
    return bundle;
  }

  async *garbage(): AsyncGenerator<string, void> {
    for (const name of this.#stored) {
      const pause = this.#listings.scratch.step();
      if (pause !== undefined) await pause;
      if (!this.#digests.differAt(name)) continue;
      const number = this.#listings.numberOfBundle(name);
      if (number === undefined || !this.#kept.has(number)) yield name;
    }
  }
}

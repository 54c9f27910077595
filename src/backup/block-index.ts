import { forEachOf } from '../base/async.ts';
import { fromHex } from '../base/bytes.ts';
import { getOrInsert } from '../base/get-or-insert.ts';
import type { BlockId } from '../base/ids.ts';
import { formsIn } from '../content/block-form.ts';
import { BackupIndex, type BackupProof, type Bundle } from '../gen/ringfs/v1/backup.ts';
import { type ObjectStore, ObjectStoreError } from '../ports/object-store.ts';
import { BlockSet } from './block-set.ts';
import { listBundles } from './bundle-names.ts';
import { BUNDLES_IN_FLIGHT_MAX, INDEX_BLOCKS_MAX } from './limits.ts';
import { Listings, type Location } from './listings.ts';
import { putNamed, readNamed } from './named-objects.ts';
import { readObject } from './read-object.ts';
import { Bits, type Scratch } from './scratch/scratch.ts';

export const INDEXES = 'index';

export type Bundles = AsyncIterable<Bundle> | Iterable<Bundle>;

/**
 * Where the blocks of a repository are. All that grows with them is in the scratch. The methods
 * throw ObjectStoreError and BackupError.
 */
export class BlockIndex {
  /** Of all index objects that could be read. */
  readonly names = new Set<string>();
  /** Of those that could not. */
  readonly unreadable: string[] = [];
  /** Of those that list damage. */
  readonly notesOfDamage = new Set<string>();
  /** The last prune has left one, unless it was killed or its backups are small. */
  readonly proofs: BackupProof[] = [];
  readonly listings: Listings;
  /** The rows of the copies that were good until this run has read them. */
  #unnoted: Bits;
  readonly #store: ObjectStore;

  private constructor(store: ObjectStore, scratch: Scratch) {
    this.#store = store;
    this.listings = new Listings(scratch);
    this.#unnoted = new Bits(scratch);
  }

  static async load(store: ObjectStore, scratch: Scratch): Promise<BlockIndex> {
    const index = new BlockIndex(store, scratch);
    const { listings } = index;
    const notes = new Listings(scratch);
    for await (const { id, object, isAbsent } of readNamed(store, INDEXES, (bytes) =>
      BackupIndex.decode(bytes),
    )) {
      if (object === undefined) {
        if (!isAbsent) index.unreadable.push(id);
        continue;
      }
      index.names.add(id);
      if (object.proof !== undefined) index.proofs.push(object.proof);
      if (object.damaged) index.notesOfDamage.add(id);
      for (const bundle of object.bundles) (object.damaged ? notes : listings).put(bundle, 'append');
    }
    await listings.settle();
    await notes.settle();
    for await (const { name, blocks } of notes.bundles(() => true)) {
      for (const { id } of blocks) {
        const row = listings.copyIn(name, id);
        if (row !== undefined) listings.setState(row, 'noted');
      }
    }
    return index;
  }

  newSet(): BlockSet {
    return new BlockSet(this.listings);
  }

  /** Reads the bundles that may have blocks which no index lists, and returns these blocks. */
  async scan(signal?: AbortSignal): Promise<BlockSet> {
    const { listings } = this;
    const added = this.newSet();
    await forEachOf(listBundles(this.#store), BUNDLES_IN_FLIGHT_MAX, async (name) => {
      signal?.throwIfAborted();
      const bytes = listings.isFull(name) ? undefined : await readObject(this.#store, name);
      if (bytes === undefined) return;
      const forms = [...formsIn(bytes)].filter(({ id }) => listings.copyIn(name, id) === undefined);
      const blocks = forms.map((form) => ({ ...form, id: fromHex(form.id) }));
      listings.put({ name, size: bytes.length, blocks }, 'add');
      for (const { id } of forms) added.add(id);
    });
    return added;
  }

  /** Whether a backup may leave the block out. */
  has(id: BlockId): boolean {
    return this.#isGood(this.listings.copiesOf(id)[0]);
  }

  /** The best location. */
  find(id: BlockId): Location | undefined {
    const [best] = this.listings.copiesOf(id);
    return best === undefined ? undefined : this.listings.locationAt(best);
  }

  /** Best first. */
  locationsOf(id: BlockId): readonly Location[] {
    return this.listings.copiesOf(id).map((row) => this.listings.locationAt(row));
  }

  /** Whether the block was bad in this bundle, and may be good in another one. */
  hasUntriedCopy(id: Uint8Array, bundle: string): boolean {
    const { listings } = this;
    const copies = listings.copiesOf(id);
    const isBad = (row: number): boolean => listings.stateAt(row) === 'bad';
    return copies.length > 1 && isBad(listings.copyIn(bundle, id)!) && !isBad(copies[0]!);
  }

  /** Those of the blocks for which `has` does not hold. */
  lacking(blocks: BlockSet): Promise<BlockSet> {
    return blocks.filter((number) => !this.#isGood(this.listings.copiesAt(number)[0]));
  }

  /** Those of the blocks whose number of locations, good or not, is accepted. */
  withCopies(blocks: BlockSet, accepts: (count: number) => boolean): Promise<BlockSet> {
    return blocks.filter((number) => accepts(this.listings.copiesAt(number).length));
  }

  /** Records whether a block could be read in one of its bundles. */
  learn(id: BlockId, bundle: string, isGood: boolean): void {
    const row = this.listings.copyIn(bundle, id)!;
    if (this.#isGood(row) && !isGood) this.#unnoted.add(row);
    this.listings.setState(row, isGood ? 'good' : 'bad');
  }

  /**
   * Stores a note of the damage that this run has found, so that the next backup sends these blocks
   * again. False if the store refuses it; the store may be read-only.
   */
  async noteDamage(): Promise<boolean> {
    const [{ listings }, unnoted] = [this, this.#unnoted];
    if (unnoted.size === 0) return true;
    this.#unnoted = new Bits(listings.scratch);
    const bundles = listings.bundles((row) => unnoted.has(row) && listings.stateAt(row) === 'bad');
    try {
      for (const name of await this.write(bundles, { damaged: true })) this.notesOfDamage.add(name);
      return true;
    } catch (error) {
      if (error instanceof ObjectStoreError) return false;
      throw error;
    }
  }

  /** The bundles of a few blocks, each with only these. Blocks without a location are left out. */
  bundlesOf(ids: Iterable<BlockId>): Bundle[] {
    const bundles = new Map<string, Bundle>();
    for (const id of ids) {
      const location = this.find(id);
      if (location === undefined) continue;
      const { bundle, offset, size } = location;
      const { blocks } = getOrInsert(bundles, bundle.name, (): Bundle => ({ ...bundle, blocks: [] }));
      blocks.push({ id: fromHex(id), offset, size });
    }
    return [...bundles.values()];
  }

  /**
   * `bundlesOf` for any number of blocks. It takes the locations that are best when it gets there.
   */
  bundlesWith(blocks: BlockSet): Bundles {
    const { listings } = this;
    if (blocks.size === 0) return [];
    return listings.bundles(
      (row) => blocks.numbers.has(listings.numberAt(row)) && listings.copiesAt(row)[0] === row,
    );
  }

  /** Like `bundlesWith`, for all good locations except the best ones of `used`. */
  unusedBy(used: BlockSet): Bundles {
    const { listings } = this;
    return listings.bundles(
      (row) =>
        this.#isGood(row) &&
        listings.copiesAt(row).includes(row, used.numbers.has(listings.numberAt(row)) ? 1 : 0),
    );
  }

  /**
   * Stores the list in as many objects as it needs. Unless it is of damage, that is at least one.
   */
  async write(bundles: Bundles, { damaged = false } = {}): Promise<string[]> {
    const names: string[] = [];
    const part: Bundle[] = [];
    const put = async (): Promise<void> => {
      const bytes = BackupIndex.encode({ bundles: part.splice(0), replaces: [], damaged }).finish();
      names.push(await putNamed(this.#store, INDEXES, bytes));
      this.names.add(names.at(-1)!);
    };
    let blocks = 0;
    for await (const bundle of bundles) {
      if (blocks >= INDEX_BLOCKS_MAX) {
        await put();
        blocks = 0;
      }
      part.push(bundle);
      blocks += bundle.blocks.length + 1;
    }
    if (part.length > 0 || !damaged) await put();
    return names;
  }

  #isGood(row: number | undefined): boolean {
    return row !== undefined && this.listings.stateAt(row) === 'good';
  }
}

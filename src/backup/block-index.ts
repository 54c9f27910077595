import { forEachLimited } from '../base/async.ts';
import { fromHex, toHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { formsIn } from '../content/block-form.ts';
import { BackupIndex, type Bundle } from '../gen/ringfs/v1/backup.ts';
import { type ObjectStore, ObjectStoreError } from '../ports/object-store.ts';
import { BUNDLES_IN_FLIGHT_MAX, INDEX_BLOCKS_MAX } from './limits.ts';
import { putNamed, readNamed } from './named-objects.ts';
import { readObject } from './read-object.ts';

export const INDEXES = 'index';
const BUNDLE_NAME = /^data\/[0-9a-f]{2}\/[0-9a-f]{30}$/;

/** Best first. `noted`: an earlier run has found damage there. `bad`: this run has. */
const STATES = ['good', 'noted', 'bad'] as const;

export interface Location {
  readonly bundle: Pick<Bundle, 'name' | 'size'>;
  readonly offset: number;
  readonly size: number;
  state: (typeof STATES)[number];
}

/** The bytes of the blocks that a bundle is listed with. */
export const listedBytes = ({ blocks }: Bundle): number => blocks.reduce((sum, { size }) => sum + size, 0);

/** Throws ObjectStoreError. */
export async function listBundles(store: ObjectStore): Promise<string[]> {
  const names: string[] = [];
  for await (const name of store.list('data/')) if (BUNDLE_NAME.test(name)) names.push(name);
  return names;
}

function byBundle(located: Iterable<readonly [BlockId, Location | undefined]>): Bundle[] {
  const bundles = new Map<string, Bundle>();
  for (const [id, location] of located) {
    if (location === undefined) continue;
    const bundle = bundles.get(location.bundle.name) ?? { ...location.bundle, blocks: [] };
    bundle.blocks.push({ id: fromHex(id), offset: location.offset, size: location.size });
    bundles.set(bundle.name, bundle);
  }
  return [...bundles.values()];
}

/** Where the blocks of a repository are. The methods throw ObjectStoreError. */
export class BlockIndex {
  /** Of all index objects that could be read. */
  readonly names = new Set<string>();
  /** Of those that could not. */
  readonly unreadable: string[] = [];
  /** Of those that list damage. */
  readonly notesOfDamage = new Set<string>();
  /** Of all bundles that these indexes list. */
  readonly bundleNames = new Set<string>();
  /** Of the bundles that are listed with all their blocks. */
  readonly #fullyListed = new Set<string>();
  readonly #best = new Map<BlockId, Location>();
  /** All locations of the few blocks that have several, best first. */
  readonly #several = new Map<BlockId, Location[]>();
  readonly #unnoted: (readonly [BlockId, Location])[] = [];
  readonly #store: ObjectStore;

  private constructor(store: ObjectStore) {
    this.#store = store;
  }

  static async load(store: ObjectStore): Promise<BlockIndex> {
    const index = new BlockIndex(store);
    const { found } = await readNamed(store, INDEXES, (bytes) => BackupIndex.decode(bytes));
    const objects = [...found].sort(([a], [b]) => (a < b ? -1 : 1));
    const damaged = new Set<string>();
    for (const [name, object] of objects) {
      if (object === undefined) index.unreadable.push(name);
      else index.names.add(name);
      if (object?.damaged !== true) continue;
      index.notesOfDamage.add(name);
      for (const bundle of object.bundles) {
        for (const { id } of bundle.blocks) damaged.add(`${bundle.name} ${toHex(id)}`);
      }
    }
    for (const [, object] of objects) {
      for (const bundle of object?.damaged === false ? object.bundles : []) index.#add(bundle, damaged);
    }
    return index;
  }

  /** Reads the bundles that may have blocks which no index lists, and returns these blocks. */
  async scan(signal?: AbortSignal): Promise<Set<BlockId>> {
    const added = new Set<BlockId>();
    const names = (await listBundles(this.#store)).filter((name) => !this.#fullyListed.has(name));
    await forEachLimited(names, BUNDLES_IN_FLIGHT_MAX, async (name) => {
      signal?.throwIfAborted();
      const bytes = await readObject(this.#store, name);
      if (bytes === undefined) return;
      const forms = [...formsIn(bytes)].filter(({ id }) => this.#locationIn(name, id) === undefined);
      for (const { id } of forms) added.add(id);
      this.#add({
        name,
        size: bytes.length,
        blocks: forms.map((form) => ({ ...form, id: fromHex(form.id) })),
      });
    });
    return added;
  }

  /** Whether a backup may leave the block out. */
  has(id: BlockId): boolean {
    return this.#best.get(id)?.state === 'good';
  }

  /** All blocks for which `has` holds. */
  ids(): BlockId[] {
    return [...this.#best.keys()].filter((id) => this.has(id));
  }

  /** The best location. */
  find(id: BlockId): Location | undefined {
    return this.#best.get(id);
  }

  /** Best first. */
  locationsOf(id: BlockId): readonly Location[] {
    const best = this.#best.get(id);
    return this.#several.get(id) ?? (best === undefined ? [] : [best]);
  }

  /** Records whether a block could be read in one of its bundles. */
  learn(id: BlockId, bundle: string, isGood: boolean): void {
    const location = this.#locationIn(bundle, id)!;
    if (location.state === 'good' && !isGood) this.#unnoted.push([id, location]);
    location.state = isGood ? 'good' : 'bad';
    this.#rank(id, this.locationsOf(id));
  }

  /**
   * Stores a note of the damage that this run has found, so that the next backup sends these blocks
   * again. False if the store refuses it; the store may be read-only.
   */
  async noteDamage(): Promise<boolean> {
    const bundles = byBundle(this.#unnoted.splice(0).filter(([, { state }]) => state === 'bad'));
    if (bundles.length === 0) return true;
    try {
      for (const name of await this.write(bundles, { damaged: true })) this.notesOfDamage.add(name);
      return true;
    } catch (error) {
      if (error instanceof ObjectStoreError) return false;
      throw error;
    }
  }

  /** The bundles of these blocks, each with only these. Blocks without a location are left out. */
  bundlesOf(ids: Iterable<BlockId>): Bundle[] {
    return byBundle(Array.from(ids, (id) => [id, this.#best.get(id)] as const));
  }

  /** Like `bundlesOf`, for all good locations except the best ones of `used`. */
  unusedBy(used: ReadonlySet<BlockId>): Bundle[] {
    const copies = this.ids().flatMap((id) =>
      this.locationsOf(id)
        .slice(used.has(id) ? 1 : 0)
        .map((location) => [id, location] as const),
    );
    return byBundle(copies.filter(([, { state }]) => state === 'good'));
  }

  /** Stores the list in as many objects as it needs, and at least one. */
  async write(bundles: readonly Bundle[], { damaged = false } = {}): Promise<string[]> {
    const parts: Bundle[][] = [[]];
    let blocks = 0;
    for (const bundle of bundles) {
      if (blocks >= INDEX_BLOCKS_MAX) {
        parts.push([]);
        blocks = 0;
      }
      parts.at(-1)!.push(bundle);
      blocks += bundle.blocks.length + 1;
    }
    const names: string[] = [];
    for (const part of parts) {
      const object = { bundles: part, replaces: [], damaged };
      names.push(await putNamed(this.#store, INDEXES, BackupIndex.encode(object).finish()));
      this.names.add(names.at(-1)!);
    }
    return names;
  }

  #add(listed: Bundle, damaged?: ReadonlySet<string>): void {
    const { name } = listed;
    if (!BUNDLE_NAME.test(name)) return;
    this.bundleNames.add(name);
    if (listedBytes(listed) === listed.size) this.#fullyListed.add(name);
    const bundle = { name, size: listed.size };
    for (const { offset, size, ...block } of listed.blocks) {
      const id = toHex(block.id) as BlockId;
      if (size === 0 || this.#locationIn(name, id) !== undefined) continue;
      const state = damaged?.has(`${name} ${id}`) === true ? 'noted' : 'good';
      this.#rank(id, [...this.locationsOf(id), { bundle, offset, size, state }]);
    }
  }

  #locationIn(name: string, id: BlockId): Location | undefined {
    return this.locationsOf(id).find(({ bundle }) => bundle.name === name);
  }

  #rank(id: BlockId, locations: readonly Location[]): void {
    const ranked = locations.toSorted((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
    this.#best.set(id, ranked[0]!);
    if (ranked.length > 1) this.#several.set(id, ranked);
  }
}

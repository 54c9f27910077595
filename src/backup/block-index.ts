import { fromHex, toHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BackupIndex, type Bundle } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { INDEX_BLOCKS_MAX } from './limits.ts';
import { putNamed, readNamed } from './named-objects.ts';

export const INDEXES = 'index';
export const BUNDLE_NAME = /^data\/[0-9a-f]{2}\/[0-9a-f]{30}$/;

export interface Location {
  readonly bundle: Pick<Bundle, 'name' | 'size'>;
  readonly offset: number;
  readonly size: number;
  /** A verification could not read it. */
  readonly damaged: boolean;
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
  readonly #replaced = new Set<string>();
  readonly #locations = new Map<BlockId, Location>();
  readonly #store: ObjectStore;

  private constructor(store: ObjectStore) {
    this.#store = store;
  }

  static async load(store: ObjectStore): Promise<BlockIndex> {
    const index = new BlockIndex(store);
    const objects = [...(await readNamed(store, INDEXES, (bytes) => BackupIndex.decode(bytes)))].sort(
      ([a], [b]) => (a < b ? -1 : 1),
    );
    const damaged = new Set<string>();
    for (const [name, object] of objects) {
      if (object === undefined) index.unreadable.push(name);
      else index.names.add(name);
      for (const each of object?.replaces ?? []) index.#replaced.add(each);
      if (object?.damaged !== true) continue;
      index.notesOfDamage.add(name);
      for (const bundle of object.bundles) {
        for (const { id } of bundle.blocks) damaged.add(`${bundle.name} ${toHex(id)}`);
      }
    }
    for (const [, object] of objects) {
      for (const bundle of object?.damaged === false ? object.bundles : []) index.add(bundle, damaged);
    }
    return index;
  }

  /** A good location wins over a damaged one. */
  add({ name, size, blocks }: Bundle, damaged?: ReadonlySet<string>): void {
    if (!BUNDLE_NAME.test(name)) return;
    this.bundleNames.add(name);
    const bundle = { name, size };
    for (const block of blocks) {
      const id = toHex(block.id) as BlockId;
      if (this.has(id) || block.size === 0) continue;
      this.#locations.set(id, {
        bundle,
        offset: block.offset,
        size: block.size,
        damaged: damaged?.has(`${name} ${id}`) === true,
      });
    }
  }

  /** Whether a backup may leave the block out. */
  has(id: BlockId): boolean {
    return this.#locations.get(id)?.damaged === false;
  }

  find(id: BlockId): Location | undefined {
    return this.#locations.get(id);
  }

  /** Whether all blocks are still there that were when these were the indexes. */
  isAsGoodAs(names: readonly string[]): boolean {
    const before = new Set(names);
    // A prune may write several indexes, and only the last one has `replaces`.
    const areAllRead = this.unreadable.length === 0;
    return (
      names.every((name) => this.names.has(name) || (areAllRead && this.#replaced.has(name))) &&
      [...this.notesOfDamage].every((name) => before.has(name))
    );
  }

  /** The bundles of these blocks, each with only these. Blocks without a location are left out. */
  bundlesOf(ids: Iterable<BlockId>): Bundle[] {
    const bundles = new Map<string, Bundle>();
    for (const id of ids) {
      const location = this.#locations.get(id);
      if (location === undefined) continue;
      const bundle = bundles.get(location.bundle.name) ?? { ...location.bundle, blocks: [] };
      bundle.blocks.push({ id: fromHex(id), offset: location.offset, size: location.size });
      bundles.set(bundle.name, bundle);
    }
    return [...bundles.values()];
  }

  /**
   * Stores the list in as many objects as it needs, and at least one. The last one has `replaces`.
   */
  async write(
    bundles: readonly Bundle[],
    { replaces = [], damaged = false }: Partial<BackupIndex> = {},
  ): Promise<string[]> {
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
      const object = { bundles: part, replaces: part === parts.at(-1) ? replaces : [], damaged };
      names.push(await putNamed(this.#store, INDEXES, BackupIndex.encode(object).finish()));
      this.names.add(names.at(-1)!);
    }
    return names;
  }
}

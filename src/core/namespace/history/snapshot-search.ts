import { firstIndexWhere } from '../../../base/bisect.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { RowSource } from '../types.ts';
import type { Lifetime } from './lifetime.ts';
import { type Place, Places } from './places.ts';

/** The snapshots with the positions [from, to), in the order of their moments. */
interface Range {
  readonly from: number;
  readonly to: number;
}

/**
 * Finds a snapshot that has an inode, by the rule of `Scopes.has`. It ascends once for all
 * snapshots between which no directory above the inode has moved, and looks up the snapshots of
 * each directory on its way. So the cost follows the depth and the moves, and not the snapshots.
 */
export class SnapshotSearch<S extends Pick<Snapshot, 'moment' | 'root'>> {
  readonly #snapshots: readonly S[];
  /** The positions of the snapshots of each directory, sorted. */
  readonly #byRoot = new Map<number, number[]>();
  readonly #places: Places;

  constructor(source: RowSource, snapshots: readonly S[]) {
    this.#snapshots = snapshots.toSorted((a, b) => a.moment - b.moment);
    for (const [at, { root }] of this.#snapshots.entries()) {
      getOrInsert(this.#byRoot, root, () => []).push(at);
    }
    this.#places = new Places(
      source,
      this.#snapshots.map(({ moment }) => moment),
    );
  }

  /** Whether any snapshot lies within the lifetime. */
  covers(lifetime: Lifetime): boolean {
    const { from, to } = this.#within(lifetime);
    return from < to;
  }

  /** A snapshot within the lifetime that has its inode. For `ifUnknown`, see `Scopes.has`. */
  async find(lifetime: Lifetime, ifUnknown: boolean): Promise<S | undefined> {
    const found = await this.#inStays(lifetime.ino, this.#within(lifetime), (place, range) =>
      this.#withInode(lifetime.ino, place, range, ifUnknown),
    );
    return found === undefined ? undefined : this.#snapshots[found];
  }

  #within({ born, died }: Lifetime): Range {
    return {
      from: firstIndexWhere(this.#snapshots, ({ moment }) => moment > born),
      to: firstIndexWhere(this.#snapshots, ({ moment }) => moment >= died),
    };
  }

  /** The first answer of `search` for a part of the range in which the inode had one place. */
  async #inStays(
    ino: number,
    { from, to }: Range,
    search: (place: Place, range: Range) => Promise<number | undefined>,
  ): Promise<number | undefined> {
    for (let at = from; at < to; ) {
      const stay = await this.#places.stayOf(ino, at);
      const found = stay.place && (await search(stay.place, { from: at, to: Math.min(to, stay.to) }));
      if (found !== undefined) return found;
      at = stay.to;
    }
    return undefined;
  }

  async #withInode(ino: number, place: Place, range: Range, ifUnknown: boolean): Promise<number | undefined> {
    if (!place.hasName) return undefined;
    if (ifUnknown && place.hasUnlistedNames) return range.from;
    let found = this.#of(ROOT_INO, range);
    for (const directory of place.isDirectory ? [ino] : place.above) {
      found ??= await this.#withDirectory(directory, range, ifUnknown, 0);
    }
    return found;
  }

  async #withDirectory(
    ino: number,
    range: Range,
    ifUnknown: boolean,
    depth: number,
  ): Promise<number | undefined> {
    if (depth === DIRECTORY_WALK_MAX) return ifUnknown ? range.from : undefined;
    return (
      this.#of(ino, range) ??
      (await this.#inStays(ino, range, async ({ above: [parent] }, part) =>
        parent === undefined ? undefined : await this.#withDirectory(parent, part, ifUnknown, depth + 1),
      ))
    );
  }

  /** The first snapshot in the range whose root is this directory. */
  #of(root: number, { from, to }: Range): number | undefined {
    const positions = this.#byRoot.get(root) ?? [];
    const found = positions[firstIndexWhere(positions, (at) => at >= from)];
    return found !== undefined && found < to ? found : undefined;
  }
}

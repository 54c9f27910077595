import { LruMap } from '../../../base/lru-map.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { CACHED_DENTRIES_MAX } from '../../limits.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

/** A search that an order could not serve pays for so many entries of a new one. */
const ENTRIES_PER_FAILURE = 64;
/** A step over so many entries is in order. Workers that divide a list each take only some. */
export const STEP_ENTRIES_MAX = 16;

class Sequence {
  readonly inos: readonly number[];
  #positions: Map<number, number> | undefined;

  constructor(inos: readonly number[]) {
    this.inos = inos;
  }

  positionOf(ino: number): number | undefined {
    this.#positions ??= new Map(this.inos.map((other, at) => [other, at]));
    return this.#positions.get(ino);
  }

  /** Negative for a step back. Undefined: one of them is missing. */
  distance(from: number, to: number): number | undefined {
    const [start, end] = [this.positionOf(from), this.positionOf(to)];
    return start === undefined || end === undefined ? undefined : end - start;
  }
}

/**
 * The inodes of a directory, by name or by number. `du`, `find` and `rm -r` sort a large directory
 * by number. That is also about the order in which its entries were made. It is only a hint, so it
 * may be out of date.
 */
export class DirectoryOrder {
  /** Searches for an inode that is not in `inos`. */
  failures = 0;
  /** The inode that a walk of the tree has reached last. */
  reached: { readonly ino: number; readonly step: number } | undefined;
  #chosen: Sequence;
  #other: Sequence | undefined;

  constructor(byName: readonly number[]) {
    this.#chosen = new Sequence(byName);
  }

  get inos(): readonly number[] {
    return this.#chosen.inos;
  }

  positionOf(ino: number): number | undefined {
    return this.#chosen.positionOf(ino);
  }

  /** Returns the distance of a program's step. If only the other order fits it, that is chosen. */
  step(from: number, to: number): number | undefined {
    const distance = this.#chosen.distance(from, to);
    if (distance === undefined || Math.abs(distance) <= STEP_ENTRIES_MAX) return distance;
    this.#other ??= new Sequence(this.inos.toSorted((a, b) => a - b));
    const other = this.#other.distance(from, to)!;
    if (Math.abs(other) > STEP_ENTRIES_MAX) return distance;
    [this.#chosen, this.#other] = [this.#other, this.#chosen];
    return other;
  }
}

/** The orders of all entries of cached directories, or of their subdirectories. */
export class DirectoryOrders {
  readonly #cache: MetaCache;
  readonly #onlyDirectories: boolean;
  readonly #orders = new LruMap<number, DirectoryOrder>(CACHED_DENTRIES_MAX, ({ inos }) => 1 + inos.length);

  constructor(cache: MetaCache, of: 'inodes' | 'directories') {
    this.#cache = cache;
    this.#onlyDirectories = of === 'directories';
  }

  inosOf({ ino, nlink }: Attr): readonly number[] {
    // Each subdirectory adds a link.
    if (this.#onlyDirectories && nlink <= 2) return [];
    const known = this.#orders.get(ino)?.inos ?? [];
    return known.length > 0 ? known : this.#build(ino).inos;
  }

  /** The order of the directory, if `ino` is in it. */
  having(directory: number, ino: number): DirectoryOrder | undefined {
    let order = this.#orders.get(directory) ?? this.#build(directory);
    if (order.positionOf(ino) === undefined && ++order.failures * ENTRIES_PER_FAILURE >= order.inos.length) {
      order = this.#build(directory);
    }
    return order.positionOf(ino) === undefined ? undefined : order;
  }

  #build(directory: number): DirectoryOrder {
    const inos: number[] = [];
    for (const { ino, type } of this.#cache.listed(directory)) {
      if (!this.#onlyDirectories || type === S_IFDIR) inos.push(ino);
    }
    const order = new DirectoryOrder(inos);
    this.#orders.set(directory, order);
    return order;
  }
}

import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { CACHED_ATTRS_MAX } from '../../limits.ts';
import type { MetaCache } from '../cache/meta-cache.ts';

/** Entries that one search looks at. It bounds the cost of a search that finds nothing. */
const STEPS_MAX = 4 * READDIR_ENTRIES_MAX;
/** A search that an order could not serve pays for so many entries of a new one. */
const ENTRIES_PER_FAILURE = 64;

/** The inodes of a directory, by name. It is only a hint, so it may be out of date. */
class Order {
  readonly inos: readonly number[];
  /** Searches for an inode that is not in `inos`. */
  failures = 0;
  #positions: Map<number, number> | undefined;

  constructor(inos: readonly number[]) {
    this.inos = inos;
  }

  positionOf(ino: number): number | undefined {
    this.#positions ??= new Map(this.inos.map((other, at) => [other, at]));
    return this.#positions.get(ino);
  }
}

/** A directory, of which the entries from `next` to `end` are still to come. */
interface Frame {
  readonly inos: readonly number[];
  next: number;
  readonly end: number;
}

/** The order in which programs walk the cached tree: pre-order, and by name. */
export class TreeOrder {
  readonly #cache: MetaCache;
  readonly #onlyDirectories: boolean;
  readonly #orders = new LruMap<number, Order>(CACHED_ATTRS_MAX, ({ inos }) => 1 + inos.length);

  constructor(cache: MetaCache, of: 'inodes' | 'directories') {
    this.#cache = cache;
    this.#onlyDirectories = of === 'directories';
  }

  /**
   * The cached inodes that follow `from` in a walk of `top`. Without `top`, the other inodes of its
   * directory, which a program may read in any order.
   */
  *after(from: Attr, top: number | undefined): Generator<Attr, void> {
    const frames = top === undefined ? this.#around(from) : this.#pathTo(from, top);
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      const frame = frames.at(-1);
      if (frame === undefined) return;
      if (frame.next === frame.end) frames.pop();
      else {
        const attr = this.#cache.newestAttr(frame.inos[frame.next++]!);
        if (attr === undefined || attr.nlink === 0) continue;
        yield attr;
        if (top !== undefined && isDirectory(attr)) frames.push(this.#whole(attr));
      }
    }
  }

  #around({ ino, parent }: Attr): Frame[] {
    const rest = this.#rest(parent, ino);
    return rest === undefined ? [] : [{ inos: rest.inos, next: 0, end: rest.next - 1 }, rest];
  }

  /** The innermost directory is the last one. */
  #pathTo(from: Attr, top: number): Frame[] {
    const frames = isDirectory(from) ? [this.#whole(from)] : [];
    const passed = new Set([top]);
    for (let at: Attr | undefined = from; at !== undefined && !passed.has(at.ino); ) {
      passed.add(at.ino);
      const rest = this.#rest(at.parent, at.ino);
      if (rest !== undefined) frames.push(rest);
      at = this.#cache.newestAttr(at.parent);
    }
    return frames.reverse();
  }

  #whole({ ino: directory, nlink }: Attr): Frame {
    // Each subdirectory adds a link.
    if (this.#onlyDirectories && nlink <= 2) return { inos: [], next: 0, end: 0 };
    const known = this.#orders.get(directory);
    const { inos } = known === undefined || known.inos.length === 0 ? this.#build(directory) : known;
    return { inos, next: 0, end: inos.length };
  }

  /** The entries of a directory after the one of `ino`. */
  #rest(directory: number, ino: number): Frame | undefined {
    let order = this.#orders.get(directory) ?? this.#build(directory);
    if (order.positionOf(ino) === undefined && ++order.failures * ENTRIES_PER_FAILURE >= order.inos.length) {
      order = this.#build(directory);
    }
    const at = order.positionOf(ino);
    return at === undefined ? undefined : { inos: order.inos, next: at + 1, end: order.inos.length };
  }

  #build(directory: number): Order {
    const inos: number[] = [];
    // A larger directory displaces the attributes of its own entries.
    const fits = (this.#cache.newestAttr(directory)?.size ?? CACHED_ATTRS_MAX) < CACHED_ATTRS_MAX;
    for (const { ino, type } of fits ? this.#cache.listed(directory) : []) {
      if (!this.#onlyDirectories || type === S_IFDIR) inos.push(ino);
    }
    const order = new Order(inos);
    this.#orders.set(directory, order);
    return order;
  }
}

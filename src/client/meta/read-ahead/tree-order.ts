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
/** So many steps to an earlier name in a row reverse the order. One may begin a second pass. */
const STEPS_BACK_MIN = 2;
/** Programs side by side. A position that is more steps old is from an earlier pass. */
const PROGRAMS_MAX = 16;

/** The inodes of a directory, by name. It is only a hint, so it may be out of date. */
class Order {
  readonly inos: readonly number[];
  /** Searches for an inode that is not in `inos`. */
  failures = 0;
  /** The position that a program has reached last. */
  reached: { readonly at: number; readonly step: number } | undefined;
  #positions: Map<number, number> | undefined;

  constructor(inos: readonly number[]) {
    this.inos = inos;
  }

  positionOf(ino: number): number | undefined {
    this.#positions ??= new Map(this.inos.map((other, at) => [other, at]));
    return this.#positions.get(ino);
  }
}

interface Place {
  readonly order: Order;
  readonly at: number;
}

/** A directory, of which the entries from `start` to before `end` are still to come. */
interface Frame {
  readonly inos: readonly number[];
  start: number;
  end: number;
}

/**
 * The order in which programs walk the cached tree: pre-order, and by name. Some begin with the
 * last name, as `rsync --delete` does.
 */
export class TreeOrder {
  readonly #cache: MetaCache;
  readonly #onlyDirectories: boolean;
  readonly #orders = new LruMap<number, Order>(CACHED_ATTRS_MAX, ({ inos }) => 1 + inos.length);
  /** Calls of `reach`. */
  #steps = 0;
  #stepsBack = 0;

  constructor(cache: MetaCache, of: 'inodes' | 'directories') {
    this.#cache = cache;
    this.#onlyDirectories = of === 'directories';
  }

  get #isReversed(): boolean {
    return this.#stepsBack >= STEPS_BACK_MIN;
  }

  /**
   * A program has reached `attr` below `top`. The step from the last sibling tells its direction.
   * Steps between other inodes would not, because several programs may work side by side.
   */
  reach(attr: Attr, top: number): void {
    const step = ++this.#steps;
    let distance: number | undefined;
    for (const { order, at } of this.#placesOf(attr, top)) {
      const last = order.reached;
      if (last !== undefined && step - last.step <= PROGRAMS_MAX) distance ??= at - last.at;
      order.reached = { at, step };
    }
    if (distance) this.#stepsBack = distance < 0 ? this.#stepsBack + 1 : 0;
  }

  /** `reach` and `after`. It costs nothing unless it is iterated. */
  *follow(from: Attr, top: number | undefined): Generator<Attr, void> {
    this.reach(from, top ?? from.parent);
    yield* this.after(from, top);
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
      if (frame.start === frame.end) frames.pop();
      else {
        const attr = this.#cache.newestAttr(frame.inos[this.#isReversed ? --frame.end : frame.start++]!);
        if (attr === undefined || attr.nlink === 0) continue;
        yield attr;
        if (top !== undefined && isDirectory(attr)) frames.push(this.#whole(attr));
      }
    }
  }

  #around(from: Attr): Frame[] {
    const place = this.#placeOf(from);
    return place === undefined ? [] : this.#sidesOf(place);
  }

  /** The innermost directory is the last one. */
  #pathTo(from: Attr, top: number): Frame[] {
    const frames = isDirectory(from) ? [this.#whole(from)] : [];
    for (const place of this.#placesOf(from, top)) frames.push(this.#sidesOf(place)[1]);
    return frames.reverse();
  }

  #sidesOf({ order: { inos }, at }: Place): [passed: Frame, coming: Frame] {
    const lower = { inos, start: 0, end: at };
    const higher = { inos, start: at + 1, end: inos.length };
    return this.#isReversed ? [higher, lower] : [lower, higher];
  }

  /** The places of `from` and of the directories between it and `top`, upwards. */
  *#placesOf(from: Attr, top: number): Generator<Place, void> {
    const passed = new Set([top]);
    for (let at: Attr | undefined = from; at !== undefined && !passed.has(at.ino); ) {
      passed.add(at.ino);
      const place = this.#placeOf(at);
      if (place !== undefined) yield place;
      at = this.#cache.newestAttr(at.parent);
    }
  }

  #whole({ ino: directory, nlink }: Attr): Frame {
    // Each subdirectory adds a link.
    if (this.#onlyDirectories && nlink <= 2) return { inos: [], start: 0, end: 0 };
    const known = this.#orders.get(directory);
    const { inos } = known === undefined || known.inos.length === 0 ? this.#build(directory) : known;
    return { inos, start: 0, end: inos.length };
  }

  #placeOf({ ino, parent: directory }: Attr): Place | undefined {
    let order = this.#orders.get(directory) ?? this.#build(directory);
    if (order.positionOf(ino) === undefined && ++order.failures * ENTRIES_PER_FAILURE >= order.inos.length) {
      order = this.#build(directory);
    }
    const at = order.positionOf(ino);
    return at === undefined ? undefined : { order, at };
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

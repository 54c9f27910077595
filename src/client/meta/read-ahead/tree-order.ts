import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { DirectoryOrder, DirectoryOrders, Inos } from './directory-orders.ts';

/** Entries that one search looks at. It bounds the cost of a search that finds nothing. */
const STEPS_MAX = 4 * READDIR_ENTRIES_MAX;
/** So many steps to an earlier name in a row reverse the order. One may begin a second pass. */
const STEPS_BACK_MIN = 2;
/** Programs side by side. A position that is more steps old is from an earlier pass. */
const PROGRAMS_MAX = 16;

interface Place {
  readonly order: DirectoryOrder;
  readonly ino: number;
}

/** A directory, of which the entries from `start` to before `end` are still to come. */
interface Frame {
  readonly inos: Inos;
  start: number;
  end: number;
}

/**
 * The order in which programs walk the cached tree: pre-order. Some begin with the last entry of a
 * directory, as `rsync --delete` does.
 */
export class TreeOrder {
  readonly #cache: MetaCache;
  readonly #orders: DirectoryOrders;
  /** Calls of `reach`. */
  #steps = 0;
  #stepsBack = 0;

  constructor(cache: MetaCache, orders: DirectoryOrders) {
    this.#cache = cache;
    this.#orders = orders;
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
    for (const { order, ino } of this.#placesOf(attr, top)) {
      const last = order.reached;
      if (last !== undefined && step - last.step <= PROGRAMS_MAX) distance ??= order.step(last.ino, ino);
      order.reached = { ino, step };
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

  #sidesOf({ order, ino }: Place): [passed: Frame, coming: Frame] {
    const [{ inos }, at] = [order, order.positionOf(ino)!];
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

  #whole(directory: Attr): Frame {
    const inos = this.#orders.inosOf(directory);
    return { inos, start: 0, end: inos.length };
  }

  #placeOf({ ino, parent }: Attr): Place | undefined {
    const order = this.#orders.having(parent, ino);
    return order && { order, ino };
  }
}

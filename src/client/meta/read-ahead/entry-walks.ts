import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { type DirectoryOrders, STEP_ENTRIES_MAX } from './directory-orders.ts';

/** The first window of a walk. */
export const WINDOW_ENTRIES_MIN = 64;
/** With the entries behind the program, it fills a request. */
const WINDOW_ENTRIES_MAX = READDIR_ENTRIES_MAX - STEP_ENTRIES_MAX;
const WINDOW_GROWTH = 4;
/** Directories that programs go through side by side. */
const WALKS_MAX = 8;

interface Walk {
  readonly missed: number;
  /** So many entries after it were guessed. */
  readonly window: number;
}

/**
 * Notices a program that goes through a listing whose attributes are not cached. A large listing
 * comes without them. Any listing outlives the turn of another client, but its attributes do not.
 */
export class EntryWalks {
  readonly #orders: DirectoryOrders;
  readonly #walks = new LruMap<number, Walk>(WALKS_MAX);

  constructor(orders: DirectoryOrders) {
    this.#orders = orders;
  }

  /** The cache lacks the attributes of this entry. Returns the entries that probably come next. */
  missed(directory: number, ino: number): readonly number[] {
    const last = this.#walks.peek(directory);
    this.#walks.set(directory, { missed: ino, window: 0 });
    if (last === undefined) return [];
    const order = this.#orders.having(directory, ino);
    const distance = order?.step(last.missed, ino) ?? 0;
    const length = Math.abs(distance);
    if (order === undefined || length === 0 || length > last.window + STEP_ENTRIES_MAX) return [];
    // A window that was recalled before its end was long enough.
    const wanted = length > last.window ? WINDOW_GROWTH * last.window : length;
    const window = Math.min(Math.max(wanted, WINDOW_ENTRIES_MIN), WINDOW_ENTRIES_MAX);
    this.#walks.set(directory, { missed: ino, window });
    // Programs side by side overtake each other, so the others may be a step behind.
    const [below, above] = distance > 0 ? [STEP_ENTRIES_MAX, window] : [window, STEP_ENTRIES_MAX];
    const at = order.positionOf(ino)!;
    return order.inos.slice(Math.max(0, at - below), at + 1 + above).filter((next) => next !== ino);
  }
}

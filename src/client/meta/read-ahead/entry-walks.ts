import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { type DirectoryOrders, STEP_ENTRIES_MAX } from './directory-orders.ts';

/** The first window of a walk. */
export const WINDOW_ENTRIES_MIN = 64;
/** With the entries behind the program, it fills a request. */
const WINDOW_ENTRIES_MAX = READDIR_ENTRIES_MAX - STEP_ENTRIES_MAX;
export const WINDOW_GROWTH = 4;
/** About so many entries are taken in one turn of a client. */
const TURN_ENTRIES = 256;
/** Directories that programs go through side by side. */
export const WALKS_MAX = 8;

interface Walk {
  readonly missed: number;
  /** So many entries after it were guessed. */
  readonly window: number;
}

/** `distance`: entries from the last miss, which has brought `window`. 0: the walk has ended. */
function nextWindow(window: number, distance: number): number {
  const beyond = distance - window;
  if (beyond > 0 && beyond <= STEP_ENTRIES_MAX) {
    return Math.min(Math.max(WINDOW_GROWTH * window, WINDOW_ENTRIES_MIN), WINDOW_ENTRIES_MAX);
  }
  // Another client has had its turn, and may have taken entries too.
  if (window === 0 || beyond > TURN_ENTRIES) return 0;
  return Math.min(Math.max(distance, WINDOW_ENTRIES_MIN), TURN_ENTRIES);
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
    if (last?.missed === ino) return [];
    const order = last && this.#orders.having(directory, ino);
    const distance = (last && order?.step(last.missed, ino)) ?? Infinity;
    const window = nextWindow(last?.window ?? 0, Math.abs(distance));
    this.#walks.set(directory, { missed: ino, window });
    if (order === undefined || window === 0) return [];
    // Programs side by side overtake each other, so the others may be a step behind.
    const [below, above] = distance > 0 ? [STEP_ENTRIES_MAX, window] : [window, STEP_ENTRIES_MAX];
    const at = order.positionOf(ino)!;
    return [...order.inos.slice(Math.max(0, at - below), at + 1 + above)].filter((next) => next !== ino);
  }
}

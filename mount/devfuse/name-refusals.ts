import { LruMap } from '../../src/base/lru-map.ts';
import { NAME_DIRECTORIES_MAX, NAMES_REFUSED_AFTER_RECALL, NAMES_REFUSED_AFTER_WAIT } from './limits.ts';

interface Refusal {
  /** The number of lookups until it ends. */
  lookups: number;
  /** How often the gate has made programs wait since it began. */
  waits: number;
  /** No program has waited since the gate closed. Programs that wait together count once. */
  isNewClosing: boolean;
}

/** From so many waits on, a delegated directory gives no names either. */
const WAITS_OF_OWN_MAX = 2;

/**
 * Guesses in which directories names would make programs wait at the gate. A refused name only
 * costs a LOOKUP.
 *
 * A delegated directory is unlikely to be recalled again, so one wait says nothing about it. But
 * its gate also closes with that of another directory, such as the target of its renames.
 */
export class NameRefusals {
  readonly #refusals = new LruMap<number, Refusal>(NAME_DIRECTORIES_MAX);

  /** Counts as a lookup. `isOwn`: see `mayKeepNames`. */
  refuses(directory: number, isOwn: boolean): boolean {
    const refusal = this.#refusals.peek(directory);
    if (refusal === undefined) return false;
    if (--refusal.lookups === 0) this.#refusals.delete(directory);
    return !isOwn || refusal.waits >= WAITS_OF_OWN_MAX;
  }

  /** The directory was recalled, or its gate has closed. */
  closed(directory: number): void {
    this.#extend(directory, NAMES_REFUSED_AFTER_RECALL).isNewClosing = true;
  }

  /** A program waits at the gate, for the check of its names or for their end. */
  waited(directory: number): void {
    const refusal = this.#extend(directory, NAMES_REFUSED_AFTER_WAIT);
    if (refusal.isNewClosing) refusal.waits++;
    refusal.isNewClosing = false;
  }

  #extend(directory: number, lookups: number): Refusal {
    const refusal = this.#refusals.peek(directory) ?? { lookups, waits: 0, isNewClosing: true };
    refusal.lookups = Math.max(refusal.lookups, lookups);
    this.#refusals.set(directory, refusal);
    return refusal;
  }
}

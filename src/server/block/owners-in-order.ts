import type { BlockId } from '../../base/ids.ts';
import { isInRange, toPosition } from '../../core/chord/identifiers.ts';
import type { Member } from '../../core/chord/types.ts';
import type { DoneAnswer, RingDriver } from './ring-driver.ts';

/**
 * Looks up the owners of many blocks. If the calls follow the order of the identifiers, one lookup
 * in the ring serves all blocks of a range.
 */
export class OwnersInOrder {
  readonly #ring: RingDriver;
  readonly #replicas: number;
  #range: DoneAnswer | undefined;

  constructor(ring: RingDriver, replicas: number) {
    this.#ring = ring;
    this.#replicas = replicas;
  }

  /** Throws BlockRequestError UNAVAILABLE. */
  async of(id: BlockId): Promise<readonly Member[]> {
    return (await this.rangeOf(id)).owners;
  }

  /** The same object for successive blocks of one range. Throws like `of`. */
  async rangeOf(id: BlockId): Promise<DoneAnswer> {
    const key = toPosition(id);
    if (this.#range === undefined || !isInRange(this.#range.rangeStart, key, this.#range.rangeEnd)) {
      this.#range = await this.#ring.lookup(key, this.#replicas);
    }
    return this.#range;
  }
}

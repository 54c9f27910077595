import type { BlockId } from '../../base/ids.ts';
import { isInRange, toPosition } from '../../core/chord/identifiers.ts';
import type { Member } from '../../core/chord/types.ts';
import type { BlockStore, IdRange } from '../../ports/block-store.ts';
import type { DoneAnswer, RingDriver } from './ring-driver.ts';

export interface OwnedRange extends IdRange {
  readonly owners: readonly Member[];
}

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
    return (await this.#rangeOf(id)).owners;
  }

  async #rangeOf(id: BlockId): Promise<DoneAnswer> {
    const key = toPosition(id);
    if (this.#range === undefined || !isInRange(this.#range.rangeStart, key, this.#range.rangeEnd)) {
      this.#range = await this.#ring.lookup(key, this.#replicas);
    }
    return this.#range;
  }

  /** The ranges of the ring in which `store` has copies, in order. Throws like `of`. */
  async *heldRanges(store: Pick<BlockStore, 'list'>): AsyncGenerator<OwnedRange, void> {
    for (let cursor: BlockId | undefined; ; ) {
      const [first] = await store.list(cursor, undefined, 1);
      if (first === undefined) return;
      const { rangeStart, rangeEnd, owners } = await this.#rangeOf(first.id);
      const [start, end] = [rangeStart, rangeEnd] as string[] as [BlockId, BlockId];
      // One range goes around the end of the identifiers, and so comes in two parts.
      const after = start < first.id && start > (cursor ?? '') ? start : cursor;
      const until = end < first.id ? undefined : end;
      yield { after, until, owners };
      if (until === undefined) return;
      cursor = until;
    }
  }
}

import type { BlockId } from '../../base/ids.ts';
import type { BlockEntry, BlockStore } from '../../ports/block-store.ts';
import { REPAIR_PAGE_BLOCKS, REPAIR_QUEUE_MAX } from './limits.ts';
import type { OwnersInOrder } from './owners-in-order.ts';
import type { DoneAnswer } from './ring-driver.ts';

const keyOf = ({ rangeStart, rangeEnd, owners }: DoneAnswer): string =>
  JSON.stringify([rangeStart, rangeEnd, ...owners.map(({ nodeId }) => nodeId)]);

/**
 * The ranges of the ring in which the last walk of repair has found every block on all owners.
 * After a change of the ring, a walk skips those that still have the same owners.
 *
 * A node may leave the ring and return between two walks. Its ranges then look unchanged, but it
 * lacks the blocks that were put meanwhile. So those are remembered, and checked one by one.
 */
export class CheckedRanges {
  #checked: ReadonlySet<string> = new Set();
  /** The ranges that the present walk skips. */
  #skipped: ReadonlySet<string> = new Set();
  /** For each range that the present walk has met, whether all its blocks are on all owners. */
  #met = new Map<string, boolean>();
  /** Blocks that were put since the ring has changed. Undefined while it has not. */
  #putSince: Set<BlockId> | undefined;
  #changes = 0;
  #changesAtBegin = 0;

  ringChanged(): void {
    this.#changes++;
    this.#putSince ??= new Set();
  }

  blockPut(id: BlockId): void {
    if (this.#putSince !== undefined && this.#putSince.size < REPAIR_QUEUE_MAX) this.#putSince.add(id);
  }

  /** A block of this range is not on all of its owners. */
  lacksCopy(range: DoneAnswer): void {
    this.#met.set(keyOf(range), false);
  }

  /** A walk has checked all of its pages. */
  end(): void {
    // After a change during the walk, the blocks of a range may have been checked on other owners.
    if (this.#changes !== this.#changesAtBegin) {
      this.#checked = new Set([...this.#skipped].filter((key) => this.#met.get(key) === true));
      return;
    }
    this.#checked = new Set([...this.#met].flatMap(([key, isWhole]) => (isWhole ? [key] : [])));
    this.#putSince = undefined;
  }

  /** The copies that a walk must check, in pages. A page may be empty. */
  async *pages(
    store: Pick<BlockStore, 'list' | 'stat'>,
    owners: OwnersInOrder,
    isFull: boolean,
  ): AsyncGenerator<readonly BlockEntry[], void> {
    const recent = [...(this.#putSince ?? [])].sort();
    const skipped = isFull || recent.length >= REPAIR_QUEUE_MAX ? new Set<string>() : this.#checked;
    this.#skipped = skipped;
    // A walk that does not end may have met missing copies in any range.
    this.#checked = new Set();
    this.#met = new Map();
    this.#changesAtBegin = this.#changes;
    for (let after: BlockId | undefined; ; ) {
      const listed = await store.list(after, undefined, REPAIR_PAGE_BLOCKS);
      if (listed.length === 0) break;
      yield await this.#those(listed, owners, (key) => !skipped.has(key));
      after = listed.at(-1)!.id;
      const range = await owners.rangeOf(after);
      if (!skipped.has(keyOf(range))) continue;
      // The last range goes on at the first identifier.
      if ((range.rangeEnd as string) < after) break;
      after = range.rangeEnd as string as BlockId;
    }
    for (let i = 0; skipped.size > 0 && i < recent.length; i += REPAIR_PAGE_BLOCKS) {
      const held = (await store.stat(recent.slice(i, i + REPAIR_PAGE_BLOCKS))).filter(
        (entry) => entry !== undefined,
      );
      yield await this.#those(held, owners, (key) => skipped.has(key));
    }
  }

  /** The entries whose range passes `test`. The walk has met all their ranges then. */
  async #those(
    entries: readonly BlockEntry[],
    owners: OwnersInOrder,
    test: (key: string) => boolean,
  ): Promise<BlockEntry[]> {
    const chosen: BlockEntry[] = [];
    let last: { readonly range: DoneAnswer; readonly passes: boolean } | undefined;
    for (const entry of entries) {
      const range = await owners.rangeOf(entry.id);
      if (range !== last?.range) {
        const key = keyOf(range);
        if (!this.#met.has(key)) this.#met.set(key, true);
        last = { range, passes: test(key) };
      }
      if (last.passes) chosen.push(entry);
    }
    return chosen;
  }
}

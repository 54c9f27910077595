import type { BlockId } from '../../base/ids.ts';
import type { BlockEntry, BlockStore } from '../../ports/block-store.ts';

/** With it, walks over all blocks take at most about a tenth of the time. */
const PAUSE_PER_WALK = 10;

/**
 * The pause after a walk. `comparingMs` leaves out the time of copies and drops, because the next
 * walk will not make these again.
 */
export const pauseAfterWalkMs = (comparingMs: number, pauseMsMin: number): number =>
  Math.max(pauseMsMin, PAUSE_PER_WALK * comparingMs);

/** The copies of a store in the order of their identifiers, as `BlockStore.list` bounds them. */
export async function* pagesOf(
  store: Pick<BlockStore, 'list'>,
  pageBlocks: number,
  { after, until }: { after?: BlockId; readonly until?: BlockId } = {},
): AsyncGenerator<readonly BlockEntry[], void> {
  for (;;) {
    const page = await store.list(after, until, pageBlocks);
    if (page.length === 0) return;
    after = page.at(-1)!.id;
    yield page;
  }
}

/** Place of an identifier among all identifiers, 0 to 1. */
export function fractionOf(id: BlockId): number {
  return Number.parseInt(id.slice(0, 12), 16) / 2 ** 48;
}

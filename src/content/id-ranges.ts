import type { BlockId } from '../base/ids.ts';
import type { BlockEntry, BlockStore, IdRange } from '../ports/block-store.ts';

/** A cell is the range of all block identifiers with the same first four hexadecimal digits. */
export const CELLS = 0x1_0000;
const CELL_DIGITS = 4;
const CELL_TAIL = 'f'.repeat(64 - CELL_DIGITS);

export const cellOf = (id: BlockId): number => Number.parseInt(id.slice(0, CELL_DIGITS), 16);

/** The last identifier of a cell. Undefined before the first cell. */
export const endOfCell = (cell: number): BlockId | undefined =>
  cell < 0 ? undefined : ((cell.toString(16).padStart(CELL_DIGITS, '0') + CELL_TAIL) as BlockId);

export const isInIdRange = ({ after, until }: IdRange, id: BlockId): boolean =>
  (after === undefined || id > after) && (until === undefined || id <= until);

/** The first and the last cell that a range touches. */
export function cellsOf({ after, until }: IdRange): { readonly first: number; readonly last: number } {
  const first = after === undefined ? 0 : cellOf(after) + (after.endsWith(CELL_TAIL) ? 1 : 0);
  return { first, last: until === undefined ? CELLS - 1 : cellOf(until) };
}

/** Cuts a range between cells into at most `count` parts. */
export function partsOf(range: IdRange, count: number): IdRange[] {
  const { first, last } = cellsOf(range);
  const step = Math.ceil((last - first + 1) / count);
  const parts: IdRange[] = [];
  for (let cell = first; cell <= last; cell += step) {
    parts.push({
      after: cell === first ? range.after : endOfCell(cell - 1),
      until: cell + step > last ? range.until : endOfCell(cell + step - 1),
    });
  }
  return parts;
}

/** The copies of a store in the order of their identifiers, as `BlockStore.list` bounds them. */
export async function* pagesOf(
  store: Pick<BlockStore, 'list'>,
  pageBlocks: number,
  { after, until }: IdRange = {},
): AsyncGenerator<readonly BlockEntry[], void> {
  for (;;) {
    const page = await store.list(after, until, pageBlocks);
    if (page.length === 0) return;
    after = page.at(-1)!.id;
    yield page;
  }
}

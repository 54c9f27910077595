import { endOf, extentsIn, isSameExtent } from '../../../core/namespace/extents.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';

/**
 * The parts of `copies` in which two layouts of a chunk agree. A block is named by its content, so
 * equal extents have equal bytes, whatever has happened in between. Two holes agree too.
 */
export function unchangedParts(
  copies: readonly Extent[],
  before: readonly Extent[],
  now: readonly Extent[],
): Extent[] {
  const agree = (from: number, to: number): boolean => {
    const [[a], [b]] = [extentsIn(before, from, to), extentsIn(now, from, to)];
    return a === undefined || b === undefined ? a === b : isSameExtent(a, b);
  };
  return copies.flatMap((copy) => {
    const within = [before, now].flatMap((layout) => extentsIn(layout, copy.offset, endOf(copy)));
    const edges = new Set([copy, ...within].flatMap((extent) => [extent.offset, endOf(extent)]));
    const ranges: { readonly from: number; to: number }[] = [];
    let from = copy.offset;
    for (const to of [...edges].sort((a, b) => a - b).slice(1)) {
      if (agree(from, to)) {
        const last = ranges.at(-1);
        if (last?.to === from) last.to = to;
        else ranges.push({ from, to });
      }
      from = to;
    }
    return ranges.flatMap((range) => extentsIn([copy], range.from, range.to));
  });
}

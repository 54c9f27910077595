import { firstIndexWhere } from '../../base/bisect.ts';
import type { Attr, ByteRange, Extent, Reservation } from '../../gen/ringfs/v1/namespace.ts';
import { endOf } from './extents.ts';
import { RESERVED_PAGE_BYTES, RESERVED_RANGES_MAX } from './limits.ts';

/**
 * The ranges that fallocate(2) has reserved in a file. Invariant: `bytes` is the length of the
 * holes within them. So a write there adds as much to `allocatedBytes` as it takes from `bytes`.
 */

/** What a file counts in usage, in quotas and in st_blocks. */
export const chargedBytes = ({ allocatedBytes, reserved }: Attr): number =>
  allocatedBytes + (reserved?.bytes ?? 0);

export const lengthOf = (ranges: readonly ByteRange[]): number =>
  ranges.reduce((sum, { from, to }) => sum + (to - from), 0);

/** Ranges that are written to their last byte need no record. */
export const reservation = (ranges: ByteRange[], bytes: number): Reservation | undefined =>
  bytes > 0 ? { ranges, bytes } : undefined;

/** The parts of `ranges` that lie outside `others`. Both lists are sorted and disjoint. */
export function outside(ranges: readonly ByteRange[], others: readonly ByteRange[] = []): ByteRange[] {
  const parts: ByteRange[] = [];
  for (const { from, to } of ranges) {
    let at = from;
    for (let i = firstIndexWhere(others, (other) => other.to > from); at < to; i++) {
      const { from: end, to: next } = others[i] ?? { from: to, to };
      if (at < end) parts.push({ from: at, to: Math.min(end, to) });
      at = next;
    }
  }
  return parts;
}

/** The number of bytes of `ranges` that the extents cover. */
export function bytesWithin(extents: readonly Extent[], ranges: readonly ByteRange[]): number {
  let bytes = 0;
  for (const { from, to } of ranges) {
    for (let i = firstIndexWhere(extents, (extent) => endOf(extent) > from); i < extents.length; i++) {
      const extent = extents[i]!;
      if (extent.offset >= to) break;
      bytes += Math.min(to, endOf(extent)) - Math.max(from, extent.offset);
    }
  }
  return bytes;
}

/** The kernel writes a map in whole pages, up to the size. So these are reserved with a range. */
export const wholePages = ({ from, to }: ByteRange, size: number): ByteRange => ({
  from: from - (from % RESERVED_PAGE_BYTES),
  to: Math.max(to, Math.min(size, Math.ceil(to / RESERVED_PAGE_BYTES) * RESERVED_PAGE_BYTES)),
});

/** `ranges` and `added`. If that gives too many, the smallest gap is reserved too. */
export function withRange(ranges: readonly ByteRange[], added: ByteRange): ByteRange[] {
  const joined: ByteRange[] = [];
  for (const { from, to } of [...ranges, added].sort((a, b) => a.from - b.from)) {
    const last = joined.at(-1);
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to);
    else joined.push({ from, to });
  }
  if (joined.length <= RESERVED_RANGES_MAX) return joined;
  const gaps = joined.slice(1).map(({ from }, i) => from - joined[i]!.to);
  const at = gaps.indexOf(Math.min(...gaps));
  return joined.toSpliced(at, 2, { from: joined[at]!.from, to: joined[at + 1]!.to });
}

/** Gives `hole` back, which must have no extents. It stays if it would split one range too many. */
export function withoutHole(reserved: Reservation | undefined, hole: ByteRange): Reservation | undefined {
  if (reserved === undefined) return undefined;
  const ranges = outside(reserved.ranges, [hole]);
  if (ranges.length > RESERVED_RANGES_MAX) return reserved;
  return reservation(ranges, reserved.bytes - (lengthOf(reserved.ranges) - lengthOf(ranges)));
}

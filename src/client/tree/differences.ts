import { equalBytes, toBinary } from '../../base/bytes.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { fetchExtents } from '../../content/extents.ts';
import { endOf, extentsIn, isSameExtent } from '../../core/namespace/extents.ts';
import { isContentRecord, recordOfCopy } from '../../core/namespace/paths/content-record.ts';
import type { Attr, Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { paired } from './entries.ts';
import { chunksOf, xattrsOf } from './inode-rows.ts';

/** An inode in one of the two trees. */
export interface Version {
  readonly tree: MetaService;
  readonly attr: Attr;
}

export interface Comparing {
  readonly blocks: BlockService;
  readonly signal: AbortSignal | undefined;
}

/** A range within one chunk. Its extents are not cut. */
export interface Difference {
  readonly from: number;
  readonly to: number;
  readonly wanted: readonly Extent[];
  readonly found: readonly Extent[];
}

/** Leaves out the extents with which both lists begin and end. */
function differenceOf(a: readonly Extent[], b: readonly Extent[]): Difference | undefined {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && isSameExtent(a[head]!, b[head]!)) head++;
  while (head + tail < shorter && isSameExtent(a.at(-1 - tail)!, b.at(-1 - tail)!)) tail++;
  const [wanted, found] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const ends = [wanted[0], wanted.at(-1), found[0], found.at(-1)].filter((extent) => extent !== undefined);
  if (ends.length === 0) return undefined;
  return {
    from: Math.min(...ends.map(({ offset }) => offset)),
    to: Math.max(...ends.map(endOf)),
    wanted,
    found,
  };
}

/** Where two regular files have other extents. The caller may change each range that it gets. */
export async function* layoutDifferences(
  source: Version,
  target: Version,
  signal?: AbortSignal,
): AsyncGenerator<Difference, void> {
  const [sources, targets] = [
    chunksOf(source.tree, source.attr, signal),
    chunksOf(target.tree, target.attr, signal),
  ];
  for await (const [a, b] of paired(sources, targets, (x, y) => x.index - y.index)) {
    const difference = differenceOf(a?.extents ?? [], b?.extents ?? []);
    if (difference !== undefined) yield difference;
  }
}

const areSameExtents = (firsts: readonly Extent[], seconds: readonly Extent[]): boolean =>
  firsts.length === seconds.length && firsts.every((extent, at) => isSameExtent(extent, seconds[at]!));

/** Of two lists of one chunk, each with the ring that has its blocks. */
export async function areSameBytes(
  [ofFirsts, ofSeconds]: readonly [Comparing, Comparing],
  firsts: readonly Extent[],
  seconds: readonly Extent[],
): Promise<boolean> {
  const all = [...firsts, ...seconds];
  const end = Math.max(...all.map(endOf));
  for (let from = Math.min(...all.map(({ offset }) => offset)); from < end; from += BLOCK_SIZE_BYTES_MAX) {
    const to = Math.min(end, from + BLOCK_SIZE_BYTES_MAX);
    const [a, b] = [extentsIn(firsts, from, to), extentsIn(seconds, from, to)];
    if (areSameExtents(a, b)) continue;
    const read = async (c: Comparing, extents: readonly Extent[]): Promise<Uint8Array> => {
      const bytes = new Uint8Array(to - from);
      for (const { offset, data } of await fetchExtents(c, extents, c.signal)) bytes.set(data, offset - from);
      return bytes;
    };
    if (!equalBytes(await read(ofFirsts, a), await read(ofSeconds, b))) return false;
  }
  return true;
}

export interface Xattr {
  readonly name: Uint8Array;
  /** Undefined: only the target has it. */
  readonly value: Uint8Array | undefined;
}

/** Those to be removed come first, because they may take the room of the others. */
export async function xattrDifferences(
  source: Version,
  target: Version,
  signal?: AbortSignal,
): Promise<Xattr[]> {
  const byName = async ({ tree, attr }: Version): Promise<Map<string, Xattr>> =>
    new Map((await xattrsOf(tree, attr, signal)).map((xattr) => [toBinary(xattr.name), xattr]));
  const [wanted, found] = await Promise.all([byName(source), byName(target)]);
  const surplus = [...found].filter(([key]) => !wanted.has(key));
  const other = [...wanted].filter(([key, { name, value }]) => {
    const has = found.get(key)?.value;
    if (has === undefined) return true;
    if (equalBytes(has, value!)) return false;
    // A copy has its own inode number, or its own data version.
    return (
      !isContentRecord(name) ||
      !equalBytes(recordOfCopy(has, target.attr, target.attr), recordOfCopy(value!, source.attr, target.attr))
    );
  });
  return [...surplus.map(([, { name }]) => ({ name, value: undefined })), ...other.map(([, xattr]) => xattr)];
}

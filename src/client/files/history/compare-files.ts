import { equalBytes } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { fetchExtents } from '../../../content/extents.ts';
import { chunkOf, endOf, extentsIn, isSameExtent } from '../../../core/namespace/extents.ts';
import type { Attr, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../ports/block-service.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { extentsOf } from '../../vfs/restore/source-tree.ts';

/** What differs between two versions. `unknown`: history has not kept one of them. */
export type Aspect = 'content' | 'mode' | 'owner' | 'mtime' | 'xattrs' | 'unknown';

/** An inode in one of the two trees. */
export interface Version {
  readonly tree: MetaService;
  readonly attr: Attr;
}

export interface Comparing {
  readonly blocks: BlockService;
  readonly signal: AbortSignal | undefined;
}

/** Of two inodes of one type. The entries and the time of a directory do not count. */
export async function differingAspects(c: Comparing, first: Version, second: Version): Promise<Aspect[]> {
  const [a, b] = [first.attr, second.attr];
  if (a.ino === b.ino && a.version === b.version) return [];
  const hasOtherTime = !isDirectory(a) && (a.mtimeSec !== b.mtimeSec || a.mtimeNsec !== b.mtimeNsec);
  const aspects: Readonly<Partial<Record<Aspect, boolean>>> = {
    content: !(await hasSameContent(c, first, second, hasOtherTime)),
    mode: a.mode !== b.mode,
    owner: a.uid !== b.uid || a.gid !== b.gid,
    mtime: hasOtherTime,
    xattrs: (a.hasXattrs || b.hasXattrs) && !(await hasSameXattrs(first, second, c.signal)),
  };
  return (Object.keys(aspects) as Aspect[]).filter((aspect) => aspects[aspect]);
}

/**
 * Other extents with another time count as other content, so that a comparison need not read each
 * file that was written. With the same time, a compaction may have made them.
 */
async function hasSameContent(
  c: Comparing,
  first: Version,
  second: Version,
  hasOtherTime: boolean,
): Promise<boolean> {
  const [a, b] = [first.attr, second.attr];
  if (!isRegular(a)) return a.rdev === b.rdev && equalBytes(a.symlinkTarget, b.symlinkTarget);
  if (a.size !== b.size) return false;
  if (a.ino === b.ino && a.dataVersion === b.dataVersion) return true;
  const [firsts, seconds] = [extentsOf(first.tree, a, c.signal), extentsOf(second.tree, b, c.signal)];
  const next = async (chunks: typeof firsts): Promise<readonly Extent[]> => (await chunks.next()).value ?? [];
  const indexOf = ([extent]: readonly Extent[]): number =>
    extent ? chunkOf(extent.offset) : Number.POSITIVE_INFINITY;
  let [x, y] = await Promise.all([next(firsts), next(seconds)]);
  while (x.length + y.length > 0) {
    const index = Math.min(indexOf(x), indexOf(y));
    const [ofFirst, ofSecond] = [indexOf(x) === index ? x : [], indexOf(y) === index ? y : []];
    if (
      !areSameExtents(ofFirst, ofSecond) &&
      (hasOtherTime || !(await areSameBytes([c, c], ofFirst, ofSecond)))
    ) {
      return false;
    }
    if (ofFirst === x) x = await next(firsts);
    if (ofSecond === y) y = await next(seconds);
  }
  return true;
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

async function hasSameXattrs(
  first: Version,
  second: Version,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const namesOf = ({ tree, attr }: Version) => tree.listxattr(attr.ino as Ino, signal);
  const [firsts, seconds] = await Promise.all([namesOf(first), namesOf(second)]);
  if (firsts.length !== seconds.length) return false;
  for (const name of firsts) {
    if (!seconds.some((other) => equalBytes(other, name))) return false;
    const read = ({ tree, attr }: Version) => tree.getxattr(attr.ino as Ino, name, signal);
    if (!equalBytes(await read(first), await read(second))) return false;
  }
  return true;
}

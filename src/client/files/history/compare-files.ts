import { defined } from '../../../base/assert.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { areSameBytes, layoutDifferences, type Version, xattrDifferences } from '../../tree/differences.ts';
import type { HistoryComponents } from './components.ts';

export interface ComparingFiles extends Pick<HistoryComponents, 'blocks' | 'ownRights'> {
  readonly signal: AbortSignal | undefined;
}

/** What differs between two versions. `unknown`: history has not kept one of them. */
export type Aspect = 'content' | 'mode' | 'owner' | 'mtime' | 'xattrs' | 'unknown';

export const mayRead = async ({ ownRights }: ComparingFiles, { tree, attr }: Version): Promise<boolean> =>
  (await ownRights?.mayRead(tree, attr)) !== false;

/** Of two inodes of one type. The entries and the time of a directory do not count. */
export async function differingAspects(
  c: ComparingFiles,
  first: Version,
  second: Version,
): Promise<Aspect[]> {
  const [a, b] = [first.attr, second.attr];
  if (a.ino === b.ino && a.version === b.version) return [];
  const hasOtherTime = !isDirectory(a) && (a.mtimeSec !== b.mtimeSec || a.mtimeNsec !== b.mtimeNsec);
  const isReadable = (await mayRead(c, first)) && (await mayRead(c, second));
  // Of a closed file, only what stat(2) shows can be compared.
  const looksSame = isDirectory(a) || (a.size === b.size && !hasOtherTime);
  const aspects: Readonly<Partial<Record<Aspect, boolean>>> = {
    content: !(isReadable ? await hasSameContent(c, first, second, hasOtherTime) : looksSame),
    mode: a.mode !== b.mode,
    owner: a.uid !== b.uid || a.gid !== b.gid,
    mtime: hasOtherTime,
    xattrs: isReadable && (await xattrDifferences(first, second, c.signal)).length > 0,
  };
  return (Object.keys(aspects) as Aspect[]).filter((aspect) => aspects[aspect]);
}

/**
 * Other extents with another time count as other content, so that a comparison need not read each
 * file that was written. With the same time, a compaction may have made them.
 */
async function hasSameContent(
  c: ComparingFiles,
  first: Version,
  second: Version,
  hasOtherTime: boolean,
): Promise<boolean> {
  const [a, b] = [first.attr, second.attr];
  if (!isRegular(a)) return a.rdev === b.rdev && equalBytes(a.symlinkTarget, b.symlinkTarget);
  if (a.size !== b.size) return false;
  if (a.ino === b.ino && a.dataVersion === b.dataVersion) return true;
  if (c.ownRights?.haveSameBytes !== undefined) return await c.ownRights.haveSameBytes(first, second);
  const ring = { blocks: defined(c.blocks, 'the blocks of a comparison'), signal: c.signal };
  for await (const { wanted, found } of layoutDifferences(first, second, c.signal)) {
    if (hasOtherTime || !(await areSameBytes([ring, ring], wanted, found))) return false;
  }
  return true;
}

import { hasSameContent, hasSameCtime, isSameFile } from '../../../core/rules/same-file.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { AnsweredChange } from './steps.ts';

/**
 * Whether the cluster has applied a batch whose answer was deleted with its session. A batch is
 * atomic, so the evidence of one inode decides. Undefined: other clients have since changed or
 * deleted every inode that could tell.
 */
export async function wasApplied(
  cluster: ClusterAccess,
  changes: readonly AnsweredChange[],
): Promise<boolean | undefined> {
  const inodes = new Map<number, { readonly after: Attr; readonly since: number }>();
  for (const { attr, previousVersion } of changes.flatMap(({ footprint }) => footprint.ok.touched)) {
    inodes.set(attr!.ino, { after: attr!, since: inodes.get(attr!.ino)?.since ?? previousVersion });
  }
  for (const [ino, { after, since }] of inodes) {
    const now = await cluster.attr(ino);
    if (now === undefined) continue;
    // Only this session could use the reserved number.
    if (since === 0) return true;
    // Versions never go back.
    if (now.version < after.version) return false;
    if (now.version === after.version) return hasSameCtime(now, after);
    if (after.dataVersion <= since) continue;
    if (isSameFile(now, after)) return true;
    if (now.dataVersion > after.dataVersion) continue;
    return now.dataVersion === after.dataVersion && hasSameContent(now, after);
  }
  return undefined;
}

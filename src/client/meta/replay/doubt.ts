import { hasSameContent, hasSameCtime, isSameFile } from '../../../core/rules/same-file.ts';
import { netEffectOf, type TreeChange } from '../write-behind/log/pending-change.ts';
import type { ClusterAccess } from './cluster-access.ts';

/**
 * Whether the cluster has applied a batch whose answer was deleted with its session. A batch is
 * atomic, so the evidence of one inode decides. Undefined: other clients have since changed or
 * deleted every inode that could tell.
 */
export async function wasApplied(
  cluster: ClusterAccess,
  changes: readonly TreeChange[],
): Promise<boolean | undefined> {
  for (const [ino, { after, since }] of netEffectOf(changes)) {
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

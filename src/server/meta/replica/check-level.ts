import { FsError } from '../../../base/errno.ts';
import { type Grant, needsPermissions } from '../../../core/access/grant.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';

/**
 * Throws FsError EOPNOTSUPP if the cluster is below `level`. `needs` begins the message, such as
 * `quotas need`. The caller has passed a read barrier.
 */
export async function checkLevel(state: RowSource, level: number, needs: string): Promise<void> {
  if (levelOf(await readCluster(state)) >= level) return;
  throw new FsError('EOPNOTSUPP', `${needs} cluster level ${level}; run: ringfs cluster upgrade`);
}

/** Throws FsError EOPNOTSUPP if the rows would lose a part of these rights, and so widen them. */
export async function checkGrant(state: RowSource, rights: Grant): Promise<void> {
  if (needsPermissions(rights)) await checkLevel(state, LEVEL.permissions, 'groups and a squashed root need');
}

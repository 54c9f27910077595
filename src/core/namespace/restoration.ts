import { type AdvanceRestore, RestoreStage, type RestoreStatus } from '../../gen/ringfs/v1/restoration.ts';
import type { ClusterRow } from '../../gen/ringfs/v1/rows.ts';
import { CLUSTER_KEY } from './keys.ts';
import { done, refused } from './outcome.ts';
import { readCluster } from './read.ts';
import { CLUSTER } from './rows.ts';
import { readSetting, type SettingName } from './settings.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

/** A cluster that is restored from a backup. docs/internals/identity.md has the rules. */

/** Ends the name of the one client that gets a session while the cluster is filled. */
export const RESTORER = 'restore';

export const STILL_FILLING = 'the restore of this cluster from a backup is not finished';
export const FINISH_RESTORE =
  'wait for ringfs init --restore on its first server, or repeat that command if it has ended';
export const TAKE_OVER = 'if it replaces the original, run: ringfs backup take-over';

/** These services act on the world outside of the cluster. */
const HELD_SERVICES: readonly SettingName[] = ['alerts', 'backups'];

type Restored = Pick<ClusterRow, 'restoration'>;

export const isFilling = (cluster: Restored | undefined): boolean =>
  cluster?.restoration?.stage === RestoreStage.FILLING;

/** Whether the cluster may be a drill. It then sends no alerts, and makes no scheduled backups. */
export const holdsServices = (cluster: Restored | undefined): boolean =>
  cluster?.restoration !== undefined && cluster.restoration.stage < RestoreStage.TAKEN_OVER;

export function advanceRestore(rows: Rows, index: number, command: AdvanceRestore): ApplyOutcome {
  const { next, firstGuardedIno } = command;
  const cluster = rows.read(CLUSTER_KEY, CLUSTER);
  if (cluster?.restoration === undefined || next === undefined) {
    return refused(index, 'EINVAL', 'this cluster was not restored from a backup');
  }
  if (next.stage <= cluster.restoration.stage) return done(index, 0, true);
  const guard = isFilling(cluster) && { firstGuardedIno };
  rows.write(CLUSTER_KEY, CLUSTER, { ...cluster, ...guard, restoration: next, version: index });
  return done(index);
}

/** Undefined if the cluster was not restored. */
export async function readRestoreStatus(source: RowSource): Promise<RestoreStatus | undefined> {
  const cluster = await readCluster(source);
  if (cluster?.restoration === undefined) return undefined;
  const names = holdsServices(cluster) ? HELD_SERVICES : [];
  const rows = await Promise.all(names.map((name) => readSetting(source, name)));
  const heldServices = rows.flatMap(({ name, sealed }) => (sealed.length > 0 ? name : []));
  return { restoration: cluster.restoration, heldServices };
}

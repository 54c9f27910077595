import type { Unsent } from '../../../../gen/ringfs/v1/unsent.ts';
import { BatchRecords } from '../../../state/batches.ts';
import { durableCell, inheritedOf } from '../../../state/durable.ts';
import type { IntentLog } from '../../../state/intent-log.ts';
import { SessionRecords } from '../../../state/session.ts';
import { InheritedWrites } from '../../../state/writes.ts';
import { Renumbering } from '../../connection/renumbering.ts';
import { isUnsent, stateAt } from './pending-batch.ts';

/**
 * The pending changes of a mount that no worker continues, for the next mount to reintegrate.
 * `wasBegun`: a reintegration has applied a part of them. Undefined: there are none.
 */
export function abandonedChanges(log: IntentLog): { unsent: Unsent; wasBegun: boolean } | undefined {
  const writes = new InheritedWrites(log);
  const batches = BatchRecords.inherit(log, writes)
    .map(({ inherited, changes }) => ({
      changes: changes
        .filter(({ value }) => isUnsent(stateAt(inherited), value.change!))
        .map(({ value: { change, slices } }) => ({
          ...change!,
          blocks: writes.blocksOf(change!.ops, slices),
        })),
    }))
    .filter(({ changes }) => changes.length > 0);
  if (batches.length === 0) return undefined;
  const records = new SessionRecords(log);
  const { clusterId, cluster, seenIndex } = records.inherited();
  const { places = [], isOldEpoch = false } = durableCell(log, 'STRANDED').recorded ?? {};
  const { rights, client = '' } = records.client ?? {};
  const changes = new Renumbering(log).toCluster({ batches, places });
  // Without a stamp, the next mount trusts no inode number.
  const stamp = cluster === undefined || isOldEpoch ? undefined : { ...cluster, index: seenIndex };
  return {
    unsent: { ...changes, clusterId, cluster: stamp, rights, client },
    wasBegun: inheritedOf(log, 'REPLAY').length > 0,
  };
}

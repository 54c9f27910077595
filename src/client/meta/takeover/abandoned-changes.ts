import type { Unsent } from '../../../gen/ringfs/v1/unsent.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import { Renumbering } from '../connection/renumbering.ts';
import { isUnsent, stateAt } from '../write-behind/log/pending-batch.ts';
import { BatchRecords } from './batch-records.ts';
import { InheritedWrites } from './inherited-writes.ts';
import { MetaRecords } from './meta-records.ts';

/**
 * The pending changes of a mount that no worker continues, for the next mount to reintegrate.
 * `wasBegun`: a reintegration has applied a part of them. Undefined: there are none.
 */
export function abandonedChanges(log: IntentLog): { unsent: Unsent; wasBegun: boolean } | undefined {
  const batches = BatchRecords.inherit(log, new InheritedWrites(log))
    .map(({ progress, changes }) => ({
      changes: changes
        .filter(({ change }) => isUnsent(stateAt(progress), change))
        .map(({ change, contents }) => ({ ...change, blocks: contents?.() ?? [] })),
    }))
    .filter(({ changes }) => changes.length > 0);
  if (batches.length === 0) return undefined;
  const records = new MetaRecords(log);
  const { clusterId, cluster, seenIndex } = records.inheritedSession();
  const { places = [], isOldEpoch = false } = records.stranded.recorded ?? {};
  const { rights, client = '' } = records.client ?? {};
  const changes = new Renumbering(log).toCluster({ batches, places });
  // Without a stamp, the next mount trusts no inode number.
  const stamp = cluster === undefined || isOldEpoch ? undefined : { ...cluster, index: seenIndex };
  return {
    unsent: { ...changes, clusterId, cluster: stamp, rights, client },
    wasBegun: log.table('REPLAY').inherited().length > 0,
  };
}

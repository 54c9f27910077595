import type { ServerId } from '../../../base/ids.ts';
import type { RaftAdmission } from '../../../gen/ringfs/v1/raft.ts';
import type { MetaStorage, StoreLoss, StoreRenewal } from '../../../ports/meta-storage.ts';
import { RaftLogStore } from '../raft/log-store.ts';
import { META_FORMAT_VERSION } from '../raft/recovery.ts';

/**
 * Sets the stores of a stopped replica aside, and begins an empty log with `admission`. After a
 * crash in between, `renewal.pending` makes the next start ask for another admission.
 */
export async function renewStore(
  { storage, renewal }: { readonly storage: MetaStorage; readonly renewal: StoreRenewal },
  { id, clusterId }: { readonly id: string; readonly clusterId: string },
  loss: StoreLoss,
  admission: RaftAdmission,
): Promise<void> {
  await renewal.begin(loss);
  const log = await RaftLogStore.open(storage);
  try {
    const identity = { clusterId, serverId: id as ServerId, formatVersion: META_FORMAT_VERSION };
    await log.initializeAdmitted(identity, admission);
  } finally {
    await log.close();
  }
  await renewal.end();
}

import path from 'node:path';
import { IDENTITY_FILE } from '../../admin/old-release.ts';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import { RaftLogStore } from '../../server/meta/raft/log-store.ts';
import { holdsMetadata, type Identity, newInstanceId, storeIdentity } from './identity.ts';

/**
 * Writes ringfs.json again. The Raft log knows the owner too, so the usual checks of a start follow
 * from it. Without a readable log, `claimed` is taken: damaged metadata is replaced anyway, and the
 * pin of the blocks still refuses another cluster. Returns a note for the log.
 */
export async function restoreIdentity(data: string, claimed: () => Promise<Identity>): Promise<string> {
  const isMember = holdsMetadata(data);
  const { clusterId, serverId } = (isMember ? await ownerOfLog(data) : undefined) ?? (await claimed());
  // A member that knows no initial members refuses every blank server, which is safe.
  const initialMembers = isMember ? {} : undefined;
  storeIdentity(data, { clusterId, serverId, instanceId: newInstanceId(), initialMembers });
  return `${path.join(data, IDENTITY_FILE)} was damaged or missing, and is written again; check the disk`;
}

async function ownerOfLog(data: string): Promise<Identity | undefined> {
  let log: RaftLogStore | undefined;
  try {
    log = await RaftLogStore.open(await openMetaStorage(path.join(data, 'meta')));
    return await log.identity();
  } catch {
    // The start of the replica meets the same error, and deals with it.
    return undefined;
  } finally {
    await log?.close();
  }
}

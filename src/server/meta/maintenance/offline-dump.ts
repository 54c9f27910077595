import { decodeCommand } from '../../../core/namespace/apply.ts';
import { CLUSTER_KEY } from '../../../core/namespace/keys.ts';
import { LEVEL_MAX, levelOf } from '../../../core/namespace/level.ts';
import { RowView } from '../../../core/namespace/row-view.ts';
import { CLUSTER } from '../../../core/namespace/rows.ts';
import type { RaftEntry, SnapshotHeader, SnapshotPart } from '../../../gen/ringfs/v1/raft.ts';
import type { KvStore } from '../../../ports/kv-store.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { ROW_CACHE_BYTES_MAX } from '../limits.ts';
import { applyLoading, carriesCommand } from '../raft/applier.ts';
import { withWrites } from '../raft/live-rows.ts';
import { decodeEntry, entryRange, unseal } from '../raft/log-codec.ts';
import { META_FORMAT_VERSION } from '../raft/recovery.ts';
import { encodeSnapshot, headerLevel } from '../raft/snapshot-stream.ts';
import { type LogMark, StateStore } from '../raft/state-store.ts';
import { MaintenanceError } from './errors.ts';

/**
 * The dump of a stopped server. It changes nothing in `storage`. Throws MaintenanceError,
 * DataDirectoryError and UnknownCommandError.
 *
 * The stored rows lag behind the log, so the later entries are applied in memory. This includes
 * entries that the server did not know to be committed, because they may have been acknowledged.
 *
 * A dump is also the last resort for a damaged server. So a log that cannot be read is no error:
 * the dump ends at the last good entry, and `onLogDamaged` gets the reason.
 */
export async function* offlineDump(
  storage: MetaStorage,
  { clusterId, serverId }: { readonly clusterId: string; readonly serverId: string },
  onLogDamaged: (reason: string) => void,
): AsyncIterableIterator<SnapshotPart> {
  const state = await StateStore.openExisting(storage);
  if (state === undefined) {
    throw new MaintenanceError(
      `${storage.location} has no state`,
      'use the data directory of another server',
    );
  }
  try {
    const entries = await unappliedEntries(storage, state.applied, onLogDamaged);
    const view = await replay(entries, state);
    view.load(CLUSTER_KEY, await state.view.get(CLUSTER_KEY));
    const cluster = view.read(CLUSTER_KEY, CLUSTER);
    if (cluster === undefined) {
      throw new MaintenanceError(
        'the cluster is not initialised yet: there is nothing to dump',
        'start a majority of its servers once',
      );
    }
    const { applied, rows } = await state.scanAll();
    const last = entries.at(-1);
    const meta = last ? { index: last.index, term: last.term, confState: applied.confState } : applied;
    const header: SnapshotHeader = {
      clusterId,
      from: serverId,
      term: meta.term,
      meta,
      formatVersion: META_FORMAT_VERSION,
      ...headerLevel(levelOf(cluster)),
    };
    yield* encodeSnapshot(header, withWrites(rows, view.takeWrites()));
  } finally {
    await state.close();
  }
}

/** The entries that continue the state, up to the first gap or damage. */
async function unappliedEntries(
  storage: MetaStorage,
  applied: LogMark,
  onLogDamaged: (reason: string) => void,
): Promise<RaftEntry[]> {
  const entries: RaftEntry[] = [];
  let log: KvStore | undefined;
  try {
    log = await storage.openLog();
    for await (const [key, value] of log.scan(entryRange(applied.index))) {
      const entry = decodeEntry(unseal(key, value));
      if (entry.index === applied.index) {
        // A snapshot has replaced the state, and the server died before it dropped its old log.
        if (entry.term !== applied.term) break;
        continue;
      }
      const expected = applied.index + entries.length + 1;
      if (entry.index !== expected) throw new Error(`entry ${expected} is missing`);
      entries.push(entry);
    }
  } catch (error) {
    onLogDamaged((error as Error).message);
  } finally {
    await log?.close();
  }
  return entries;
}

/** A view whose writes are the effect of `entries` on `rows`. */
async function replay(entries: readonly RaftEntry[], state: StateStore): Promise<RowView> {
  const view = new RowView({ cacheBytesMax: ROW_CACHE_BYTES_MAX, store: state.blocking });
  const load = async (keys: readonly Uint8Array[]): Promise<void> => {
    const values = await state.view.getMany(keys);
    for (const [at, key] of keys.entries()) view.load(key, values[at]);
  };
  for (const entry of entries) {
    if (carriesCommand(entry)) await applyLoading(view, entry, decodeCommand(entry.data), load, LEVEL_MAX);
  }
  return view;
}

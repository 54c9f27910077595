import { constants, existsSync } from 'node:fs';
import { cp, readFile, rm } from 'node:fs/promises';
import path from 'node:path';
import { toHex } from '../base/bytes.ts';
import { ScratchWriter } from '../core/namespace/check/scratch.ts';
import { addHash, NO_ROWS_HASH, rowHash } from '../core/namespace/row-hash.ts';
import { NO_MEMBERS } from '../core/raft/conf-change.ts';
import type { Identity } from '../daemon/server/identity.ts';
import { type RaftEntry, RaftSnapshotMeta } from '../gen/ringfs/v1/raft.ts';
import { openMetaStorage } from '../io/rocksdb/meta-storage.ts';
import { StoreUnusableError } from '../io/rocksdb/rocks-error.ts';
import { openRocksKv } from '../io/rocksdb/rocks-kv.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { DataDirectoryError } from '../server/meta/raft/errors.ts';
import { type LoadedLog, RaftLogStore } from '../server/meta/raft/log-store.ts';
import { PRIVATE_PREFIX } from '../server/meta/raft/private-rows.ts';
import { withoutChecksum } from './crc32c.ts';
import { replay } from './replay.ts';
import type { LogEnd } from './survey.ts';
import { ALL_KEYS, type Workspace } from './workspace.ts';

/** The second byte of the keys of a replica's own rows (FORMAT.md, "State"). */
const OWN_ROW = { applied: 1, installed: 2, diverged: 4 } as const;

/** The rows of a server after the last entry of its log, or the reason why it has none. */
export type OldMetadata = { readonly end: LogEnd; readonly rows: KvStore } | { readonly damage: string };

interface Marks {
  readonly applied: RaftSnapshotMeta;
  readonly installed: RaftSnapshotMeta | undefined;
}

/**
 * Reads the folder `meta` of the old release. RocksDB changes a database when it opens it, so it
 * gets a copy.
 *
 * The whole log is applied, also entries that the server did not know to be committed. The leader
 * may have acknowledged them.
 */
export async function readOldMetadata(
  folder: string,
  identity: Identity,
  workspace: Workspace,
): Promise<OldMetadata> {
  const copy = workspace.newPath();
  // Closing any descriptor of a LOCK file would end this process's lock on it.
  const filter = (file: string): boolean => path.basename(file) !== 'LOCK';
  await cp(folder, copy, { recursive: true, dereference: true, filter, mode: constants.COPYFILE_FICLONE });
  try {
    const log = await readLog(copy, identity);
    const rows = await workspace.newStore();
    const start = log.snapshot ?? { index: 0, term: 0, confState: NO_MEMBERS };
    const isBlank = start.index === 0 && log.entries.length === 0;
    const marks = isBlank ? { applied: start, installed: undefined } : await readState(copy, rows);
    const entries = unapplied({ ...log, snapshot: start }, marks);
    const members = await replay(entries, rows, marks.applied.confState ?? NO_MEMBERS);
    const { index, term } = entries.at(-1) ?? marks.applied;
    if (log.hardState.commit > index) {
      throw new DataDirectoryError(
        `entry ${log.hardState.commit} was committed, and the log ends at ${index}`,
      );
    }
    const currentTerm = Math.max(term, log.hardState.term);
    return { end: { index, term, currentTerm, unapplied: entries.length, members }, rows };
  } catch (error) {
    if (!(error instanceof DataDirectoryError || error instanceof StoreUnusableError)) throw error;
    return { damage: error.message.replaceAll(copy, folder) };
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

/** The format of the log has not changed. */
async function readLog(folder: string, { clusterId, serverId }: Identity): Promise<LoadedLog> {
  const store = await RaftLogStore.open(await openMetaStorage(folder, { keepsLog: true }));
  try {
    const log = await store.load();
    const { identity } = log;
    if (identity === undefined && existsSync(path.join(folder, 'CURRENT'))) {
      throw new DataDirectoryError('there is a state and no log');
    }
    if (identity !== undefined && (identity.clusterId !== clusterId || identity.serverId !== serverId)) {
      throw new DataDirectoryError(`the log belongs to server ${identity.serverId} of ${identity.clusterId}`);
    }
    return log;
  } finally {
    await store.close();
  }
}

/** Copies the namespace rows of the live state to `target`, and checks all checksums. */
async function readState(folder: string, target: KvStore): Promise<Marks> {
  const current = path.join(folder, 'CURRENT');
  const name = existsSync(current) ? (await readFile(current, 'utf8')).trim() : '';
  if (!/^(rows|state)-\d+$/.test(name)) throw new DataDirectoryError('CURRENT names no state');
  const state = await openRocksKv(path.join(folder, name));
  const writer = new ScratchWriter(target);
  const own = new Map<number | undefined, Uint8Array>();
  let hash = NO_ROWS_HASH;
  try {
    for await (const [key, stored] of state.scan(ALL_KEYS)) {
      const value = name.startsWith('rows') ? await withoutChecksum(key, stored) : stored;
      if (value === undefined) throw new DataDirectoryError(`the row ${toHex(key)} has a wrong checksum`);
      if (key[0] === PRIVATE_PREFIX) {
        own.set(key[1], value);
        continue;
      }
      hash = addHash(hash, rowHash(key, value));
      await writer.put(key, value);
    }
    await writer.flush();
  } finally {
    await state.close();
  }
  return marksOf(own, hash);
}

function marksOf(own: ReadonlyMap<number | undefined, Uint8Array>, hash: number): Marks {
  const diverged = own.get(OWN_ROW.diverged);
  if (diverged !== undefined) throw new DataDirectoryError(new TextDecoder().decode(diverged));
  const [applied, installed] = [OWN_ROW.applied, OWN_ROW.installed].map((row) => {
    const value = own.get(row);
    return value && RaftSnapshotMeta.decode(value);
  });
  if (applied === undefined) throw new DataDirectoryError('the state has no applied index');
  if ((applied.stateHash ?? hash) !== hash) {
    throw new DataDirectoryError('the rows have another hash than when they were written');
  }
  return { applied, installed };
}

/** The entries that continue the state. */
function unapplied(
  { snapshot, entries }: LoadedLog & { readonly snapshot: RaftSnapshotMeta },
  { applied, installed }: Marks,
): readonly RaftEntry[] {
  const count = applied.index - snapshot.index;
  const termInLog = count === 0 ? snapshot.term : entries[count - 1]?.term;
  if (termInLog === applied.term) return entries.slice(count);
  // A snapshot has replaced the state, and the server died before it dropped its old log.
  if (count > 0 && installed?.index === applied.index) return [];
  throw new DataDirectoryError(`the state has applied entry ${applied.index}, which the log does not have`);
}

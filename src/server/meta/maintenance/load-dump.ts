import { defined } from '../../../base/assert.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { versionRefusal } from '../../../base/format-version.ts';
import type { ServerId } from '../../../base/ids.ts';
import { suspendedList } from '../../../core/namespace/client-shelves.ts';
import { authorRow } from '../../../core/namespace/journal/upkeep.ts';
import { CLUSTER_KEY, HISTORY_KEY, numberOfKey, TABLE } from '../../../core/namespace/keys.ts';
import { LEVEL, levelOf, NAMESPACE_VERSIONS, rowsVersionOf } from '../../../core/namespace/level.ts';
import { CLIENTS, CLUSTER, HISTORY, SESSION } from '../../../core/namespace/rows.ts';
import { NO_MEMBERS } from '../../../core/raft/conf-change.ts';
import type { RaftSnapshotMeta, SnapshotHeader, SnapshotPart } from '../../../gen/ringfs/v1/raft.ts';
import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import type { KvStore } from '../../../ports/kv-store.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { RESTORE_INDEX_GAP } from '../limits.ts';
import { SnapshotRefusedError } from '../raft/errors.ts';
import { RaftLogStore } from '../raft/log-store.ts';
import { META_FORMAT_VERSION, META_VERSIONS } from '../raft/recovery.ts';
import { type Row, readHeader, readRows } from '../raft/snapshot-stream.ts';
import { StateInstall } from '../raft/state-store.ts';
import { damagedDump, MaintenanceError } from './errors.ts';

export interface LoadOptions {
  readonly id: ServerId;
  /** The voters of the new cluster. All servers must get the same list. */
  readonly members: readonly { readonly id: ServerId; readonly address: string }[];
  /** Default: the id in the dump. The blocks on the block nodes belong to that id. */
  readonly clusterId?: string;
  /** Do not suspend the clients. All servers must get the same value. */
  readonly keepClients?: boolean;
}

export interface LoadedDump {
  readonly header: SnapshotHeader;
  readonly clusterId: string;
  /** The log of the new cluster begins after this index. */
  readonly index: number;
  readonly rows: number;
  /**
   * Number of rows that were left out. These are rows of sessions, and with a new `clusterId` also
   * those of block nodes.
   */
  readonly dropped: number;
  /** Names of the clients with keys of their own. */
  readonly clients: readonly string[];
}

const STATE_NAME = 'state-1';

/**
 * Reads the header of a dump. Throws MaintenanceError if this program cannot read the rows after
 * it.
 */
export async function readDumpHeader(parts: AsyncIterator<SnapshotPart>): Promise<SnapshotHeader> {
  const header = await asDumpErrors(readHeader(parts));
  const wrong = versionRefusal(header.formatVersion, META_VERSIONS);
  if (wrong !== undefined) throw new MaintenanceError(`the dump ${wrong.problem} of its rows`, wrong.advice);
  if (header.clusterId === '' || header.meta === undefined) {
    throw damagedDump('its header is incomplete');
  }
  return header;
}

/**
 * Copies the rows after the header of a dump into `kv`, unchanged. Returns their number. Throws
 * MaintenanceError.
 */
export async function copyRows(
  parts: AsyncIterator<SnapshotPart>,
  kv: Pick<KvStore, 'write'>,
): Promise<number> {
  let count = 0;
  await asDumpErrors(
    readRows(parts, async (rows) => {
      count += rows.length;
      const batch = rows.map(([key, value]) => ({ type: 'put' as const, key, value }));
      await kv.write(batch, { sync: false });
    }),
  );
  return count;
}

/**
 * Fills an empty data directory from a dump, for one of the first members of a new cluster. It
 * writes the state, a log that begins after it, and the identity. All members must be filled from
 * the same dump with the same list of members.
 *
 * Sessions and locks are left out, because their clients may have seen changes that were made after
 * the dump. Clients with keys of their own are suspended, because some may have been revoked since.
 * Throws MaintenanceError.
 */
export async function loadDump(
  parts: AsyncIterator<SnapshotPart>,
  storage: MetaStorage,
  options: LoadOptions,
): Promise<LoadedDump> {
  const header = await readDumpHeader(parts);
  const clusterId = options.clusterId ?? header.clusterId;
  const meta = initialSnapshot(header, options);
  const kv = await storage.openState(STATE_NAME);
  const install = new StateInstall(storage, STATE_NAME, kv);
  let rows = 0;
  let dropped = 0;
  const clients: string[] = [];
  const authors = new SessionAuthors();
  const restored = (row: Row): Row => {
    if (row[0][0] !== TABLE.clients) return restoredRow(row, clusterId);
    const list = CLIENTS.decode(row[1]);
    for (const { name } of list.clients) clients.push(name);
    return options.keepClients === true ? row : [row[0], CLIENTS.encode(suspendedList(list, meta.index))];
  };
  try {
    await asDumpErrors(
      readRows(parts, async (batch) => {
        const kept = batch.filter(
          ([key]) => !DROPPED.has(key[0]!) && !(clusterId !== header.clusterId && key[0] === TABLE.blockNode),
        );
        rows += kept.length;
        dropped += batch.length - kept.length;
        await install.write([
          ...kept.filter((row) => !authors.holdsBack(row)).map(restored),
          ...authors.of(batch),
        ]);
      }),
    );
    await install.write(authors.heldBack());
    await install.seal(meta);
  } finally {
    await kv.close();
  }
  await storage.switchTo(STATE_NAME);
  await writeLog(storage, { clusterId, serverId: options.id, formatVersion: META_FORMAT_VERSION }, meta);
  return { header, clusterId, index: meta.index, rows, dropped, clients: clients.sort() };
}

/**
 * Tables with the state of sessions. A client of the lost cluster finds its session unknown, and
 * opens a new one.
 */
const DROPPED: ReadonlySet<number> = new Set([
  TABLE.session,
  TABLE.answer,
  TABLE.nonce,
  TABLE.lock,
  TABLE.lockedInodes,
  TABLE.lockWaiter,
  TABLE.delegation,
  TABLE.sessionGrants,
]);

/** The snapshot that the log of the new cluster begins after. */
function initialSnapshot(header: SnapshotHeader, { members }: LoadOptions): RaftSnapshotMeta {
  const { index, term } = defined(header.meta, 'checked with the header');
  const sorted = [...members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const confState = {
    ...NO_MEMBERS,
    voters: sorted.map(({ id }) => id),
    addresses: sorted.map(({ id, address }) => ({ id, address })),
  };
  return { index: index + RESTORE_INDEX_GAP, term: term + 1, confState };
}

function restoredRow([key, value]: Row, clusterId: string): Row {
  if (!equalBytes(key, CLUSTER_KEY)) return [key, value];
  const cluster = CLUSTER.decode(value);
  const wrong = versionRefusal(cluster.formatVersion, NAMESPACE_VERSIONS);
  if (wrong !== undefined) {
    throw new MaintenanceError(`the namespace in the dump ${wrong.problem}`, wrong.advice);
  }
  // All members must get the same rows. So the random epoch is left to their first leader.
  const formatVersion = rowsVersionOf(Math.max(levelOf(cluster), LEVEL.epochs));
  return [key, CLUSTER.encode({ ...cluster, clusterId, formatVersion, epoch: { id: '', index: 0 } })];
}

async function writeLog(
  storage: MetaStorage,
  identity: Parameters<RaftLogStore['initialize']>[0],
  meta: RaftSnapshotMeta,
): Promise<void> {
  const log = await RaftLogStore.open(storage);
  try {
    await log.initialize(identity, meta);
    await log.append([], { term: meta.term, votedFor: undefined, commit: meta.index }, { sync: true });
  } finally {
    await log.close();
  }
}

/** Reports a damaged snapshot stream as a damaged dump. */
async function asDumpErrors<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof SnapshotRefusedError) throw damagedDump(error.message, error);
    throw error;
  }
}

/**
 * The load of a dump ends all sessions, and the journal needs their names. The history row comes
 * before them in a dump, and counts their bytes. So it is written last.
 */
class SessionAuthors {
  #history: HistoryRow | undefined;

  holdsBack([key, value]: Row): boolean {
    if (key[0] === TABLE.history) this.#history = HISTORY.decode(value);
    return key[0] === TABLE.history;
  }

  /** The author rows for the sessions among `rows`. */
  of(rows: readonly Row[]): Row[] {
    return rows.flatMap(([key, value]) => {
      const history = key[0] === TABLE.session ? this.#history : undefined;
      const author = history && authorRow(history, numberOfKey(key), SESSION.decode(value));
      if (history === undefined || author === undefined) return [];
      history.journalBytes = (history.journalBytes ?? 0) + author[0].length + author[1].length;
      return [author];
    });
  }

  heldBack(): Row[] {
    return this.#history === undefined ? [] : [[HISTORY_KEY, HISTORY.encode(this.#history)]];
  }
}

import { type ReadableVersions, versionRefusal } from '../../../base/format-version.ts';
import type { ServerId } from '../../../base/ids.ts';
import { MIB } from '../../../base/limits.ts';
import { NAMESPACE_VERSIONS } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import { NO_MEMBERS } from '../../../core/raft/conf-change.ts';
import type { RaftInitialState } from '../../../core/raft/types.ts';
import type { RaftAdmission, RaftConfState, RaftSnapshotMeta } from '../../../gen/ringfs/v1/raft.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { DataDirectoryError, StoreDamagedError } from './errors.ts';
import type { Identity } from './log-codec.ts';
import { type LoadedLog, RaftLogStore } from './log-store.ts';
import { auditFinding } from './state-audit.ts';
import { StateStore } from './state-store.ts';

/** Format version of the whole data directory (FORMAT.md). */
export const META_FORMAT_VERSION = 1;
export const META_VERSIONS: ReadableVersions = { oldest: 1, newest: META_FORMAT_VERSION };

/** A start reads all rows of a state up to this size, which has at most about a million. */
const READ_AT_START_BYTES_MAX = 32 * MIB;

export interface Recovered {
  readonly log: RaftLogStore;
  readonly state: StateStore;
  readonly initial: RaftInitialState;
  /** As of the applied index. Undefined if the cluster is not initialised there. */
  readonly cluster: ClusterRow | undefined;
  readonly admission: RaftAdmission | undefined;
  /** This start has read all rows. */
  readonly isAudited: boolean;
}

export interface RecoveryOptions {
  readonly id: ServerId;
  /** The name of the cluster. A data directory of another cluster is refused. */
  readonly clusterId: string;
  /**
   * Voters of a new cluster, with their addresses; must be equal on all servers. If it is empty,
   * this replica waits until a cluster adds it.
   */
  readonly members: readonly { readonly id: ServerId; readonly address: string }[];
  /** True if the replica has taken part before. Then a directory without a log is refused. */
  readonly restarts?: boolean;
  /** Default: READ_AT_START_BYTES_MAX. Simulations lower it. */
  readonly readAtStartBytesMax?: number;
}

/**
 * Opens or creates the data directory, and restores the Raft state of the replica. Drops no entry
 * that the rows lack. Throws DataDirectoryError if the log and the state do not account for
 * everything that was synced. Rejects with the error of `beforeTakingPart`, if it throws one.
 */
export async function recover(
  storage: MetaStorage,
  options: RecoveryOptions,
  logger: Logger,
  beforeTakingPart?: () => void,
): Promise<Recovered> {
  const log = await RaftLogStore.open(storage);
  try {
    const loaded = await loadLog(storage, log, logger);
    if (loaded.identity === undefined) await initialize(storage, log, loaded, options);
    else checkIdentity(storage, loaded.identity, options);
    const snapshot = loaded.snapshot ?? origin(options);
    const state = await openState(storage, loaded, snapshot);
    try {
      const cluster = await readCluster(state.view);
      checkRows(storage, cluster);
      const isAudited = await proveRows(storage, state, options, logger);
      const initial = await reconcile(storage, log, state, { ...loaded, snapshot }, logger);
      await state.removeLeftovers();
      beforeTakingPart?.();
      return { log, state, initial, cluster, admission: loaded.admission, isAudited };
    } catch (error) {
      await state.close();
      throw error;
    }
  } catch (error) {
    await log.close();
    throw error;
  }
}

/** Throws StoreDamagedError, unless the rows contain all that the log has lost. */
async function loadLog(storage: MetaStorage, log: RaftLogStore, logger: Logger): Promise<LoadedLog> {
  try {
    return await log.load();
  } catch (error) {
    const state = error instanceof StoreDamagedError ? await StateStore.openExisting(storage) : undefined;
    if (state === undefined || !(await log.salvage(state).finally(() => state.close()))) throw error;
    logger.warn(
      { damage: (error as Error).message, applied: state.applied.index },
      'the log had damaged entries, which the rows already contain: they are dropped, and ringfs meta recover is not needed; check the disk',
    );
    return await log.load();
  }
}

/**
 * Checks that the state has lost no batch, and reads all rows if that is quick. Returns whether it
 * has read them. Throws StoreDamagedError.
 */
async function proveRows(
  storage: MetaStorage,
  state: StateStore,
  { readAtStartBytesMax = READ_AT_START_BYTES_MAX }: RecoveryOptions,
  logger: Logger,
): Promise<boolean> {
  if ((await state.missingSentinels()) > 0) {
    throw new StoreDamagedError(storage.location, 'the rows lack writes from before their applied index');
  }
  if (state.applied.stateHash === undefined) {
    logger.info({ index: state.applied.index }, 'reading all rows once to compute their hash');
    await state.computeHash();
    return true;
  }
  if ((await storage.use()).stateBytes > readAtStartBytesMax) return false;
  const finding = auditFinding(await state.hashRows(async () => undefined));
  if (finding !== undefined) throw new StoreDamagedError(storage.location, finding);
  return true;
}

/** The common start of all replicas of a new cluster: an empty log with the same configuration. */
function origin(options: RecoveryOptions): RaftSnapshotMeta {
  const members = [...options.members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const confState: RaftConfState = {
    ...NO_MEMBERS,
    voters: members.map(({ id }) => id),
    addresses: members.map(({ id, address }) => ({ id, address })),
  };
  return { index: 0, term: 0, confState };
}

async function initialize(
  storage: MetaStorage,
  log: RaftLogStore,
  loaded: LoadedLog,
  options: RecoveryOptions,
): Promise<void> {
  if (loaded.entries.length > 0) {
    throw new StoreDamagedError(storage.location, 'the log has entries and no identity');
  }
  if (options.restarts === true) throw new StoreDamagedError(storage.location, 'its log is empty');
  if ((await storage.states()).length > 0) {
    // The state is created after the identity of the log. So the log has been lost.
    throw new StoreDamagedError(storage.location, 'there is a state and no log');
  }
  const { clusterId, id: serverId } = options;
  await log.initialize({ clusterId, serverId, formatVersion: META_FORMAT_VERSION }, origin(options));
}

async function openState(
  storage: MetaStorage,
  loaded: LoadedLog,
  snapshot: RaftSnapshotMeta,
): Promise<StateStore> {
  const fresh = snapshot.index === 0;
  if (!fresh && (await storage.current()) === undefined) {
    throw new StoreDamagedError(
      storage.location,
      'CURRENT is missing and the log does not reach back to the start',
    );
  }
  const { confState } = snapshot;
  // A joining replica has no voters until its first snapshot arrives.
  const joining = fresh && loaded.entries.length === 0;
  if (confState === undefined || (confState.voters.length === 0 && !joining)) {
    throw new StoreDamagedError(storage.location, 'the log names no voters');
  }
  // If the log is empty, the process died during its first start, and the state is still to be
  // created.
  if ((await storage.current()) === undefined && loaded.entries.length > 0) {
    throw new StoreDamagedError(storage.location, 'CURRENT is missing');
  }
  return await StateStore.open(storage, { index: snapshot.index, term: snapshot.term, confState });
}

function checkIdentity(storage: MetaStorage, found: Identity, options: RecoveryOptions): void {
  const refuse = (what: string): DataDirectoryError =>
    new DataDirectoryError(`${storage.location} ${what}; check the data directory in the configuration`);
  const wrong = versionRefusal(found.formatVersion, META_VERSIONS);
  if (wrong !== undefined) {
    throw new DataDirectoryError(`${storage.location} ${wrong.problem}: ${wrong.advice}`);
  }
  if (found.clusterId !== options.clusterId) {
    throw refuse(`belongs to cluster ${found.clusterId}, not to ${options.clusterId}`);
  }
  if (found.serverId !== options.id) {
    throw refuse(`belongs to server ${found.serverId}, not to ${options.id}`);
  }
}

/**
 * Checks the format version of the namespace rows, which the first leader of the cluster has set.
 */
function checkRows(storage: MetaStorage, cluster: ClusterRow | undefined): void {
  const wrong = cluster === undefined ? undefined : versionRefusal(cluster.formatVersion, NAMESPACE_VERSIONS);
  if (wrong === undefined) return;
  throw new DataDirectoryError(`the namespace in ${storage.location} ${wrong.problem}: ${wrong.advice}`);
}

/**
 * Checks that log and state fit together, and finishes an interrupted installation of a snapshot.
 */
async function reconcile(
  storage: MetaStorage,
  log: RaftLogStore,
  state: StateStore,
  loaded: LoadedLog & { readonly snapshot: RaftSnapshotMeta },
  logger: Logger,
): Promise<RaftInitialState> {
  const { applied, installed } = state;
  let { snapshot, entries } = loaded;
  const lastIndex = snapshot.index + entries.length;
  const termAt = (index: number): number | undefined =>
    index === snapshot.index ? snapshot.term : entries[index - snapshot.index - 1]?.term;

  if (installed !== undefined && installed.index === applied.index && installed.index > snapshot.index) {
    // The process died after the installed snapshot became the live state and before the log was
    // reset.
    if (termAt(applied.index) !== applied.term || lastIndex < applied.index) {
      logger.warn({ index: applied.index }, 'finishing the installation of a snapshot');
      await log.reset(installed);
      snapshot = installed;
      entries = [];
    }
  }
  if (applied.index < snapshot.index) {
    throw new StoreDamagedError(
      storage.location,
      `the state ends at ${applied.index} and the log starts at ${snapshot.index}`,
    );
  }
  if (termAt(applied.index) !== applied.term) {
    throw new StoreDamagedError(
      storage.location,
      `the state has applied entry ${applied.index}, which the log does not have`,
    );
  }
  if (log.hardState.commit > log.lastIndex) {
    throw new StoreDamagedError(
      storage.location,
      `entry ${log.hardState.commit} was committed and the log ends at ${log.lastIndex}`,
    );
  }
  const commit = Math.max(log.hardState.commit, applied.index);
  logger.info(
    {
      applied: applied.index,
      commit,
      first: snapshot.index + 1,
      last: log.lastIndex,
      term: log.hardState.term,
    },
    'recovered the metadata log',
  );
  return {
    hardState: { ...log.hardState, commit },
    snapshot,
    entries,
    applied: applied.index,
    confState: applied.confState,
    voteFloor: loaded.admission,
  };
}

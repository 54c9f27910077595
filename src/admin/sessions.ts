import { BYTES_PER_OPERATION } from '../base/limits.ts';
import { LOCK_END_MAX, rangeOf } from '../core/namespace/locks/ranges.ts';
import type { HeldItem, SessionState, Sessions, SessionsRequest } from '../gen/ringfs/v1/admin.ts';
import type { BusiestUser } from '../gen/ringfs/v1/meta.ts';
import { askLeader, type ClusterClient } from './cluster-client.ts';
import { userNames } from './user-names.ts';

const ASK_TIMEOUT_MS = 20_000;
/** A client pings four times a second. */
export const SILENT_MS_MIN = 3_000;
/** The first calls of a new client would otherwise give a huge rate. */
const RATE_MS_MIN = 1_000;
/** As all releases name their processes. */
const PROCESS_NAME = /^([^:]*):(\d+):(.*)$/s;

type Names = ReadonlyMap<number, string>;
type NamesOf = (uids: readonly number[]) => Promise<Names>;

/** The sessions that the key of this process may see, the busiest first. Throws CliError. */
export async function clientsByLoad(
  cluster: ClusterClient,
  callTimeoutMs?: number,
  namesOf?: NamesOf,
): Promise<SessionReport[]> {
  const { sessions } = await askForSessions(cluster, { withItems: false }, callTimeoutMs);
  return busiestFirst(await sessionReports(sessions, false, cluster, namesOf));
}

/** A client of unknown load may be the busiest of all, so it comes before the idle ones. */
export function busiestFirst(sessions: readonly SessionReport[]): SessionReport[] {
  const weight = ({ load }: SessionReport): number =>
    load?.operationsPerSecond == null
      ? Number.MIN_VALUE
      : load.operationsPerSecond +
        (load.readBytesPerSecond! + load.writtenBytesPerSecond!) / BYTES_PER_OPERATION;
  return sessions.toSorted((a, b) => weight(b) - weight(a));
}

/** Throws CliError. */
export function askForSessions(
  cluster: ClusterClient,
  request: SessionsRequest,
  callTimeoutMs: number = ASK_TIMEOUT_MS,
): Promise<Sessions> {
  return askLeader(cluster, 'listSessions', request, { timeoutMs: callTimeoutMs }).then(({ value }) => value);
}

export interface ItemReport {
  readonly type: 'flock' | 'fcntl' | 'delegation';
  readonly ino: number;
  readonly path: string | null;
  readonly exclusive?: boolean;
  readonly awaited?: boolean;
  readonly pid?: number;
  readonly start?: number;
  /** The last byte. Null: the end of the file. */
  readonly end?: number | null;
}

export interface BusiestUserReport {
  /** Null behind a gateway with a login. */
  readonly uid: number | null;
  readonly login: string | null;
  /** The login, or the name of the uid. */
  readonly name: string | null;
  /** Its part of the load of the client, from 0 to 1. It is an estimate. */
  readonly share: number;
}

export interface SessionLoad {
  /** Since the start of the client, or of the worker of a mount. */
  readonly operations: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  /** Of the last seconds. Null while the client is silent. */
  readonly operationsPerSecond: number | null;
  readonly readBytesPerSecond: number | null;
  readonly writtenBytesPerSecond: number | null;
  /** Null while the client is idle or silent. */
  readonly user: BusiestUserReport | null;
  /** The deepest directory with most of the load of `user`. Null if it is not known. */
  readonly directory: string | null;
}

/** Null: the client, or the leader, is of a release that does not tell. */
export interface SessionReport {
  readonly id: number;
  readonly machine: string | null;
  readonly pid: number | null;
  /** `mount`, `gateway ID`, `library`, `cli` or `warmup`. */
  readonly kind: string;
  readonly mountPoint: string | null;
  readonly address: string | null;
  /** Name of a client with a key of its own. */
  readonly key: string | null;
  readonly version: string | null;
  /** Only of a mount. */
  readonly restarts: number | null;
  readonly since: string;
  readonly silentMs: number | null;
  readonly openFiles: number | null;
  readonly unsentBytes: number | null;
  readonly locks: number;
  readonly awaitedLocks: number;
  readonly delegations: number;
  readonly load: SessionLoad | null;
  readonly items?: readonly ItemReport[];
}

/** `cluster` knows the names of users who have no account on this machine. */
export async function sessionReports(
  sessions: readonly SessionState[],
  withItems: boolean,
  cluster?: ClusterClient,
  namesOf: NamesOf = (uids) => userNames(uids, cluster),
): Promise<SessionReport[]> {
  const users = sessions.flatMap(({ counts }) => counts?.load?.busiest ?? []);
  const uids = users.flatMap(({ uid, login }) => (login === undefined ? [uid] : []));
  const names = await namesOf(uids);
  return sessions.map((session) => sessionReport(session, withItems, names));
}

function sessionReport(session: SessionState, withItems: boolean, names: Names): SessionReport {
  const { id, name, opened, counts, locks, awaitedLocks, delegations } = session;
  const [, machine, pid, what = name] = PROCESS_NAME.exec(name) ?? [];
  const isMount = what.startsWith('/');
  return {
    id,
    machine: machine ?? null,
    pid: pid === undefined ? null : Number(pid),
    kind: isMount ? 'mount' : what,
    mountPoint: isMount ? what : null,
    address: session.remote ?? null,
    key: session.key ?? null,
    version: counts?.version ?? null,
    restarts: counts?.restarts ?? null,
    since: new Date((opened?.sec ?? 0) * 1000).toISOString(),
    silentMs: session.silentMs ?? null,
    openFiles: counts?.openFiles ?? null,
    unsentBytes: counts?.unsentBytes ?? null,
    locks,
    awaitedLocks,
    delegations,
    load: loadReport(session, names),
    ...(withItems && { items: session.items.map(itemReport) }),
  };
}

function loadReport(
  { counts, silentMs = 0, busiestDirectory }: SessionState,
  names: Names,
): SessionLoad | null {
  const { total, recent, recentMs = 0, busiest } = counts?.load ?? {};
  if (total === undefined || recent === undefined) return null;
  const isSilent = silentMs >= SILENT_MS_MIN;
  const rate = (count: number): number | null =>
    isSilent ? null : Math.round((10_000 * count) / Math.max(recentMs, RATE_MS_MIN)) / 10;
  const user = isSilent || busiest === undefined ? null : userReport(busiest, names);
  return {
    ...total,
    operationsPerSecond: rate(recent.operations),
    readBytesPerSecond: rate(recent.readBytes),
    writtenBytesPerSecond: rate(recent.writtenBytes),
    user,
    directory: user && (busiestDirectory ?? null),
  };
}

const userReport = ({ uid, login, percent }: BusiestUser, names: Names): BusiestUserReport => ({
  uid: login === undefined ? uid : null,
  login: login ?? null,
  name: login ?? names.get(uid) ?? null,
  share: percent / 100,
});

function itemReport({ ino, path, lock }: HeldItem): ItemReport {
  const file = { ino, path: path ?? null };
  if (lock === undefined) return { type: 'delegation', ...file };
  const { flock, exclusive, awaited, pid } = lock;
  const { first = 0n, last = LOCK_END_MAX } = rangeOf(lock.range) ?? {};
  const range = { start: Number(first), end: last === LOCK_END_MAX ? null : Number(last) };
  return { type: flock ? 'flock' : 'fcntl', ...file, exclusive, awaited, pid, ...range };
}

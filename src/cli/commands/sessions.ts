import type { ClusterClient } from '../../admin/cluster-client.ts';
import { LOCK_END_MAX, rangeOf } from '../../core/namespace/locks/ranges.ts';
import type { HeldItem, SessionState, Sessions, SessionsRequest } from '../../gen/ringfs/v1/admin.ts';
import { CallDenied, CallUnknown, fetchDump, requestSessions } from '../../io/grpc/admin-client.ts';
import { SessionHoldings } from '../../server/meta/session-holdings.ts';
import { CliError } from '../../text/cli-error.ts';
import { formatBytes, numbered, plainTable, printJson, write } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import { type ClusterFlags, clientOf } from './cluster.ts';
import { timeText } from './files/file-format.ts';

export interface SessionsFlags extends ClusterFlags {
  readonly long?: boolean;
}

const ASK_TIMEOUT_MS = 20_000;
/** A client pings four times a second. */
const SILENT_MS_MIN = 3_000;
/** As all releases name their processes. */
const PROCESS_NAME = /^([^:]*):(\d+):(.*)$/s;

/** Lists the sessions of the cluster, or one with all that it holds. Throws CliError. */
export async function runSessions(id: number | undefined, flags: SessionsFlags): Promise<void> {
  const request = { session: id, withItems: id !== undefined || flags.long === true };
  const found = await askForSessions(clientOf(flags), request, async (leader) => {
    const ofDump = await sessionsOfDump(leader, request);
    warn('the leader is of version 0.1, and tells only of locks and delegations');
    return ofDump;
  });
  if (id !== undefined && found.sessions.length === 0) {
    throw new CliError(`there is no session ${id}`, 'see: ringfs sessions');
  }
  const sessions = found.sessions.map((session) => sessionReport(session, request.withItems));
  if (flags.json === true) printJson({ sessions, incomplete: found.incomplete });
  else await write(`${sessionLines(sessions).join('\n')}\n`);
  if (found.incomplete) warn('there is more than one answer holds; name one session: ringfs sessions ID');
}

/** `ofOldLeader` answers for a leader that lacks the call. Throws CliError. */
export function askForSessions(
  cluster: ClusterClient,
  request: SessionsRequest,
  ofOldLeader: (address: string) => Promise<Sessions>,
): Promise<Sessions> {
  return cluster.ask(async (leader) => {
    try {
      const { result } = await requestSessions(leader, request, ASK_TIMEOUT_MS);
      if (result?.$case === 'refused') throw new CliError(result.value);
      return result?.$case === 'sessions' ? { done: result.value } : { retry: 'the leader has changed' };
    } catch (error) {
      if (!(error instanceof CallUnknown)) throw error;
      return { done: await ofOldLeader(leader) };
    }
  });
}

/** Reads all metadata: a leader of version 0.1 has no other way to show its sessions. */
async function sessionsOfDump(address: string, request: SessionsRequest): Promise<Sessions> {
  const holdings = new SessionHoldings(request);
  try {
    for await (const { body } of fetchDump(address)) {
      if (body?.$case === 'trailer') return holdings.found;
      if (body?.$case !== 'rows') continue;
      for (const [at, key] of body.value.keys.entries()) holdings.add(key, body.value.values[at]!);
    }
  } catch (error) {
    if (!(error instanceof CallDenied)) throw error;
    throw new CliError(
      'servers of version 0.1 show their sessions only to administrators',
      'upgrade them, or name the key of the cluster: --key FILE',
    );
  }
  throw new Error('the metadata ended early');
}

interface ItemReport {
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
  readonly items?: readonly ItemReport[];
}

export function sessionReport(session: SessionState, withItems: boolean): SessionReport {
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
    ...(withItems && { items: session.items.map(itemReport) }),
  };
}

function itemReport({ ino, path, lock }: HeldItem): ItemReport {
  const file = { ino, path: path ?? null };
  if (lock === undefined) return { type: 'delegation', ...file };
  const { flock, exclusive, awaited, pid } = lock;
  const { first = 0n, last = LOCK_END_MAX } = rangeOf(lock.range) ?? {};
  const range = { start: Number(first), end: last === LOCK_END_MAX ? null : Number(last) };
  return { type: flock ? 'flock' : 'fcntl', ...file, exclusive, awaited, pid, ...range };
}

export function sessionLines(sessions: readonly SessionReport[]): readonly string[] {
  const table = plainTable(
    ['session', 'machine', 'pid', 'what', 'key', 'version', 'since', 'holds'],
    sessions.map((each) => [
      each.id,
      each.machine ?? '?',
      each.pid ?? '?',
      each.mountPoint ?? each.kind,
      each.key ?? '-',
      each.version ?? '?',
      timeText(new Date(each.since)).slice(0, -3),
      holdings(each),
    ]),
  );
  const items = sessions.flatMap(({ id, items = [] }) => items.map((item) => [id, ...itemCells(item)]));
  const silent = sessions
    .filter(({ silentMs }) => (silentMs ?? 0) >= SILENT_MS_MIN)
    .map(({ id, silentMs }) => `session ${id} has been silent for ${Math.floor((silentMs ?? 0) / 1000)} s`);
  const restarted = sessions.flatMap(({ id, restarts }) =>
    restarts ? [`session ${id} has had ${numbered(restarts, 'restart')} of its worker`] : [],
  );
  return [
    ...(sessions.length === 0 ? [] : table),
    ...(items.length === 0 ? [] : ['', ...plainTable(['session', 'has', 'pid', 'bytes', 'of'], items), '']),
    ...restarted,
    ...silent,
    numbered(sessions.length, 'session'),
  ].map((line) => line.trimEnd());
}

function holdings({ openFiles, unsentBytes, locks, awaitedLocks, delegations }: SessionReport): string {
  const counts: readonly [number | null, string][] = [
    [openFiles, 'open file'],
    [locks, 'lock'],
    [awaitedLocks, 'awaited lock'],
    [delegations, 'delegation'],
  ];
  const parts = counts.flatMap(([count, what]) => (count ? [numbered(count, what)] : []));
  return [...parts, ...(unsentBytes ? [`${formatBytes(unsentBytes)} unsent`] : [])].join(', ') || '-';
}

function itemCells({
  type,
  ino,
  path,
  exclusive,
  awaited,
  pid,
  start,
  end,
}: ItemReport): (string | number)[] {
  const file = path ?? `inode ${ino}`;
  if (type === 'delegation') return [type, '-', '-', file];
  const what = `${awaited === true ? 'a wait for ' : ''}${exclusive === true ? 'write' : 'read'} lock (${type})`;
  return [what, pid || '-', start === 0 && end === null ? 'all' : `${start}-${end ?? 'end'}`, file];
}

import type { RequestCount } from '../../gen/ringfs/v1/admin.ts';
import type { ClusterReport, ServerReport } from './cluster-report.ts';

export interface Sample {
  readonly report: ClusterReport;
  /** Monotonic time of the report. */
  readonly atMs: number;
}

/** The groups of requests that people see. */
const OPERATIONS = {
  commits: ({ role, kind }) => role === 'meta' && kind === 'commit',
  reads: ({ role, kind }) => role === 'meta' && kind !== 'commit',
  gets: ({ role, kind }) => role === 'block' && kind === 'get',
  puts: ({ role, kind }) => role === 'block' && kind === 'put',
} as const satisfies Record<string, (request: RequestCount) => boolean>;

export type Operation = keyof typeof OPERATIONS;
/** Undefined without a role for the operation, or if the rate cannot be told. */
export type Load = Readonly<Record<Operation, Rate | undefined>>;

const NAMES = Object.keys(OPERATIONS) as readonly Operation[];

/** Load of each server of `now` since `before`, by its name. */
export function loadBetween(before: Sample | undefined, now: Sample): ReadonlyMap<string, Load> {
  const old = new Map(before?.report.servers.map((server) => [server.id, server]));
  const seconds = before === undefined ? 0 : (now.atMs - before.atMs) / 1000;
  const loadOf = (server: ServerReport): Load => {
    const rateOf = (name: Operation): [Operation, Rate | undefined] => {
      const hasRole = (name === 'commits' || name === 'reads' ? server.raft : server.ring) !== null;
      return [name, hasRole ? rateBetween(old.get(server.id), server, seconds, OPERATIONS[name]) : undefined];
    };
    return Object.fromEntries(NAMES.map(rateOf)) as Load;
  };
  return new Map(now.report.servers.map((server) => [server.id, loadOf(server)]));
}

/**
 * Log entries of the leader that are not on the server's disk yet. A new leader knows nothing of a
 * server that has been silent since the election. Then `lastIndexSeen` counts, which that server
 * has reported earlier. Undefined without it.
 */
export function entriesBehind(
  { servers, leader }: ClusterReport,
  id: string,
  lastIndexSeen?: number,
): number | undefined {
  if (id === leader) return 0;
  const progress = servers.find((server) => server.id === leader)?.raft;
  const peer = progress?.peers.find((each) => each.id === id);
  if (progress == null || peer === undefined) return undefined;
  const stored = peer.recentlyActive || peer.matchIndex > 0 ? peer.matchIndex : lastIndexSeen;
  return stored === undefined ? undefined : Math.max(0, progress.lastIndex - stored);
}

/** Requests of one interval. */
export interface Rate {
  readonly perSecond: number;
  /** Mean duration; undefined without requests. */
  readonly meanMs: number | undefined;
}

/**
 * Rate of the requests that `select` picks, between two reports of one server. Undefined if it
 * cannot be told: the server did not answer, or its process is another one.
 */
function rateBetween(
  before: ServerReport | undefined,
  now: ServerReport,
  seconds: number,
  select: (request: RequestCount) => boolean,
): Rate | undefined {
  if (before?.uptimeMs === undefined || now.uptimeMs === undefined) return undefined;
  if (now.uptimeMs < before.uptimeMs || seconds <= 0) return undefined;
  const sum = ({ requests = [] }: ServerReport, field: 'count' | 'totalMs'): number =>
    requests.filter(select).reduce((all, request) => all + request[field], 0);
  const count = sum(now, 'count') - sum(before, 'count');
  const ms = sum(now, 'totalMs') - sum(before, 'totalMs');
  return { perSecond: count / seconds, meanMs: count === 0 ? undefined : ms / count };
}

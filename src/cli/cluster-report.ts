import { hostname } from 'node:os';
import { toHex } from '../base/bytes.ts';
import type {
  ContentTotals,
  KeyStatus,
  RaftStatus,
  RequestCount,
  ServerStatus,
} from '../gen/ringfs/v1/admin.ts';
import type { NodeInfo, ScrubStatus } from '../gen/ringfs/v1/block.ts';
import type { ClientCounts } from '../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../gen/ringfs/v1/namespace.ts';
import { fetchServerStatus, requestBlockNodes } from '../io/grpc/admin-client.ts';
import { modeName } from './node-mode.ts';

/** The report of a cluster for `ringfs status` and the gateway. */

const STATUS_TIMEOUT_MS = 3_000;
/** A limit, because servers name further servers, and a wrong answer could name ever more. */
const SERVERS_MAX = 1_000;

export interface Target {
  readonly id: string;
  readonly address: string;
}

export interface ServerReport {
  readonly id: string;
  readonly pid: number | null;
  readonly address: string;
  readonly roles: readonly string[];
  readonly health: string;
  readonly detail: string;
  readonly version?: string;
  readonly uptimeMs?: number;
  readonly rssBytes?: number;
  readonly eventLoopP99Ms?: number;
  /** Since the start of the process. */
  readonly requests?: readonly RequestCount[];
  readonly raft: RaftStatus | null;
  readonly ring: RingReport | null;
  /** Totals of the tree, as this server has applied it. Absent without metadata. */
  readonly content?: ContentTotals | undefined;
  /** Only of the leader. */
  readonly clients?: ClientCounts | undefined;
  /** null: everybody who reaches the port may do everything. Absent if the server is down. */
  readonly keys?: KeyReport | null;
}

type KeyReport = Pick<KeyStatus, 'fingerprint' | 'acceptsPlain' | 'plainConnections'> & {
  readonly certificateExpiresUnixSec: number;
};

/** The role block of a server. */
export type RingReport = ReturnType<typeof ringReport>;

export interface ClusterReport {
  readonly health: 'ok' | 'degraded' | 'down';
  readonly leader: string | null;
  readonly servers: readonly ServerReport[];
}

/** Report of `targets` and all servers that they name, sorted by name. */
export async function clusterReport(targets: readonly Target[]): Promise<ClusterReport> {
  const reports = await collect(targets);
  const servers = [...reports.values()].sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }));
  const leader = servers.find((server) => server.raft?.role === 'leader')?.id ?? null;
  const healthy = servers.filter((server) => server.health === 'ok').length;
  const health = healthy === servers.length ? 'ok' : leader === null ? 'down' : 'degraded';
  return { health, leader, servers };
}

/** Asks `targets` and all servers that they name, each once. The key is the address. */
export async function collect(targets: readonly Target[]): Promise<Map<string, ServerReport>> {
  const reports = new Map<string, ServerReport>();
  const asked = new Set<string>();
  const names = new Map<string, string>();
  let wave = targets;
  while (wave.length > 0 && asked.size < SERVERS_MAX) {
    for (const { address } of wave) asked.add(address);
    const answers = await Promise.all(wave.map(ask));
    for (const answer of answers) reports.set(answer.report.address, answer.report);
    const named = answers.flatMap((answer) => answer.others);
    for (const { id, address } of named) names.set(address, id);
    wave = [...new Map(named.map((target) => [target.address, target])).values()].filter(
      ({ address }) => !asked.has(address),
    );
  }
  // A target can be known by its address only. If it is down, the others tell its name.
  for (const [address, report] of reports) {
    if (report.id === address) reports.set(address, { ...report, id: names.get(address) ?? address });
  }
  return reports;
}

async function ask(target: Target): Promise<{ report: ServerReport; others: readonly Target[] }> {
  try {
    const status = await fetchServerStatus(target.address, STATUS_TIMEOUT_MS);
    const others = [...othersOf(status), ...(await registered(target.address, status))];
    return { report: reportOf(status), others };
  } catch (error) {
    const detail = (error as Error).message;
    return {
      report: { ...target, pid: null, roles: [], health: 'down', detail, raft: null, ring: null },
      others: [],
    };
  }
}

function othersOf(status: ServerStatus): readonly Target[] {
  const members = status.metaMembers.map(({ id, address }) => ({ id, address }));
  const ring = (status.block?.ring ?? []).map((member) => ({ id: member.nodeId, address: member.address }));
  return [...members, ...ring].filter(({ address }) => address !== '' && address !== status.address);
}

/**
 * Block nodes in the leader's registry. Only the registry names a node that has no metadata and is
 * down.
 */
async function registered(asked: string, { address, raft }: ServerStatus): Promise<readonly Target[]> {
  if (raft?.role !== 'leader') return [];
  try {
    const { result } = await requestBlockNodes(asked, undefined, STATUS_TIMEOUT_MS);
    if (result?.$case !== 'nodes') return [];
    return result.value.nodes.flatMap(({ info, mode }) =>
      info === undefined || mode === BlockNodeMode.REMOVED || info.address === address
        ? []
        : [{ id: info.id, address: info.address }],
    );
  } catch {
    return []; // the report of the leader itself is still shown
  }
}

function reportOf(status: ServerStatus): ServerReport {
  const { raft, block } = status;
  return {
    id: status.id,
    pid: status.host === hostname() ? status.pid : null,
    address: status.address,
    roles: status.roles,
    health: status.health,
    detail: status.healthDetail,
    version: status.version,
    uptimeMs: status.uptimeMs,
    rssBytes: status.rssBytes,
    eventLoopP99Ms: status.eventLoopP99Ms,
    requests: status.requests,
    raft: raft ?? null,
    keys: status.keys === undefined ? null : keysOf(status.keys),
    ring: block === undefined ? null : ringReport(block),
    content: status.content,
    clients: status.clients,
  };
}

function ringReport(block: NodeInfo) {
  return {
    joined: block.joined,
    share: block.ringShare,
    positions: block.positions.map((member) => toHex(member.position)),
    members: new Set(block.ring.map((member) => member.nodeId)).size,
    blocks: block.blocks,
    storedBytes: block.liveBytes ?? block.storedBytes,
    capacityBytes: block.capacityBytes,
    availableBytes: block.availableBytes,
    fileBytes: block.fileBytes ?? 0,
    reclaimableBytes: block.deadBytes ?? 0,
    corruptFound: block.corruptFound,
    repaired: block.repaired,
    underReplicated: block.underReplicated,
    badCopies: block.badCopies ?? 0,
    quarantinedSegments: block.quarantinedSegments ?? 0,
    quarantinedBytes: block.quarantinedBytes ?? 0,
    scrub: block.scrub === undefined ? null : scrubOf(block.scrub),
    readOnly: block.readOnly,
    ...placementReport(block),
  };
}

const keysOf = ({ certificateExpiresSec, ...rest }: KeyStatus): KeyReport => ({
  ...rest,
  certificateExpiresUnixSec: certificateExpiresSec,
});

function scrubOf(scrub: ScrubStatus): object {
  const { passBlocks, passBytes, lastPassBlocks, lastPassBad, lastPassTookMs, lastPassEndedSec, ...rest } =
    scrub;
  const last = {
    blocks: lastPassBlocks,
    bad: lastPassBad,
    tookMs: lastPassTookMs,
    endedUnixSec: lastPassEndedSec,
  };
  return {
    ...rest,
    pass: { blocks: passBlocks, bytes: passBytes },
    lastPass: lastPassEndedSec === 0 ? null : last,
  };
}

function placementReport(block: NodeInfo) {
  const { drain, repair } = block;
  return {
    mode: modeName(block.mode, drain?.done === true),
    drain: drain ?? null,
    domain: block.domain ?? null,
    domains: block.domains ?? null,
    replicas: block.replicas ?? 0,
    // `surplusBlocks` is the earlier name of the field. Scripts still use it.
    repair: repair === undefined ? null : { ...repair, surplusBlocks: repair.excessReplicas },
  };
}

import { hostname } from 'node:os';
import { toHex } from '../../base/bytes.ts';
import { virtualPositions } from '../../content/ring/virtual-positions.ts';
import { doubtsItself, spoilsLead } from '../../core/health/lead.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type {
  BlockNodes,
  KeyStatus,
  RaftStatus,
  RequestCount,
  ServerStatus,
  SilentClient,
} from '../../gen/ringfs/v1/admin.ts';
import type { BackupsShown } from '../../gen/ringfs/v1/backup_schedules.ts';
import type { JobStatus, NodeInfo, ScrubStatus } from '../../gen/ringfs/v1/block.ts';
import type { LastBackup } from '../../gen/ringfs/v1/last_backups.ts';
import { BlockNodeMode, type ClusterStamp } from '../../gen/ringfs/v1/namespace.ts';
import type { TierWork } from '../../gen/ringfs/v1/tiers.ts';
import { type MirrorReport, mirrorReport } from './mirror-report.ts';
import { type TierReport, tierReports } from './tier-report.ts';

/** What a report of the cluster says of one server, and of the leader's registry of block nodes. */

/** Fields that a report takes from the status as they are. Absent if the server is down. */
type OfProcess = 'version' | 'uptimeMs' | 'rssBytes' | 'memory' | 'eventLoopP99Ms' | 'choices' | 'ownHealth';
/** Absent without metadata. */
type OfReplica = 'content' | 'votersGoal' | 'metadataRepair' | 'restore';

/** Only of the leader, and `history` not for the key of a client. */
type OfLeader = 'clients' | 'history' | 'grace' | 'suspendedClients' | 'findings' | 'alerts' | 'nowMs';

export interface ServerReport extends Partial<Pick<ServerStatus, OfProcess | OfReplica | OfLeader>> {
  readonly id: string;
  readonly pid: number | null;
  readonly address: string;
  readonly roles: readonly string[];
  readonly health: string;
  readonly detail: string;
  /** Only for the block node of a disk: the server that runs it. */
  readonly diskOf?: string;
  /** The highest cluster level that the server knows. Absent if it is down. */
  readonly levelMax?: number;
  /** As this server has applied it. Absent without metadata. */
  readonly cluster?: Omit<ClusterStamp, 'index'> | undefined;
  /** Since the start of the process. */
  readonly requests?: readonly RequestCount[];
  /** The gateway of the cluster on this server. Absent if the server never runs one. */
  readonly gateway?: ServerStatus['gateway'];
  readonly raft: RaftStatus | null;
  readonly ring: RingReport | null;
  /** Only of the leader, and absent if none is under way. `ring` has those of a block node. */
  readonly jobs?: readonly JobStatus[];
  /** Only of the leader, and not for the key of a client. */
  readonly silentClients?: readonly SilentClient[] | undefined;
  /** The same. Absent without tiers. */
  readonly tiers?: readonly TierReport[] | undefined;
  /** The same. Absent if the cluster has no part in a mirror. */
  readonly mirror?: MirrorReport | undefined;
  /** The same. The scheduled backups. */
  readonly backups?: BackupsShown | undefined;
  /** Only of the leader, and absent while all directories answer. */
  readonly loginOutages?: ServerStatus['loginOutages'];
  /** Only of the leader. The newest complete backup of each directory. Absent below level 6. */
  readonly lastBackups?: readonly LastBackup[] | undefined;
  /** null: everybody who reaches the port may do everything. Absent if the server is down. */
  readonly keys?: KeyReport | null;
}

type KeyReport = Pick<KeyStatus, 'fingerprint' | 'oldFingerprint' | 'acceptsPlain' | 'plainConnections'> & {
  readonly certificateExpiresUnixSec: number;
};

/** The role block of a server. */
export type RingReport = ReturnType<typeof ringReport>;

export interface RegisteredNode {
  readonly id: string;
  readonly address: string;
  readonly domain: string | null;
  readonly mode: NodeMode;
  /** False once the leader has not heard from it for some seconds. */
  readonly alive: boolean;
  /** Its places on the ring. Empty in a report if the node answers, since it then has its own. */
  readonly absentPositions: readonly string[];
}

export interface Registry {
  readonly replicas: number;
  /** Removed ones included. */
  readonly nodes: readonly RegisteredNode[];
}

export function registryOf({ replicas, nodes }: BlockNodes): Registry {
  return {
    replicas,
    nodes: nodes.flatMap(({ info, alive, mode, drain }) => {
      if (info === undefined) return [];
      const { id, address, domain, virtualNodes } = info;
      const name = modeName(mode, drain?.done === true);
      const absentPositions = name === 'removed' ? [] : virtualPositions(id, virtualNodes);
      return [{ id, address, domain: domain || null, mode: name, alive, absentPositions }];
    }),
  };
}

/** A leader with such a fault does not hear its followers and clients, and must not blame them. */
export function hasOwnFault({
  id,
  ownHealth,
  findings,
}: Pick<ServerReport, 'id' | 'ownHealth' | 'findings'>): boolean {
  if (findings === undefined) return false;
  const isFound = findings.findings.some((finding) => finding.server === id && spoilsLead(finding));
  return isFound || (ownHealth !== undefined && doubtsItself(ownHealth));
}

export function reportOf(status: ServerStatus): ServerReport {
  const { raft, block } = status;
  return {
    id: status.id,
    pid: status.host === hostname() ? status.pid : null,
    address: status.address,
    roles: status.roles,
    health: status.health,
    detail: status.healthDetail,
    version: status.version,
    levelMax: status.levelMax ?? LEVEL.base,
    cluster: status.cluster && {
      identity: status.cluster.identity,
      epoch: status.cluster.epoch,
      level: status.cluster.level,
    },
    uptimeMs: status.uptimeMs,
    rssBytes: status.rssBytes,
    memory: status.memory,
    eventLoopP99Ms: status.eventLoopP99Ms,
    requests: status.requests,
    raft: raft ?? null,
    keys: status.keys === undefined ? null : keysOf(status.keys),
    ring: block === undefined ? null : ringReport(block),
    content: status.content,
    clients: status.clients,
    silentClients: hasOwnFault(status) ? [] : status.silentClients?.clients,
    history: status.history,
    ...(status.tiers.length > 0 && { tiers: tierReports(status.tiers) }),
    ...(status.mirror && { mirror: mirrorReport(status.mirror) }),
    ...(status.lastBackups && { lastBackups: status.lastBackups.backups }),
    ...(status.jobs.length > 0 && { jobs: status.jobs }),
    ...(status.loginOutages && { loginOutages: status.loginOutages }),
    ...(status.backups && { backups: status.backups }),
    alerts: status.alerts,
    nowMs: status.nowMs,
    grace: status.grace,
    suspendedClients: status.suspendedClients,
    choices: status.choices,
    votersGoal: status.votersGoal,
    ...(status.restore && { restore: status.restore }),
    metadataRepair: status.metadataRepair,
    ownHealth: status.ownHealth,
    gateway: status.gateway,
    findings: status.findings,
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
    usedBytes: block.usedBytes ?? block.fileBytes ?? 0,
    reclaimableBytes: block.deadBytes ?? 0,
    corruptFound: block.corruptFound,
    repaired: block.repaired,
    underReplicated: block.underReplicated,
    badCopies: block.badCopies ?? 0,
    quarantinedSegments: block.quarantinedSegments ?? 0,
    quarantinedBytes: block.quarantinedBytes ?? 0,
    scrub: block.scrub === undefined ? null : scrubOf(block.scrub),
    jobs: block.jobs,
    readOnly: block.readOnly,
    ...(block.tiers && { tierWork: block.tiers }),
    mode: modeName(block.mode, block.drain?.done === true),
    drain: block.drain ?? null,
    domain: block.domain ?? null,
    domains: block.domains ?? null,
    replicas: block.replicas ?? 0,
    repair: block.repair ?? null,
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

/** What the block nodes do for tiers. */
export const tierWorkOf = (servers: readonly ServerReport[]): TierWork[] =>
  servers.flatMap(({ ring }) => ring?.tierWork ?? []);

export type NodeMode = 'active' | 'draining' | 'drained' | 'removed';

/** For operators. `drained`: the node has reported that all its blocks are handed over. */
export function modeName(mode: BlockNodeMode | undefined, drained: boolean): NodeMode {
  if (mode === BlockNodeMode.REMOVED) return 'removed';
  if (mode !== BlockNodeMode.DRAINING) return 'active';
  return drained ? 'drained' : 'draining';
}

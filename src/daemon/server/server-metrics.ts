import { LatencyHistogram, type LatencySnapshot, type RequestSnapshot } from '../../base/request-stats.ts';
import type { KeyStatus, RaftStatus, ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import type { NodeInfo } from '../../gen/ringfs/v1/block.ts';
import type { LastBackups } from '../../gen/ringfs/v1/last_backups.ts';
import type { HistoryStatus } from '../../gen/ringfs/v1/meta.ts';
import { counter, flag, gauge, type MetricFamily, requestFamilies } from '../../ports/metrics.ts';
import type { MetaServerStats } from '../../server/meta/meta-server.ts';
import type { RaftCountersSnapshot } from '../../server/meta/raft/raft-counters.ts';
import { coherenceMetrics } from './coherence-metrics.ts';
import { healthMetrics } from './health-metrics.ts';
import { mirrorMetrics } from './mirror-metrics.ts';
import { tierMetrics, tierWorkMetrics } from './tier-metrics.ts';

export interface ServerMetricsInput {
  /** The status that `ringfs status` shows. */
  readonly status: ServerStatus;
  /** Present with the role meta. */
  readonly meta?: {
    readonly server: MetaServerStats;
    readonly requests: readonly RequestSnapshot[];
    readonly raft: RaftCountersSnapshot;
  };
  /** Present with the role block. */
  readonly blockRequests?: readonly RequestSnapshot[];
  /** The same. See `Replication.skippedCopies`. */
  readonly skippedCopies?: number;
}

/** All metrics of a server. docs/reference/metrics.md explains each name. */
export function serverMetrics({
  status,
  meta,
  blockRequests,
  skippedCopies,
}: ServerMetricsInput): MetricFamily[] {
  const { id, version, clusterId, roles, raft, block, keys, metadataRoomBytes, history } = status;
  const labels = { id, version, cluster_id: clusterId, roles: roles.join(',') };
  return [
    gauge('ringfs_server_info', 'Identity of this server; always 1', [{ labels, value: 1 }]),
    gauge('ringfs_healthy', '1 if ringfs status shows the health ok', flag(status.health === 'ok')),
    ...healthMetrics(status),
    ...(keys === undefined ? [] : keyMetrics(keys)),
    ...(raft === undefined ? [] : raftMetrics(raft)),
    ...(history === undefined ? [] : historyMetrics(history)),
    ...(status.lastBackups === undefined ? [] : [backupMetric(status.lastBackups)]),
    ...tierMetrics(status.tiers),
    ...(status.mirror === undefined ? [] : mirrorMetrics(status.mirror)),
    ...(block?.tiers === undefined ? [] : tierWorkMetrics(block.tiers)),
    ...(metadataRoomBytes === undefined
      ? []
      : [gauge('ringfs_meta_room_bytes', 'Room for more metadata on this disk', metadataRoomBytes)]),
    ...(meta === undefined
      ? []
      : [...raftCounters(meta.raft), ...sessionMetrics(meta.server), ...metaRequests(meta.requests)]),
    ...(block === undefined ? [] : [...spaceMetrics(block), ...copyMetrics(block), ...scrubMetrics(block)]),
    ...(skippedCopies === undefined
      ? []
      : [
          counter(
            'ringfs_blocks_skipped_copies_total',
            'Copies left to repair because their owner was slow',
            skippedCopies,
          ),
        ]),
    ...(blockRequests === undefined
      ? []
      : requestFamilies(
          'ringfs_block_request',
          'Requests of clients and of other nodes to this block node',
          { kind: 'kind', outcome: 'outcome' },
          blockRequests,
        )),
  ];
}

const keyMetrics = ({ certificateExpiresSec, plainConnections }: KeyStatus): MetricFamily[] => [
  gauge(
    'ringfs_certificate_expiry_timestamp_seconds',
    'End of the certificate of this server, as Unix time',
    certificateExpiresSec,
  ),
  gauge('ringfs_plain_connections', 'Open connections without keys', plainConnections),
];

const historyMetrics = ({ oldest, heldBytes, rowBytes, hasGivenWay }: HistoryStatus): MetricFamily[] => [
  gauge(
    'ringfs_history_oldest_timestamp_seconds',
    'On the leader: the oldest moment; 0 if none',
    oldest?.sec ?? 0,
  ),
  gauge('ringfs_history_held_bytes', 'On the leader: blocks that only history and snapshots have', heldBytes),
  gauge('ringfs_history_row_bytes', 'On the leader: estimate of the metadata of history', rowBytes),
  gauge(
    'ringfs_history_given_way',
    'On the leader: 1 if lack of space has shortened history',
    flag(hasGivenWay),
  ),
];

/** Without a backup, the whole tree has the time 0. So an alert on the age also fires then. */
const backupMetric = ({ backups }: LastBackups): MetricFamily =>
  gauge(
    'ringfs_backup_timestamp_seconds',
    'On the leader: the moment of the last complete backup of a directory; 0 if there is none',
    (backups[0]?.path === '/' ? backups : [{ path: '/', timeMs: 0 }, ...backups]).map(({ path, timeMs }) => ({
      labels: { path },
      value: Math.floor(timeMs / 1000),
    })),
  );

function raftMetrics(raft: RaftStatus): MetricFamily[] {
  const { peers, stateCheck } = raft;
  const diverged = (stateCheck?.diverged ?? []).length;
  return [
    gauge('ringfs_raft_term', 'Term of the metadata cluster as this server knows it', raft.term),
    gauge('ringfs_raft_is_leader', '1 if this server is the leader', flag(raft.role === 'leader')),
    gauge('ringfs_raft_has_leader', '1 if this server knows the leader', flag(raft.leaderId !== '')),
    gauge('ringfs_raft_commit_index', 'Log entries known to be committed', raft.commitIndex),
    gauge('ringfs_raft_applied_index', 'Log entries applied to the state', raft.appliedIndex),
    gauge('ringfs_raft_last_index', 'Log entries on this disk', raft.lastIndex),
    gauge('ringfs_raft_first_index', 'Oldest entry that is still in the log', raft.firstIndex),
    gauge('ringfs_raft_voters', 'Voting servers', raft.voters.length),
    gauge('ringfs_raft_learners', 'Servers that do not vote', raft.learners.length),
    gauge(
      'ringfs_raft_peer_match_index',
      'On the leader: last log entry known to be on the disk of the peer',
      peers.map(({ id, matchIndex }) => ({ labels: { peer: id }, value: matchIndex })),
    ),
    gauge(
      'ringfs_raft_peer_active',
      'On the leader: 1 if the peer has answered within an election timeout',
      peers.map(({ id, recentlyActive }) => ({ labels: { peer: id }, value: flag(recentlyActive) })),
    ),
    gauge(
      'ringfs_raft_state_diverged',
      'On the leader: replicas whose rows differ from the others',
      diverged,
    ),
  ];
}

function raftCounters(raft: RaftCountersSnapshot): MetricFamily[] {
  return [
    counter('ringfs_raft_campaigns_total', 'Elections in which this server was a candidate', raft.campaigns),
    counter('ringfs_raft_elections_won_total', 'Elections that this server has won', raft.electionsWon),
    counter(
      'ringfs_raft_leader_changes_total',
      'Changes of the leader seen by this server',
      raft.leaderChanges,
    ),
    latency(
      'ringfs_raft_log_write_duration_seconds',
      'Synced writes of the log; commits wait for them',
      raft.logWrites,
    ),
  ];
}

const latency = (name: string, help: string, snapshot: LatencySnapshot): MetricFamily => ({
  type: 'histogram',
  name,
  help,
  samples: [{ latency: snapshot }],
});

function sessionMetrics(stats: MetaServerStats): MetricFamily[] {
  return [
    gauge('ringfs_meta_streams', 'Connections of clients', stats.streams),
    gauge(
      'ringfs_meta_streams_relayed',
      'Connections of clients relayed to the leader',
      stats.streamsRelayed,
    ),
    gauge('ringfs_meta_sessions', 'On the leader: sessions of mounts and other clients', stats.sessions),
    counter(
      'ringfs_meta_sessions_expired_total',
      'Sessions that expired during this leadership',
      stats.sessionsExpired,
    ),
    gauge('ringfs_meta_leases', 'On the leader: inodes that clients may have cached', stats.leases),
    counter('ringfs_meta_recalls_total', 'Leases recalled during this leadership', stats.recallsSent),
    gauge(
      'ringfs_meta_recalls_pending',
      'Recalls without an answer; commits wait for them',
      stats.recallsPending,
    ),
    counter(
      'ringfs_meta_recalls_expired_total',
      'Recalls not confirmed in time during this leadership',
      stats.recallsExpired,
    ),
    ...coherenceMetrics(stats.coherence),
    gauge('ringfs_meta_orphans', 'Unlinked inodes to be deleted', stats.orphansQueued),
    counter('ringfs_meta_overloaded_total', 'Requests refused because of overload', stats.overloaded),
  ];
}

/**
 * Commits have their own metrics, since they measure the speed of a cluster. The counter exists
 * from the start, so that Prometheus sees the first commit as a change.
 */
function metaRequests(requests: readonly RequestSnapshot[]): MetricFamily[] {
  const commits = requests.find(({ kind }) => kind === 'commit');
  const outcomes = Object.entries({ ok: 0, ...commits?.outcomes });
  return [
    counter(
      'ringfs_commits_total',
      'Commits requested from this server, by outcome',
      outcomes.map(([outcome, value]) => ({ labels: { outcome }, value })),
    ),
    latency(
      'ringfs_commit_duration_seconds',
      'Time from the request of a commit to its acknowledgement',
      commits?.latency ?? new LatencyHistogram().snapshot(),
    ),
    ...requestFamilies(
      'ringfs_meta_request',
      'Requests of clients to this meta server, commits excepted',
      { kind: 'kind', outcome: 'outcome' },
      requests.filter(({ kind }) => kind !== 'commit'),
    ),
  ];
}

function spaceMetrics(block: NodeInfo): MetricFamily[] {
  const members = new Set(block.ring.map(({ nodeId }) => nodeId)).size;
  return [
    gauge('ringfs_ring_joined', '1 if this block node is in the ring', flag(block.joined)),
    gauge('ringfs_ring_members', 'Block nodes in the ring as this one knows it', members),
    gauge(
      'ringfs_ring_share_ratio',
      'Share of all blocks of which this node is the first owner',
      block.ringShare,
    ),
    gauge('ringfs_blocks', 'Blocks on this node', block.blocks),
    gauge('ringfs_blocks_stored_bytes', 'Content of the blocks on this node', block.storedBytes),
    gauge('ringfs_blocks_file_bytes', 'Disk space used by the store', block.fileBytes ?? 0),
    gauge(
      'ringfs_blocks_dead_bytes',
      'Disk space of deleted blocks that is not free yet',
      block.deadBytes ?? 0,
    ),
    gauge('ringfs_blocks_capacity_bytes', 'Bytes that this node may store', block.capacityBytes),
    gauge('ringfs_blocks_available_bytes', 'Bytes that this node may still store', block.availableBytes),
    gauge('ringfs_blocks_read_only', '1 if this node is full and accepts no blocks', flag(block.readOnly)),
    counter('ringfs_blocks_deleted_total', 'Blocks deleted by garbage collection', block.deletedBlocks ?? 0),
    counter(
      'ringfs_blocks_deleted_bytes_total',
      'Content of blocks deleted by garbage collection',
      block.deletedBytes ?? 0,
    ),
  ];
}

function copyMetrics(block: NodeInfo): MetricFamily[] {
  const { repair, drain } = block;
  return [
    gauge(
      'ringfs_blocks_under_replicated',
      'Blocks of this node known to lack a copy elsewhere',
      block.underReplicated,
    ),
    gauge('ringfs_blocks_bad', 'Bad copies that are not replaced yet', block.badCopies ?? 0),
    gauge(
      'ringfs_blocks_quarantined_segments',
      'Damaged segments in quarantine',
      block.quarantinedSegments ?? 0,
    ),
    gauge(
      'ringfs_blocks_quarantined_bytes',
      'Size of the damaged segments in quarantine',
      block.quarantinedBytes ?? 0,
    ),
    counter('ringfs_blocks_corrupted_total', 'Damaged copies found on this node', block.corruptFound),
    counter(
      'ringfs_blocks_repaired_total',
      'Copies replaced here or sent to nodes that lacked one',
      block.repaired,
    ),
    counter(
      'ringfs_repair_copied_bytes_total',
      'Bytes sent to other nodes by repair and draining',
      repair?.copiedBytes ?? 0,
    ),
    counter(
      'ringfs_excess_dropped_total',
      'Excess copies dropped: other nodes own these blocks',
      repair?.droppedBlocks ?? 0,
    ),
    counter(
      'ringfs_excess_dropped_bytes_total',
      'Content of the dropped excess copies',
      repair?.droppedBytes ?? 0,
    ),
    gauge(
      'ringfs_excess_replicas',
      'Excess copies that the last walk over all blocks kept',
      repair?.excessReplicas ?? 0,
    ),
    gauge(
      'ringfs_repair_walking',
      '1 during a walk that compares all blocks with other nodes',
      flag(repair?.walking === true),
    ),
    gauge(
      'ringfs_drain_blocks_left',
      'Blocks that this node still has to hand over while it drains',
      drain?.blocksLeft ?? 0,
    ),
  ];
}

function scrubMetrics({ scrub }: NodeInfo): MetricFamily[] {
  if (scrub === undefined) return [];
  return [
    counter('ringfs_scrub_passes_total', 'Passes of the scrubber over all blocks', scrub.passes),
    gauge('ringfs_scrub_position_ratio', 'Progress of the current pass', scrub.position),
    counter('ringfs_scrub_found_total', 'Bad or missing copies found by the scrubber', scrub.found),
    counter(
      'ringfs_scrub_healed_total',
      'Bad or missing copies found by the scrubber and replaced',
      scrub.healed,
    ),
    gauge(
      'ringfs_scrub_last_pass_timestamp_seconds',
      'End of the last pass; 0 before the first',
      scrub.lastPassEndedSec,
    ),
  ];
}

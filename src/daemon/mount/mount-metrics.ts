import { VERSION } from '../../base/version.ts';
import type { BlockClientStats, MetaClientStats } from '../../client/client-stats.ts';
import type { VfsStats } from '../../client/vfs/vfs.ts';
import { counter, flag, gauge, type MetricFamily, requestFamilies } from '../../ports/metrics.ts';

export interface MountMetricsInput {
  readonly mountPoint: string;
  readonly driver: string;
  readonly restarts: number;
  readonly upgrades: number;
  readonly survives: boolean;
  readonly bindMounts: number;
  readonly vfs: VfsStats;
  readonly meta: MetaClientStats;
  readonly blocks: BlockClientStats;
}

/** All metrics of a mount. docs/reference/metrics.md explains each name. */
export function mountMetrics({
  mountPoint,
  driver,
  vfs,
  meta,
  blocks,
  ...worker
}: MountMetricsInput): MetricFamily[] {
  return [
    gauge('ringfs_mount_info', 'Identity of this mount; always 1', [
      { labels: { mount_point: mountPoint, driver }, value: 1 },
    ]),
    gauge('ringfs_mount_version_info', 'Release that serves this mount; always 1', [
      { labels: { version: VERSION }, value: 1 },
    ]),
    counter('ringfs_mount_restarts_total', 'Workers that were started because one had died', worker.restarts),
    counter('ringfs_mount_upgrades_total', 'Replacements of the program in place', worker.upgrades),
    gauge(
      'ringfs_mount_has_keeper',
      '1 if the mount would survive the death of its worker',
      flag(worker.survives),
    ),
    gauge('ringfs_mount_bind_mounts', 'Further mount points of this file system', worker.bindMounts),
    ...requestFamilies(
      'ringfs_fuse_request',
      'Requests of the kernel to this mount',
      { kind: 'operation', outcome: 'errno' },
      vfs.operations,
    ),
    ...fileMetrics(vfs),
    ...metaMetrics(meta, vfs),
    ...blockMetrics(blocks),
  ];
}

function fileMetrics(vfs: VfsStats): MetricFamily[] {
  const { writeBack } = vfs;
  return [
    gauge('ringfs_mount_dirty_bytes', 'Written data that was not sent to the servers yet', vfs.dirtyBytes),
    gauge('ringfs_mount_open_handles', 'Open files and directories', vfs.handles),
    gauge('ringfs_mount_known_inodes', 'Inodes that the kernel remembers', vfs.knownInodes),
    counter('ringfs_mount_write_back_commits_total', 'Commits of written data', writeBack.commits),
    counter('ringfs_mount_write_back_bytes_total', 'Written data stored in blocks', writeBack.bytesPut),
    counter(
      'ringfs_mount_write_back_failures_total',
      'Failed attempts to write data back',
      writeBack.failures,
    ),
    counter(
      'ringfs_mount_lost_bytes_total',
      'Unsynced data that was given up; fsync or close has reported the error',
      writeBack.bytesLost,
    ),
  ];
}

function metaMetrics(meta: MetaClientStats, { writeBack }: VfsStats): MetricFamily[] {
  return [
    gauge(
      'ringfs_mount_has_leader',
      '1 if the mount is connected to the leader',
      flag(meta.leader !== undefined),
    ),
    gauge('ringfs_mount_lease_held', '1 if cached metadata may be used', flag(meta.leaseHeld)),
    counter('ringfs_mount_leader_searches_total', 'Connections to a leader', meta.leaderChanges),
    counter(
      'ringfs_mount_leader_relayed_total',
      'Connections to a leader through another server',
      meta.relayed,
    ),
    counter('ringfs_mount_meta_requests_total', 'Requests sent to meta servers', meta.requests),
    counter('ringfs_mount_meta_retries_total', 'Reads sent again after a failure', meta.retries),
    counter(
      'ringfs_mount_follower_reads_total',
      'Reads whose answer came through another server than the leader',
      meta.followerReads,
    ),
    counter('ringfs_mount_commits_total', 'Changes of metadata', meta.commits),
    counter(
      'ringfs_mount_commit_resends_total',
      'Commits sent again with the same sequence number',
      meta.commitResends,
    ),
    counter(
      'ringfs_mount_changes_ahead_total',
      'Changes answered before the cluster had them',
      meta.changesAhead,
    ),
    counter('ringfs_mount_batches_total', 'Batches in which these were sent', meta.batches),
    counter('ringfs_mount_write_throughs_total', 'Commits in place of an upgrade', meta.writeThroughs),
    counter(
      'ringfs_mount_implicit_delegations_total',
      'Directories created under a delegation',
      meta.implicitDelegations,
    ),
    counter(
      'ringfs_mount_lost_changes_total',
      'Answered changes that the cluster never got',
      meta.changesLost,
    ),
    counter(
      'ringfs_mount_replayed_changes_total',
      'Changes that were sent again after their delegation had ended',
      meta.changesReplayed,
    ),
    counter(
      'ringfs_mount_conflicts_total',
      'Files that were kept under another name, and operations that a replay left out',
      meta.conflicts + writeBack.conflicts,
    ),
    gauge('ringfs_mount_commits_pending', 'Commits without an answer yet', meta.commitsPending),
    counter(
      'ringfs_mount_commits_unknown_total',
      'Commits that were given up with an unknown outcome',
      meta.unknownOutcomes,
    ),
    counter('ringfs_mount_meta_cache_hits_total', 'Metadata lookups answered from the cache', meta.cacheHits),
    counter('ringfs_mount_meta_cache_misses_total', 'Metadata lookups sent to servers', meta.cacheMisses),
    counter(
      'ringfs_mount_recalls_total',
      'Cached inodes dropped because another client changed them',
      meta.recalls,
    ),
  ];
}

function blockMetrics(blocks: BlockClientStats): MetricFamily[] {
  return [
    counter('ringfs_mount_block_gets_total', 'Blocks read, with or without the cache', blocks.gets),
    counter(
      'ringfs_mount_block_partial_fetches_total',
      'Fetches of a part of a block',
      blocks.partialFetches,
    ),
    counter('ringfs_mount_block_fetched_bytes_total', 'Bytes fetched from block nodes', blocks.fetchedBytes),
    counter(
      'ringfs_mount_block_local_bytes_total',
      'Bytes of blocks read in the files of block nodes on this machine',
      blocks.localBytes,
    ),
    counter('ringfs_mount_block_cache_hits_total', 'Blocks read from the cache', blocks.cacheHits),
    gauge('ringfs_mount_block_cache_bytes', 'Size of the block cache', blocks.cachedBytes),
    counter('ringfs_mount_disk_cache_hits_total', 'Reads answered from the cache on disk', blocks.disk.hits),
    counter('ringfs_mount_disk_cache_hit_bytes_total', 'Content of these', blocks.disk.hitBytes),
    gauge('ringfs_mount_disk_cache_bytes', 'Size of the cache on disk', blocks.disk.bytes),
    counter('ringfs_mount_disk_cache_failures_total', 'Errors of the cache on disk', blocks.disk.failures),
    counter('ringfs_mount_block_puts_total', 'Blocks stored', blocks.puts),
    counter('ringfs_mount_block_put_bytes_total', 'Content of the stored blocks', blocks.putBytes),
    counter('ringfs_mount_block_put_retries_total', 'Puts sent again to another owner', blocks.putRetries),
    counter(
      'ringfs_mount_block_hedges_total',
      'Reads that went to a second owner because the first was slow',
      blocks.hedges,
    ),
    counter(
      'ringfs_mount_block_put_hedges_total',
      'Puts that went to a second owner because the first was slow',
      blocks.putHedges,
    ),
    counter(
      'ringfs_mount_block_nodes_slow_total',
      'Times that a block node was slow beside the others',
      blocks.nodesSlow,
    ),
    counter('ringfs_mount_block_probes_total', 'Transfers that tested an avoided block node', blocks.probes),
    counter(
      'ringfs_mount_block_nodes_still_total',
      'Times that requests moved to other nodes because a block node was unresponsive',
      blocks.nodesStalled,
    ),
    counter(
      'ringfs_mount_block_copies_missing_total',
      'Copies that an owner lacked or reported as damaged',
      blocks.copiesMissing,
    ),
    counter(
      'ringfs_mount_block_copies_corrupt_total',
      'Copies that arrived with a wrong hash',
      blocks.copiesCorrupt,
    ),
    counter('ringfs_mount_ring_lookups_total', 'Lookups of the owners of a block', blocks.ringLookups),
  ];
}

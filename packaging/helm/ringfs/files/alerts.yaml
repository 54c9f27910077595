# Alerts for Prometheus. Give each cluster one job, with "ringfs" in its name.
groups:
  - name: ringfs
    rules:
      - alert: RingfsUnreachable
        expr: up{job=~".*ringfs.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A process cannot be scraped. With three servers, a second failure stops the cluster.
      - alert: RingfsUnhealthy
        expr: ringfs_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A server is unhealthy. ringfs status has the reason.
      - alert: RingfsRisk
        expr: max by (job, topic) (ringfs_risk) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has a risk: {{ $labels.topic }}. ringfs status says what to do."
      - alert: RingfsFaultNotHealed
        expr: max by (job, server, part, kind, action) (ringfs_health_action{action=~"kept-.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            The {{ $labels.part }} of {{ $labels.server }} has a fault ({{ $labels.kind }}), and too few other servers are sound to
            replace it ({{ $labels.action }}). Mend it, or bring the others back.
      - alert: RingfsNoLeader
        expr: sum by (job) (ringfs_raft_is_leader) != 1
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: No single leader. A majority of the metadata servers is down or cut off.
      - alert: RingfsLeaderChanges
        expr: increase(ringfs_raft_leader_changes_total[10m]) > 3
        labels: { severity: warning }
        annotations:
          summary: Leaders do not last. If ringfs status names no faulty server, look for overload or a bad network.
      - alert: RingfsReplicaBehind
        expr: ringfs_raft_commit_index - ringfs_raft_applied_index > 10000
        labels: { severity: warning }
        annotations:
          summary: The disk of this replica is too slow.
      - alert: RingfsMetadataSpace
        expr: ringfs_meta_room_bytes < 1e9
        labels: { severity: warning }
        annotations:
          summary: The disk of the metadata fills up. At 0, new files get ENOSPC.
      - alert: RingfsReplicaDiverged
        expr: ringfs_raft_state_diverged > 0
        labels: { severity: critical }
        annotations:
          summary: A replica has other data than the majority, and fetches the state from the others. Check its disk and its memory.
      - alert: RingfsReplicaRepairing
        expr: ringfs_health_replica_repair_age_seconds{state!="done"} > 600
        labels: { severity: critical }
        annotations:
          summary: The metadata of this server is damaged, and its repair does not end. ringfs status says what it waits for.
      - alert: RingfsReplicaRepaired
        expr: ringfs_health_replica_repair_age_seconds{state="done"} < 86400
        labels: { severity: warning }
        annotations:
          summary: This server has replaced its metadata with that of the others. If its disk was not new, look at the disk.
      - alert: RingfsSlowLog
        expr: histogram_quantile(0.99, rate(ringfs_raft_log_write_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: This disk is slow for the log. A leader hands over if the others are much faster. If all are slow, commits wait.
      - alert: RingfsBadBlocks
        expr: ringfs_blocks_bad > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: A copy is damaged, and no node has a good one. Run ringfs fsck.
      - alert: RingfsDiskDown
        expr: ringfs_disk_up == 0
        labels: { severity: critical }
        annotations:
          summary: A disk has failed, or is not mounted. Repair makes its copies on other nodes. Replace or mount it.
      - alert: RingfsTierMargin
        expr: ringfs_tier_margin < 1
        labels: { severity: critical }
        annotations:
          summary: With the next failure of a node, blocks of an erasure code cannot be read.
      - alert: RingfsDiskCorrupts
        expr: increase(ringfs_blocks_corrupted_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: A disk loses data. The copies were replaced, but look at the disk.
      - alert: RingfsScrubLate
        expr: time() - ringfs_scrub_last_pass_timestamp_seconds > 15 * 86400 and time() - process_start_time_seconds > 15 * 86400
        labels: { severity: warning }
        annotations:
          summary: The scrubber has finished no pass for 15 days. Raise --scrub-rate.
      - alert: RingfsLostChanges
        expr: increase(ringfs_mount_lost_changes_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: Changes that were not synced are gone. The log of the mount has the inodes.
      - alert: RingfsConflicts
        expr: increase(ringfs_mount_conflicts_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: A mount has kept files as conflict copies. Its log has the paths.
      - alert: RingfsLostData
        expr: increase(ringfs_mount_lost_bytes_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: Written data is gone. fsync or close has reported the error.
      - alert: RingfsCallsFail
        expr: sum without (operation, errno) (rate(ringfs_fuse_requests_total{errno=~"EIO|ETIMEDOUT|ENOSPC"}[5m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Programs get errors that they did not cause.
      - alert: RingfsMountStalled
        expr: increase(ringfs_meta_revocations_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: A mount has died or stalled, and other clients have waited for it.
      - alert: RingfsMountWithoutLeader
        expr: ringfs_mount_has_leader == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The changes of this mount wait, and fail after its timeout.
      - alert: RingfsOverloaded
        expr: nodejs_eventloop_lag_p99_seconds{job=~".*ringfs.*"} > 0.5
        labels: { severity: warning }
        annotations:
          summary: The process lacks processor time. Late heartbeats come next.

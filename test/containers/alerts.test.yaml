# For `promtool test rules`. Each alert must fire for the job ringfs-bad, and for no other.
rule_files: [../../packaging/helm/ringfs/files/alerts.yaml]
tests:
  - input_series:
      - { series: 'up{job="ringfs-bad"}', values: "0x40" }
      - { series: 'up{job="ringfs-good"}', values: "1x40" }
      - { series: 'up{job="other"}', values: "0x40" }
    promql_expr_test:
      - expr: &firing 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 0m
        exp_samples: []
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsUnreachable",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_healthy{job="ringfs-bad"}', values: "0x40" }
      - { series: 'ringfs_healthy{job="ringfs-good"}', values: "1x40" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsUnhealthy",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_raft_is_leader{job="ringfs-bad"}', values: "0x40" }
      - { series: 'ringfs_raft_is_leader{job="ringfs-good"}', values: "1x40" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsNoLeader",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_raft_leader_changes_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_raft_leader_changes_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsLeaderChanges",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_raft_commit_index{job="ringfs-bad"}', values: "20000x40" }
      - { series: 'ringfs_raft_commit_index{job="ringfs-good"}', values: "20000x40" }
      - { series: 'ringfs_raft_applied_index{job="ringfs-bad"}', values: "9000x40" }
      - { series: 'ringfs_raft_applied_index{job="ringfs-good"}', values: "11000x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsReplicaBehind",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_meta_room_bytes{job="ringfs-bad"}', values: "900000000x40" }
      - { series: 'ringfs_meta_room_bytes{job="ringfs-good"}', values: "1100000000x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsMetadataSpace",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_raft_state_diverged{job="ringfs-bad"}', values: "1x40" }
      - { series: 'ringfs_raft_state_diverged{job="ringfs-good"}', values: "0x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsReplicaDiverged",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-bad",le="0.1"}',
          values: "0+90x40",
        }
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-good",le="0.1"}',
          values: "0+100x40",
        }
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-bad",le="1"}',
          values: "0+100x40",
        }
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-good",le="1"}',
          values: "0+100x40",
        }
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-bad",le="+Inf"}',
          values: "0+100x40",
        }
      - {
          series: 'ringfs_raft_log_write_duration_seconds_bucket{job="ringfs-good",le="+Inf"}',
          values: "0+100x40",
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsSlowLog",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_blocks_bad{job="ringfs-bad"}', values: "1x40" }
      - { series: 'ringfs_blocks_bad{job="ringfs-good"}', values: "0x40" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsBadBlocks",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_disk_up{job="ringfs-bad"}', values: "0x40" }
      - { series: 'ringfs_disk_up{job="ringfs-good"}', values: "1x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsDiskDown",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_tier_margin{job="ringfs-bad"}', values: "0x40" }
      - { series: 'ringfs_tier_margin{job="ringfs-good"}', values: "1x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsTierMargin",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_blocks_corrupted_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_blocks_corrupted_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsDiskCorrupts",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_scrub_last_pass_timestamp_seconds{job="ringfs-bad"}', values: "-1400000x40" }
      - { series: 'ringfs_scrub_last_pass_timestamp_seconds{job="ringfs-good"}', values: "-1400000x40" }
      - { series: 'process_start_time_seconds{job="ringfs-bad"}', values: "-1500000x40" }
      - { series: 'process_start_time_seconds{job="ringfs-good"}', values: "0x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsScrubLate",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_mount_lost_changes_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_mount_lost_changes_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsLostChanges",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_mount_conflicts_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_mount_conflicts_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsConflicts",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_mount_lost_bytes_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_mount_lost_bytes_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsLostData",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_fuse_requests_total{job="ringfs-bad",errno="EIO"}', values: "0+1x40" }
      - { series: 'ringfs_fuse_requests_total{job="ringfs-good",errno="EIO"}', values: "1x40" }
      - { series: 'ringfs_fuse_requests_total{job="ringfs-bad",errno="ENOENT"}', values: "0+1x40" }
      - { series: 'ringfs_fuse_requests_total{job="ringfs-good",errno="ENOENT"}', values: "0+1x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsCallsFail",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_meta_revocations_total{job="ringfs-bad"}', values: "0+1x40" }
      - { series: 'ringfs_meta_revocations_total{job="ringfs-good"}', values: "5x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsMountStalled",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_mount_has_leader{job="ringfs-bad"}', values: "0x40" }
      - { series: 'ringfs_mount_has_leader{job="ringfs-good"}', values: "1x40" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsMountWithoutLeader",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="ringfs-bad"}', values: "0.6x40" }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="ringfs-good"}', values: "0.4x40" }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="other"}', values: "0.6x40" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsOverloaded",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - {
          series: 'ringfs_health_action{job="ringfs-bad",server="s2",part="disk",kind="hung",action="kept-lead"}',
          values: "1x40",
        }
      - {
          series: 'ringfs_health_action{job="ringfs-good",server="s2",part="disk",kind="hung",action="handed-over"}',
          values: "1x40",
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsFaultNotHealed",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - {
          series: 'ringfs_health_replica_repair_age_seconds{job="ringfs-bad",state="waiting"}',
          values: "0+60x40",
        }
      - {
          series: 'ringfs_health_replica_repair_age_seconds{job="ringfs-good",state="fetching"}',
          values: "30x40",
        }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsReplicaRepairing",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - {
          series: 'ringfs_health_replica_repair_age_seconds{job="ringfs-bad",state="done"}',
          values: "0+60x40",
        }
      - {
          series: 'ringfs_health_replica_repair_age_seconds{job="ringfs-good",state="done"}',
          values: "90000x40",
        }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsReplicaRepaired",job="ringfs-bad"}', value: 1 }]
  - input_series:
      - { series: 'ringfs_risk{job="ringfs-bad",instance="s1",topic="copies"}', values: "1x32 stale" }
      - { series: 'ringfs_risk{job="ringfs-bad",instance="s2",topic="copies"}', values: "_x33 1x7" }
      - { series: 'ringfs_risk{job="ringfs-good",topic="copies"}', values: "1 1 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="RingfsRisk",job="ringfs-bad"}', value: 1 }]

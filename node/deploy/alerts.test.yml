# For `promtool test rules`: every alert fires for the node `bad`, and none for `good`.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'up{job="gridseal",instance="bad"}', values: '0+0x15'}
      - {series: 'gridseal_alarms{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_alarms{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_majority{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'gridseal_majority{job="gridseal",instance="bad"}', values: '0+0x15'}
      - {series: 'gridseal_ready{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'gridseal_ready{job="gridseal",instance="bad"}', values: '0+0x15'}
      - {series: 'gridseal_peer_reachable{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'gridseal_peer_reachable{job="gridseal",instance="bad"}', values: '0+0x15'}
      - {series: 'gridseal_replication_stalled{job="gridseal",instance="good"}', values: '0+0x13 1 1'}
      - {series: 'gridseal_replication_stalled{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_recent_elections{job="gridseal",instance="good"}', values: '3+0x15'}
      - {series: 'gridseal_recent_elections{job="gridseal",instance="bad"}', values: '4+0x15'}
      - {series: 'gridseal_committed_index{job="gridseal",instance="good"}', values: '10+0x15'}
      - {series: 'gridseal_committed_index{job="gridseal",instance="bad"}', values: '2000+0x15'}
      - {series: 'gridseal_uncertified_blocks{job="gridseal",instance="good"}', values: '2+0x15'}
      - {series: 'gridseal_uncertified_blocks{job="gridseal",instance="bad"}', values: '2+0x15'}
      - {series: 'gridseal_seal_overdue{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_seal_overdue{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_held_epochs{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_held_epochs{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_key_registered{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'gridseal_key_registered{job="gridseal",instance="bad"}', values: '0+0x15'}
      - {series: 'gridseal_unendorsed_sets{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_unendorsed_sets{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_checkpoint_stalled{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_checkpoint_stalled{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_snapshots_refused_total{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_snapshots_refused_total{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_archive_damaged_files{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_archive_damaged_files{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_disk_wait_seconds{job="gridseal",instance="good"}', values: '4+0x15'}
      - {series: 'gridseal_disk_wait_seconds{job="gridseal",instance="bad"}', values: '0+60x15'}
      - {series: 'gridseal_disk_free_bytes{job="gridseal",instance="good"}', values: '3000000000+0x15'}
      - {series: 'gridseal_disk_free_bytes{job="gridseal",instance="bad"}', values: '1000000000+0x15'}
      - {series: 'gridseal_low_resources{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_low_resources{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_refusing_values{job="gridseal",instance="good"}', values: '0+0x15'}
      - {series: 'gridseal_refusing_values{job="gridseal",instance="bad"}', values: '1+0x15'}
      - {series: 'gridseal_key_refusals_total{job="gridseal",instance="good"}', values: '5+0x15'}
      - {series: 'gridseal_key_refusals_total{job="gridseal",instance="bad"}', values: '0+1x15'}
      - {series: 'gridseal_certificate_expiry_timestamp_seconds{job="gridseal",instance="good"}', values: '1300000+0x15'}
      - {series: 'gridseal_certificate_expiry_timestamp_seconds{job="gridseal",instance="bad"}', values: '1200000+0x15'}
      - {series: 'gridseal_clock_skew_seconds{job="gridseal",instance="good"}', values: '1+0x15'}
      - {series: 'gridseal_clock_skew_seconds{job="gridseal",instance="bad"}', values: '-11+0x15'}
      - {series: 'gridseal_ledger_lag_seconds{job="gridseal",instance="good"}', values: '21+0x15'}
      - {series: 'gridseal_ledger_lag_seconds{job="gridseal",instance="bad"}', values: '61+0x15'}
      - {series: 'gridseal_dropped_log_lines_total{job="gridseal",instance="good"}', values: '5+0x15'}
      - {series: 'gridseal_dropped_log_lines_total{job="gridseal",instance="bad"}', values: '0+1x15'}
      - {series: 'gridseal_applied_index{job="gridseal",instance="good"}', values: '9+0x15'}
      - {series: 'gridseal_applied_index{job="gridseal",instance="bad"}', values: '9+0x15'}
      - {series: 'gridseal_certified_index{job="gridseal",instance="good"}', values: '0+1x15'}
      - {series: 'gridseal_certified_index{job="gridseal",instance="bad"}', values: '7+0x15'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="GridSealNodeDown",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealAlarm",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealNoMajority",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealNotReady",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealPeerUnreachable",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealReplicationStalled",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealFrequentElections",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealBehind",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealUncertified",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealSealOverdue",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealAssetsHeld",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealKeyNotRegistered",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealEndorsementMissing",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealCheckpointStalled",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealSnapshotRefused",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealArchiveDamaged",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealDiskHung",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealDiskLow",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealLowResources",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealRefusingValues",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealKeyRefused",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealCertificateExpiring",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealClockSkew",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealLedgerTime",instance="bad"}', value: 1}
          - {labels: '{alertname="GridSealLogBlocked",instance="bad"}', value: 1}
  # A key's first refusals count, but one burst alone doesn't fire.
  - interval: 1m
    input_series:
      - {series: 'gridseal_key_refusals_total{key="other"}', values: '0+0x12'}
      - {series: 'gridseal_key_refusals_total{key="once"}', values: '_ _ 9+0x10'}
      - {series: 'gridseal_key_refusals_total{key="repeated"}', values: '_ _ 1 1 1 2 2 2 3 3 3 4 4'}
    promql_expr_test:
      - expr: count by (key) (ALERTS{alertname="GridSealKeyRefused",alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{key="repeated"}', value: 1}

# Prometheus alert rules for nodes that are scraped as the job `gridseal`.
groups:
  - name: gridseal
    rules:
      - alert: GridSealNodeDown
        expr: up{job="gridseal"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The node doesn't respond.
      - alert: GridSealAlarm
        expr: gridseal_alarms > 0
        labels: {severity: critical}
        annotations:
          summary: The node has raised an alarm and stopped signing. Read its log.
      - alert: GridSealNoMajority
        expr: gridseal_majority == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node reaches no majority, so its writes fail.
      - alert: GridSealNotReady
        expr: gridseal_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node isn't ready. `gridseal status` says why.
      - alert: GridSealPeerUnreachable
        expr: gridseal_peer_reachable == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node can't reach the member in the label `peer`.
      - alert: GridSealReplicationStalled
        expr: gridseal_replication_stalled > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node gets the leader's heartbeats but no log entries. Unless it is receiving a large snapshot, check the network's MTU.
      - alert: GridSealFrequentElections
        expr: gridseal_recent_elections > 3
        labels: {severity: warning}
        annotations:
          summary: Leaders keep changing. `gridseal status` suggests a timing.
      - alert: GridSealBehind
        expr: gridseal_committed_index - gridseal_applied_index > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The node can't keep up with the log.
      - alert: GridSealUncertified
        expr: gridseal_uncertified_blocks > 0 and changes(gridseal_certified_index[5m]) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Too few nodes sign, so seals aren't certified.
      - alert: GridSealSealOverdue
        expr: gridseal_seal_overdue > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: An epoch is overdue for its automatic seal. `gridseal status` names it.
      - alert: GridSealAssetsHeld
        expr: gridseal_held_epochs > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An epoch was sealed without some of its assets. `gridseal status` says why.
      - alert: GridSealKeyNotRegistered
        expr: gridseal_key_registered == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The node's signatures don't count.
      - alert: GridSealEndorsementMissing
        expr: gridseal_unendorsed_sets > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Bills may not verify. Run `gridseal member endorse`.
      - alert: GridSealCheckpointStalled
        expr: gridseal_checkpoint_stalled > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No snapshot can be certified, so the log grows. `gridseal status` says why.
      - alert: GridSealSnapshotRefused
        expr: gridseal_snapshots_refused_total > 0
        labels: {severity: critical}
        annotations:
          summary: A member sent a forged snapshot or archive file. `gridseal status` names it.
      - alert: GridSealArchiveDamaged
        expr: gridseal_archive_damaged_files > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No node has an intact copy of an archive file.
      - alert: GridSealDiskHung
        expr: gridseal_disk_wait_seconds >= 5
        labels: {severity: critical}
        annotations:
          summary: The node's disk has left a sync unfinished for {{ $value | humanizeDuration }}. Stop no other node.
      - alert: GridSealDiskLow
        expr: gridseal_disk_free_bytes < 2e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Less than 2 GB are free. The node stops when the disk is full.
      - alert: GridSealLowResources
        expr: gridseal_low_resources > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The node has only its reserve of disk space or memory left.
      - alert: GridSealRefusingValues
        expr: gridseal_refusing_values > 0
        labels: {severity: critical}
        annotations:
          summary: New values are refused for lack of disk space or memory. `gridseal status` names the nodes.
      - alert: GridSealKeyRefused
        # A key's series starts above zero, which `increase` misses.
        expr: >-
          increase(gridseal_key_refusals_total[5m]) > 0
          or (gridseal_key_refusals_total > 0 unless gridseal_key_refusals_total offset 5m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The key in the label `key` keeps exceeding its limits or rights.
      - alert: GridSealCertificateExpiring
        expr: gridseal_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The HTTPS certificate has less than 14 days left. Renew it and reload the node.
      - alert: GridSealClockSkew
        expr: abs(gridseal_clock_skew_seconds) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node's clock differs from the majority's.
      - alert: GridSealLedgerTime
        expr: abs(gridseal_ledger_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The ledger's time differs from the clocks.
      - alert: GridSealLogBlocked
        expr: increase(gridseal_dropped_log_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Nothing reads the node's log, so lines are dropped.

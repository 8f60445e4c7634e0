# promtool test rules alerts_test.yml
# Each fault begins at 5m. Its alert waits, fires, and ends with the fault.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="hw", instance="n1"}'
        values: 1x4 0x3 1x20
      - series: 'holdwater_build_info{job="hw", instance="n1"}'
        values: 1x4 stale
      - series: 'up{job="other", instance="db"}'
        values: 0x20
    alert_rule_test:
      - { alertname: HoldwaterServerUnreachable, eval_time: 6m }
      - alertname: HoldwaterServerUnreachable
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 does not answer Prometheus
              description: Start the server, or check its monitoring port.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterServerUnreachable, eval_time: 10m }

  - interval: 1m
    input_series:
      - series: 'holdwater_backup_failed{job="hw", instance="n1"}'
        values: 0x4 1x11 0x9
    alert_rule_test:
      - { alertname: HoldwaterBackupFailing, eval_time: 14m }
      - alertname: HoldwaterBackupFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: Backups of n1 fail
              description: The log and /jsz of that server say why.
              runbook: docs/operations/backup.md
      - { alertname: HoldwaterBackupFailing, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_backup_overdue{job="hw", instance="n1"}'
        values: 0x4 1x6 0x9
    alert_rule_test:
      - { alertname: HoldwaterBackupOverdue, eval_time: 9m }
      - alertname: HoldwaterBackupOverdue
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 has completed no backup for two intervals
              description: Check that its target is reachable, has room and is fast enough.
              runbook: docs/operations/backup.md
      - { alertname: HoldwaterBackupOverdue, eval_time: 13m }

  - interval: 1m
    input_series:
      - series: 'holdwater_backup_interval_seconds{job="hw", instance="n1"}'
        values: 900x4 0x61 900x9
      - series: 'holdwater_backup_last_success_timestamp_seconds{job="hw", instance="n1"}'
        values: -200000x80
      - series: 'holdwater_backup_interval_seconds{job="hw", instance="n2"}'
        values: 0x80
      - series: 'holdwater_backup_last_success_timestamp_seconds{job="hw", instance="n2"}'
        values: 60x80
    alert_rule_test:
      - { alertname: HoldwaterNoBackups, eval_time: 64m }
      - alertname: HoldwaterNoBackups
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 has no backup schedule, and no backup of the last two days
              description: Add a backup block to its configuration and reload.
              runbook: docs/operations/backup.md
      - { alertname: HoldwaterNoBackups, eval_time: 68m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_peer_offline{job="hw", instance="n1", peer="n3"}'
        values: 0x4 1x3 0x9
      - series: 'holdwater_cluster_peer_offline{job="hw", instance="n2", peer="n3"}'
        values: 0x4 1x3 0x9
    alert_rule_test:
      - { alertname: HoldwaterServerOffline, eval_time: 6m }
      - alertname: HoldwaterServerOffline
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, peer: n3 }
            exp_annotations:
              summary: Server n3 is offline or cut off
              description: Start it or repair its routes. Stop no other server meanwhile.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterServerOffline, eval_time: 10m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_streams_single_copy{job="hw", instance="n1"}'
        values: 0x4 2x11 0x20
      - series: 'holdwater_cluster_streams_single_copy{job="hw", instance="n2"}'
        values: 0x4 2x11 0x20
    alert_rule_test:
      - { alertname: HoldwaterStreamsWithOneCopy, eval_time: 14m }
      - alertname: HoldwaterStreamsWithOneCopy
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw }
            exp_annotations:
              summary: 2 streams have only one replica
              description: /clusterz names them. Run holdwater replicate, and set min_replicas.
              runbook: docs/operations/cluster.md
      - { alertname: HoldwaterStreamsWithOneCopy, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_stream_fill_ratio{job="hw", instance="n1", account="APP", stream_name="KV_a"}'
        values: 0.5x4 0.99x11 0.5x20
    alert_rule_test:
      - { alertname: HoldwaterStreamFull, eval_time: 6m }
      - alertname: HoldwaterStreamFull
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, account: APP, stream_name: KV_a }
            exp_annotations:
              summary: Stream KV_a of account APP is over 90% full
              description: It refuses writes at its limit. Raise max_bytes or max_msgs, or remove data.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStreamFull, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'nats_jetstream_server_store_failed_writes{job="hw", instance="n1"}'
        values: 7x4 9x30
    alert_rule_test:
      - { alertname: HoldwaterWritesFailing, eval_time: 5m }
      - alertname: HoldwaterWritesFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 refuses writes
              description: A stream, account or disk is full or has failed. See failed_writes in /streamz.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterWritesFailing, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_disk_free_bytes{job="hw", instance="n1"}'
        values: 500x4 390-10x11 900x20
      - series: 'holdwater_disk_size_bytes{job="hw", instance="n1"}'
        values: 1000x40
      - series: 'holdwater_disk_free_bytes{job="hw", instance="n2"}'
        values: 200x40
      - series: 'holdwater_disk_size_bytes{job="hw", instance="n2"}'
        values: 1000x40
    alert_rule_test:
      - { alertname: HoldwaterDiskFilling, eval_time: 14m }
      - alertname: HoldwaterDiskFilling
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: The disk of n1 is over 90% full, or will be full in six hours
              description: Enlarge the volume, or remove data.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterDiskFilling, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_disk_free_bytes{job="hw", instance="n1"}'
        values: _x5 90x11 900x20
      - series: 'holdwater_disk_size_bytes{job="hw", instance="n1"}'
        values: 1000x40
    alert_rule_test:
      - { alertname: HoldwaterDiskFilling, eval_time: 14m }
      - alertname: HoldwaterDiskFilling
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: The disk of n1 is over 90% full, or will be full in six hours
              description: Enlarge the volume, or remove data.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterDiskFilling, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_region_servers_online{job="hw", instance="e1", peer_cluster="west"}'
        values: 3x4 0x3 1x9
      - series: 'holdwater_region_servers_online{job="hw", instance="w1", peer_cluster="west"}'
        values: 3x20
    alert_rule_test:
      - { alertname: HoldwaterRegionUnreachable, eval_time: 5m }
      - alertname: HoldwaterRegionUnreachable
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, peer_cluster: west }
            exp_annotations:
              summary: Cluster west cannot be reached from another cluster
              description: Repair the network. If it is only cut off, it still serves its streams.
              runbook: docs/operations/regions.md
      - { alertname: HoldwaterRegionUnreachable, eval_time: 10m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_has_meta_leader{job="hw", instance="n1"}'
        values: 1x4 0x2 1x20
    alert_rule_test:
      - { alertname: HoldwaterNoMetaLeader, eval_time: 5m }
      - alertname: HoldwaterNoMetaLeader
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 has no meta leader
              description: /healthz of that server names the servers that it waits for.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterNoMetaLeader, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n1", account="A", stream_name="S", state="offline"}'
        values: _x5 1x2 stale
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n2", account="A", stream_name="S", state="offline"}'
        values: _x5 1x2 stale
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n1", account="A", stream_name="T", state="no_quorum"}'
        values: 1x40
    alert_rule_test:
      - { alertname: HoldwaterStreamOffline, eval_time: 5m }
      - alertname: HoldwaterStreamOffline
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, account: A, stream_name: S }
            exp_annotations:
              summary: Stream S of account A is offline
              description: /clusterz on any server names the cause and the next step.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStreamOffline, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n1", account="A", stream_name="S", state="no_quorum"}'
        values: _x5 1x2 stale
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n2", account="A", stream_name="S", state="no_quorum"}'
        values: _x5 1x2 stale
      - series: 'holdwater_cluster_stream_degraded{job="hw", instance="n1", account="A", stream_name="T", state="under_replicated"}'
        values: 1x40
    alert_rule_test:
      - { alertname: HoldwaterStreamWithoutQuorum, eval_time: 5m }
      - alertname: HoldwaterStreamWithoutQuorum
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, account: A, stream_name: S }
            exp_annotations:
              summary: Stream S of account A has no quorum
              description: /clusterz on any server names the cause and the next step.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStreamWithoutQuorum, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_streams_under_replicated{job="hw", instance="n1"}'
        values: 0x4 2x11 0x9
      - series: 'holdwater_cluster_streams_under_replicated{job="hw", instance="n2"}'
        values: 0x4 3x11 0x9
    alert_rule_test:
      - { alertname: HoldwaterStreamsUnderReplicated, eval_time: 14m }
      - alertname: HoldwaterStreamsUnderReplicated
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw }
            exp_annotations:
              summary: 5 streams are under-replicated
              description: /clusterz on any server names the cause and the next step.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStreamsUnderReplicated, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_streams_held{job="hw", instance="n1"}'
        values: 0x4 2x4 0x4
    alert_rule_test:
      - { alertname: HoldwaterStreamsHeld, eval_time: 5m }
      - alertname: HoldwaterStreamsHeld
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw }
            exp_annotations:
              summary: 2 streams wait for a transaction and take no writes
              description: /clusterz on any server names the cause and the next step.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStreamsHeld, eval_time: 12m }

  - interval: 1m
    input_series:
      - series: 'gnatsd_healthz_status{job="hw", instance="n1"}'
        values: 0x4 1x11 0x20
      - series: 'holdwater_build_info{job="hw", instance="n1"}'
        values: 1x40
    alert_rule_test:
      - { alertname: HoldwaterServerUnhealthy, eval_time: 14m }
      - alertname: HoldwaterServerUnhealthy
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 fails its health check
              description: /healthz?details=true of that server says why.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterServerUnhealthy, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_log_full{job="hw", instance="n1"}'
        values: 0x4 1x2 0x20
    alert_rule_test:
      - { alertname: HoldwaterDiskFull, eval_time: 5m }
      - alertname: HoldwaterDiskFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: The disk of n1 is full
              description: Enlarge the volume, or purge or delete a stream.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterDiskFull, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_memory_full{job="hw", instance="n1"}'
        values: 0x4 1x2 0x20
    alert_rule_test:
      - { alertname: HoldwaterMemoryFull, eval_time: 5m }
      - alertname: HoldwaterMemoryFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: The memory of n1 is full
              description: Give the server more memory, or delete data.
              runbook: docs/operations/recovery.md#full-memory
      - { alertname: HoldwaterMemoryFull, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_log_failed{job="hw", instance="n1"}'
        values: 0x4 1x2 0x20
    alert_rule_test:
      - { alertname: HoldwaterDiskFailed, eval_time: 5m }
      - alertname: HoldwaterDiskFailed
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: The disk of n1 fails
              description: The log of that server has the error. Repair or replace the disk.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterDiskFailed, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'nats_varz_jetstream_stats_storage{job="hw", instance="n1"}'
        values: 85x4 95x11 85x20
      - series: 'nats_varz_jetstream_config_max_storage{job="hw", instance="n1"}'
        values: 100x40
      - series: 'holdwater_build_info{job="hw", instance="n1"}'
        values: 1x40
    alert_rule_test:
      - { alertname: HoldwaterStorageNearLimit, eval_time: 14m }
      - alertname: HoldwaterStorageNearLimit
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 uses over 90% of max_file_store
              description: Raise the limit with the volume, or remove data.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterStorageNearLimit, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_scrub_damaged_bytes{job="hw", instance="n1"}'
        values: 0x4 4096x11 0x20
    alert_rule_test:
      - { alertname: HoldwaterCorruptData, eval_time: 14m }
      - alertname: HoldwaterCorruptData
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 has corrupt data on its disk
              description: See /scrubz and the log of that server, and check the disk.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterCorruptData, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_cluster_clock_skew_seconds{job="hw", instance="n1"}'
        values: 0.5x4 -3x11 0.5x20
    alert_rule_test:
      - { alertname: HoldwaterClockSkew, eval_time: 14m }
      - alertname: HoldwaterClockSkew
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: The clock of n1 differs from the others
              description: Check the time service of that host.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterClockSkew, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_certificate_not_after_seconds{job="hw", instance="n1", file="a.pem"}'
        values: 900000x4 500000x11 900000x9
    alert_rule_test:
      - { alertname: HoldwaterCertificateExpires, eval_time: 14m }
      - alertname: HoldwaterCertificateExpires
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1, file: a.pem }
            exp_annotations:
              summary: Certificate a.pem of n1 expires within a week
              description: Renew it and reload the server.
              runbook: docs/operations/production.md#renew-the-certificates
      - { alertname: HoldwaterCertificateExpires, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_build_info{job="hw", instance="n1", build="a"}'
        values: 1x126 stale
      - series: 'holdwater_build_info{job="hw", instance="n2", build="b"}'
        values: _x5 1x200
    alert_rule_test:
      - { alertname: HoldwaterMixedBuilds, eval_time: 124m }
      - alertname: HoldwaterMixedBuilds
        eval_time: 125m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw }
            exp_annotations:
              summary: The servers run different builds
              description: Finish the upgrade. /clusterz shows the build of each server.
              runbook: docs/operations/recovery.md
      - { alertname: HoldwaterMixedBuilds, eval_time: 128m }

  - interval: 1m
    input_series:
      - series: 'holdwater_missing_links{job="hw", instance="n1"}'
        values: 0x4 1x3 0x9
    alert_rule_test:
      - { alertname: HoldwaterMissingLink, eval_time: 5m }
      - alertname: HoldwaterMissingLink
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 has no link to a server that others reach
              description: Messages between them are lost. Its /healthz names the server and the error.
              runbook: docs/operations/monitoring.md#missing-links
      - { alertname: HoldwaterMissingLink, eval_time: 10m }

# Alert rules for Holdwater; list this file under rule_files in prometheus.yml.
# They expect one scrape job for each cluster, and work with or without prefix=nats.
groups:
  - name: holdwater
    rules:
      - alert: HoldwaterServerUnreachable
        expr: up == 0 and on (job, instance) last_over_time(holdwater_build_info[1d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: Start the server, or check its monitoring port.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterServerOffline
        expr: max by (job, peer) (holdwater_cluster_peer_offline) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Server {{ $labels.peer }} is offline or cut off"
          description: Start it or repair its routes. Stop no other server meanwhile.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterBackupFailing
        expr: holdwater_backup_failed == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Backups of {{ $labels.instance }} fail"
          description: The log and /jsz of that server say why.
          runbook: docs/operations/backup.md

      - alert: HoldwaterBackupOverdue
        expr: holdwater_backup_overdue == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has completed no backup for two intervals"
          description: Check that its target is reachable, has room and is fast enough.
          runbook: docs/operations/backup.md

      - alert: HoldwaterNoBackups
        expr: holdwater_backup_interval_seconds == 0 and time() - holdwater_backup_last_success_timestamp_seconds > 2 * 86400
        for: 60m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no backup schedule, and no backup of the last two days"
          description: Add a backup block to its configuration and reload.
          runbook: docs/operations/backup.md

      - alert: HoldwaterRegionUnreachable
        expr: max by (job, peer_cluster) (holdwater_gateway_connected_servers) == 0 or max by (job, peer_cluster) (holdwater_region_servers_online == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Cluster {{ $labels.peer_cluster }} cannot be reached from another cluster"
          description: Repair the network. If it is only cut off, it still serves its streams.
          runbook: docs/operations/regions.md

      - alert: HoldwaterMissingLink
        expr: holdwater_missing_links > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no link to a server that others reach"
          description: Messages between them are lost. Its /healthz names the server and the error.
          runbook: docs/operations/monitoring.md#missing-links

      - alert: HoldwaterNoMetaLeader
        expr: holdwater_cluster_has_meta_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no meta leader"
          description: /healthz of that server names the servers that it waits for.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterStreamOffline
        expr: max by (job, account, stream_name) (holdwater_cluster_stream_degraded{state="offline"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Stream {{ $labels.stream_name }} of account {{ $labels.account }} is offline"
          description: /clusterz on any server names the cause and the next step.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterStreamWithoutQuorum
        expr: max by (job, account, stream_name) (holdwater_cluster_stream_degraded{state="no_quorum"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Stream {{ $labels.stream_name }} of account {{ $labels.account }} has no quorum"
          description: /clusterz on any server names the cause and the next step.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterStreamsHeld
        expr: max by (job) (holdwater_cluster_streams_held) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} streams wait for a transaction and take no writes"
          description: /clusterz on any server names the cause and the next step.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterStreamsUnderReplicated
        expr: sum by (job) (holdwater_cluster_streams_under_replicated) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} streams are under-replicated"
          description: /clusterz on any server names the cause and the next step.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterReadReplicasBehind
        expr: sum by (job) (holdwater_read_replicas_not_current) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} read replicas are missing, offline or behind"
          description: Stream info and the lag metric name them. Check their region's link and disks.
          runbook: docs/operations/read-replicas.md

      - alert: HoldwaterStreamsWithOneCopy
        expr: max by (job) (holdwater_cluster_streams_single_copy) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} streams have only one replica"
          description: /clusterz names them. Run holdwater replicate, and set min_replicas.
          runbook: docs/operations/cluster.md

      - alert: HoldwaterStreamFull
        expr: max by (job, account, stream_name) (holdwater_stream_fill_ratio) > 0.9
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Stream {{ $labels.stream_name }} of account {{ $labels.account }} is over 90% full"
          description: It refuses writes at its limit. Raise max_bytes or max_msgs, or remove data.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterWritesFailing
        expr: increase(nats_jetstream_server_store_failed_writes[5m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes"
          description: A stream, account or disk is full or has failed. See failed_writes in /streamz.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterDiskFilling
        expr: |
          holdwater_disk_free_bytes / holdwater_disk_size_bytes < 0.1
          or (holdwater_disk_free_bytes / holdwater_disk_size_bytes < 0.4
              and predict_linear(holdwater_disk_free_bytes[1h], 6 * 3600) < 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 90% full, or will be full in six hours"
          description: Enlarge the volume, or remove data.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterServerUnhealthy
        expr: |
          {__name__=~"(gnatsd|nats)_healthz_status"} == 1
          and on (job, instance) holdwater_build_info
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails its health check"
          description: /healthz?details=true of that server says why.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterDiskFull
        expr: holdwater_log_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: Enlarge the volume, or purge or delete a stream.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterMemoryFull
        expr: holdwater_memory_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The memory of {{ $labels.instance }} is full"
          description: Give the server more memory, or delete data.
          runbook: docs/operations/recovery.md#full-memory

      - alert: HoldwaterDiskFailed
        expr: holdwater_log_failed == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} fails"
          description: The log of that server has the error. Repair or replace the disk.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterStorageNearLimit
        expr: |
          {__name__=~"(gnatsd|nats)_varz_jetstream_stats_storage"}
          / {__name__=~"(gnatsd|nats)_varz_jetstream_config_max_storage"} > 0.9
          and on (job, instance) holdwater_build_info
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of max_file_store"
          description: Raise the limit with the volume, or remove data.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterCorruptData
        expr: holdwater_scrub_damaged_bytes > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has corrupt data on its disk"
          description: See /scrubz and the log of that server, and check the disk.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterClockSkew
        expr: abs(holdwater_cluster_clock_skew_seconds) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the others"
          description: Check the time service of that host.
          runbook: docs/operations/recovery.md

      - alert: HoldwaterCertificateExpires
        expr: holdwater_certificate_not_after_seconds - time() < 7 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Certificate {{ $labels.file }} of {{ $labels.instance }} expires within a week"
          description: Renew it and reload the server.
          runbook: docs/operations/production.md#renew-the-certificates

      - alert: HoldwaterMixedBuilds
        expr: count by (job) (count by (job, release, build) (holdwater_build_info)) > 1
        for: 120m
        labels: { severity: warning }
        annotations:
          summary: "The servers run different builds"
          description: Finish the upgrade. /clusterz shows the build of each server.
          runbook: docs/operations/recovery.md

# Alert rules for Holdwater; list this file under rule_files in prometheus.yml.
# They expect one scrape job for each cluster, whose targets have the label holdwater_cluster.
groups:
  # Every server reports the findings of its whole cluster.
  - name: holdwater-findings
    rules:
      # A server is not_ready in each restart, so that kind waits as long as a warning.
      - alert: HoldwaterCritical
        expr: max by (job, holdwater_cluster, kind) (holdwater_findings{severity="critical", kind!="not_ready"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has the critical finding {{ $labels.kind }}"
          description: holdwater status and the console name the cause and the next step.
          runbook: docs/reference/monitoring.md#findings

      - alert: HoldwaterServerOffline
        expr: max by (job, holdwater_cluster, kind) (holdwater_findings{kind="server_offline"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A server of {{ $labels.job }} is offline or cut off"
          description: holdwater status names it. Start it or repair its routes, and stop no other meanwhile.
          runbook: docs/operations/recovery.md#find-out-what-is-wrong

      - alert: HoldwaterWarning
        expr: |
          max by (job, holdwater_cluster, kind) (
            holdwater_findings{severity="warning", kind!~"server_offline|consumer_overdue"}
            or holdwater_findings{kind=~"not_ready|single_copy"}
          ) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has the finding {{ $labels.kind }}"
          description: holdwater status and the console name the cause and the next step.
          runbook: docs/reference/monitoring.md#findings

      # The operator has given this consumer a limit, which has passed.
      - alert: HoldwaterConsumerOverdue
        expr: max by (job, holdwater_cluster, kind) (holdwater_findings{kind="consumer_overdue"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A consumer of {{ $labels.job }} has been stuck for longer than its limit"
          description: holdwater status and the console name it, with the cause and the next step.
          runbook: docs/operations/recovery.md#a-consumer-is-stuck

      - alert: HoldwaterConsumerStuck
        expr: max by (job, holdwater_cluster, kind) (holdwater_findings{kind="consumer_stuck"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A consumer of {{ $labels.job }} has work, and makes no progress"
          description: holdwater status and the console name it, with the cause and the next step.
          runbook: docs/operations/recovery.md#a-consumer-is-stuck

      - alert: HoldwaterNoBackups
        expr: max by (job, holdwater_cluster, kind) (holdwater_findings{kind="no_backups"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A server of {{ $labels.job }} has no backup schedule, and no backup of the last two days"
          description: Add a backup block to its configuration and reload.
          runbook: docs/operations/backup.md#backup-and-restore

  - name: holdwater-beyond-findings
    rules:
      # Without the label, a target is known to be Holdwater only for a day after its last answer.
      - alert: HoldwaterServerUnreachable
        expr: |
          up{holdwater_cluster!=""} == 0
          or (up == 0 and on (job, instance) last_over_time(holdwater_build_info[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: Start the server, or check its monitoring port, the token and the CA.
          runbook: docs/operations/monitoring.md#alerts

      # Discovered targets go away with their pods, and leave no series that could be 0.
      - alert: HoldwaterTargetsGone
        expr: |
          count by (job) (
            last_over_time(up{holdwater_cluster!=""}[1d]) or last_over_time(holdwater_build_info[1d])
          ) unless on (job) up
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} had servers in the last day, and Prometheus finds none"
          description: Check that its pods or hosts exist, and that the job still discovers them.
          runbook: docs/operations/monitoring.md#alerts

      - alert: HoldwaterFindingsMissing
        expr: holdwater_build_info unless on (job, instance) holdwater_findings
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports no findings, so most of its faults raise no alert"
          description: Upgrade it, or use the rules of its release.
          runbook: docs/operations/maintenance.md#upgrade

      # A finding is a state. Refused writes can come and go between two scrapes.
      - alert: HoldwaterWritesFailing
        expr: increase(nats_jetstream_server_store_failed_writes[5m]) >= 100
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes"
          description: A stream, account or disk is full or has failed. See failed_writes in /streamz.
          runbook: docs/operations/recovery.md#full-disk

      - alert: HoldwaterWritesRefused
        expr: increase(nats_jetstream_server_store_failed_writes[5m]) > 0 < 100
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has refused a few writes"
          description: A stream, account or disk was full for a moment. See failed_writes in /streamz.
          runbook: docs/operations/recovery.md#full-disk

      # Only Prometheus has the past from which to tell.
      - alert: HoldwaterDiskFilling
        expr: |
          holdwater_disk_free_bytes / holdwater_disk_size_bytes < 0.4
          and predict_linear(holdwater_disk_free_bytes[1h], 6 * 3600) < 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full in six hours"
          description: Enlarge the volume, or remove data.
          runbook: docs/operations/recovery.md#full-disk

      # The findings of these two cover only the members of a clustered JetStream.
      - alert: HoldwaterRegionUnreachable
        expr: |
          max by (job, holdwater_cluster, peer_cluster) (holdwater_gateway_connected_servers) == 0
          unless on (job) holdwater_findings{kind="region_unreachable"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Cluster {{ $labels.peer_cluster }} cannot be reached from another cluster"
          description: Repair the network, or start its servers.
          runbook: docs/operations/regions.md#a-region-is-lost

      - alert: HoldwaterMixedBuilds
        expr: count by (job) (count by (job, release, build) (holdwater_build_info)) > 1
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "The servers run different builds"
          description: Finish the upgrade. holdwater status shows the build of each server.
          runbook: docs/operations/maintenance.md#upgrade

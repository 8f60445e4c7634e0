# promtool test rules alerts_test.yml
# Each fault begins at 5m. Its alert waits, fires, and ends with the fault.
rule_files: [alerts.yml]
tests:
  # One alert for all servers that report a finding, also if only one of them does.
  - interval: 1m
    input_series:
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="disk_full", severity="critical"}'
        values: 0x4 1x2 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n2", kind="disk_full", severity="critical"}'
        values: 0x4 1x2 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="no_meta_leader", severity="critical"}'
        values: 0x20
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n2", kind="no_meta_leader", severity="critical"}'
        values: 0x4 1x2 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="not_ready", severity="critical"}'
        values: 0x4 1x11 0x9
    alert_rule_test:
      - { alertname: HoldwaterCritical, eval_time: 5m }
      - alertname: HoldwaterCritical
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, holdwater_cluster: c, kind: disk_full }
            exp_annotations:
              summary: hw has the critical finding disk_full
              description: holdwater status and the console name the cause and the next step.
              runbook: docs/reference/monitoring.md#findings
          - exp_labels: { severity: critical, job: hw, holdwater_cluster: c, kind: no_meta_leader }
            exp_annotations:
              summary: hw has the critical finding no_meta_leader
              description: holdwater status and the console name the cause and the next step.
              runbook: docs/reference/monitoring.md#findings
      - { alertname: HoldwaterCritical, eval_time: 9m }
      - { alertname: HoldwaterWarning, eval_time: 14m }
      - alertname: HoldwaterWarning
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: not_ready }
            exp_annotations:
              summary: hw has the finding not_ready
              description: holdwater status and the console name the cause and the next step.
              runbook: docs/reference/monitoring.md#findings

  - interval: 1m
    input_series:
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="server_offline", severity="warning"}'
        values: 0x4 1x11 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="key_expiring", severity="warning"}'
        values: 0x4 2x11 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="single_copy", severity="info"}'
        values: 0x4 1x11 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="shared_zone", severity="info"}'
        values: 1x30
    alert_rule_test:
      - { alertname: HoldwaterServerOffline, eval_time: 6m }
      - alertname: HoldwaterServerOffline
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: server_offline }
            exp_annotations:
              summary: A server of hw is offline or cut off
              description: holdwater status names it. Start it or repair its routes, and stop no other meanwhile.
              runbook: docs/operations/recovery.md#find-out-what-is-wrong
      - { alertname: HoldwaterWarning, eval_time: 14m }
      - alertname: HoldwaterWarning
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: key_expiring }
            exp_annotations:
              summary: hw has the finding key_expiring
              description: holdwater status and the console name the cause and the next step.
              runbook: docs/reference/monitoring.md#findings
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: single_copy }
            exp_annotations:
              summary: hw has the finding single_copy
              description: holdwater status and the console name the cause and the next step.
              runbook: docs/reference/monitoring.md#findings
      - { alertname: HoldwaterCritical, eval_time: 15m }
      - { alertname: HoldwaterWarning, eval_time: 18m }
      - { alertname: HoldwaterServerOffline, eval_time: 18m }

  - interval: 1m
    input_series:
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="no_backups", severity="info"}'
        values: 0x4 1x61 0x9
    alert_rule_test:
      - { alertname: HoldwaterNoBackups, eval_time: 64m }
      - alertname: HoldwaterNoBackups
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: no_backups }
            exp_annotations:
              summary: A server of hw has no backup schedule, and no backup of the last two days
              description: Add a backup block to its configuration and reload.
              runbook: docs/operations/backup.md#backup-and-restore
      - { alertname: HoldwaterNoBackups, eval_time: 68m }

  # A limit that has passed raises one alert, and no second one as a warning.
  - interval: 1m
    input_series:
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="consumer_overdue", severity="warning"}'
        values: 0x4 1x16 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="consumer_stuck", severity="info"}'
        values: 0x4 3x16 0x9
    alert_rule_test:
      - { alertname: HoldwaterConsumerOverdue, eval_time: 5m }
      - alertname: HoldwaterConsumerOverdue
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, holdwater_cluster: c, kind: consumer_overdue }
            exp_annotations:
              summary: A consumer of hw has been stuck for longer than its limit
              description: holdwater status and the console name it, with the cause and the next step.
              runbook: docs/operations/recovery.md#a-consumer-is-stuck
      - { alertname: HoldwaterConsumerStuck, eval_time: 19m }
      - alertname: HoldwaterConsumerStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, holdwater_cluster: c, kind: consumer_stuck }
            exp_annotations:
              summary: A consumer of hw has work, and makes no progress
              description: holdwater status and the console name it, with the cause and the next step.
              runbook: docs/operations/recovery.md#a-consumer-is-stuck
      - { alertname: HoldwaterWarning, eval_time: 20m }
      - { alertname: HoldwaterConsumerOverdue, eval_time: 23m }
      - { alertname: HoldwaterConsumerStuck, eval_time: 23m }

  # All pods of two jobs go away, and those of hw return at 10m. The job rolled only replaces a pod.
  - interval: 1m
    input_series:
      - series: 'up{job="hw", instance="a", holdwater_cluster="c"}'
        values: 0x4 stale
      - series: 'up{job="hw", instance="b", holdwater_cluster="c"}'
        values: _x10 1x9
      - series: 'up{job="unlabelled", instance="a"}'
        values: 1x4 stale _x4 1x9
      - series: 'holdwater_build_info{job="unlabelled", instance="a"}'
        values: 1x4 stale
      - series: 'up{job="rolled", instance="a", holdwater_cluster="d"}'
        values: 1x4 stale
      - series: 'up{job="rolled", instance="b", holdwater_cluster="d"}'
        values: _x6 1x13
      - series: 'up{job="other", instance="db"}'
        values: 1x4 stale
    alert_rule_test:
      - { alertname: HoldwaterTargetsGone, eval_time: 6m }
      - alertname: HoldwaterTargetsGone
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw }
            exp_annotations:
              summary: hw had servers in the last day, and Prometheus finds none
              description: Check that its pods or hosts exist, and that the job still discovers them.
              runbook: docs/operations/monitoring.md#alerts
          - exp_labels: { severity: critical, job: unlabelled }
            exp_annotations:
              summary: unlabelled had servers in the last day, and Prometheus finds none
              description: Check that its pods or hosts exist, and that the job still discovers them.
              runbook: docs/operations/monitoring.md#alerts
      - { alertname: HoldwaterTargetsGone, eval_time: 11m }

  # A job without the label.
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
              description: Start the server, or check its monitoring port, the token and the CA.
              runbook: docs/operations/monitoring.md#alerts
      - { alertname: HoldwaterServerUnreachable, eval_time: 10m }

  # With the label: the token of n1 is wrong from the start, and that of n2 from 5m on.
  - interval: 1m
    input_series:
      - series: 'up{job="hw", instance="n1", holdwater_cluster="c"}'
        values: 0x1500
      - series: 'up{job="hw", instance="n2", holdwater_cluster="c"}'
        values: 1x4 0x1500
      - series: 'holdwater_build_info{job="hw", instance="n2", holdwater_cluster="c"}'
        values: 1x4 stale
    alert_rule_test:
      - alertname: HoldwaterServerUnreachable
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1, holdwater_cluster: c }
            exp_annotations:
              summary: n1 does not answer Prometheus
              description: Start the server, or check its monitoring port, the token and the CA.
              runbook: docs/operations/monitoring.md#alerts
          - exp_labels: { severity: critical, job: hw, instance: n2, holdwater_cluster: c }
            exp_annotations:
              summary: n2 does not answer Prometheus
              description: Start the server, or check its monitoring port, the token and the CA.
              runbook: docs/operations/monitoring.md#alerts
      - alertname: HoldwaterServerUnreachable
        eval_time: 25h
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1, holdwater_cluster: c }
            exp_annotations:
              summary: n1 does not answer Prometheus
              description: Start the server, or check its monitoring port, the token and the CA.
              runbook: docs/operations/monitoring.md#alerts
          - exp_labels: { severity: critical, job: hw, instance: n2, holdwater_cluster: c }
            exp_annotations:
              summary: n2 does not answer Prometheus
              description: Start the server, or check its monitoring port, the token and the CA.
              runbook: docs/operations/monitoring.md#alerts

  - interval: 1m
    input_series:
      - series: 'holdwater_build_info{job="hw", instance="n1"}'
        values: _x5 1x80
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="disk_full", severity="critical"}'
        values: _x67 0x9
    alert_rule_test:
      - { alertname: HoldwaterFindingsMissing, eval_time: 64m }
      - alertname: HoldwaterFindingsMissing
        eval_time: 65m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 reports no findings, so most of its faults raise no alert
              description: Upgrade it, or use the rules of its release.
              runbook: docs/operations/maintenance.md#upgrade
      - { alertname: HoldwaterFindingsMissing, eval_time: 68m }

  - interval: 1m
    input_series:
      - series: 'nats_jetstream_server_store_failed_writes{job="hw", instance="n1"}'
        values: 7x4 900x20
      - series: 'nats_jetstream_server_store_failed_writes{job="hw", instance="n2"}'
        values: 7x4 9x20
    alert_rule_test:
      - { alertname: HoldwaterWritesRefused, eval_time: 5m }
      - alertname: HoldwaterWritesRefused
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n2 }
            exp_annotations:
              summary: n2 has refused a few writes
              description: A stream, account or disk was full for a moment. See failed_writes in /streamz.
              runbook: docs/operations/recovery.md#full-disk
      - { alertname: HoldwaterWritesRefused, eval_time: 12m }
      - { alertname: HoldwaterWritesFailing, eval_time: 5m }
      - alertname: HoldwaterWritesFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, instance: n1 }
            exp_annotations:
              summary: n1 refuses writes
              description: A stream, account or disk is full or has failed. See failed_writes in /streamz.
              runbook: docs/operations/recovery.md#full-disk
      - { alertname: HoldwaterWritesFailing, eval_time: 12m }

  # The disk of n2 stays as full as it is. That of n1 is enlarged at 21m.
  - interval: 1m
    input_series:
      - series: 'holdwater_disk_size_bytes{job="hw", instance="n1"}'
        values: 1000x20 9000x9
      - series: 'holdwater_disk_free_bytes{job="hw", instance="n1"}'
        values: 422-5x20 8300x9
      - series: 'holdwater_disk_size_bytes{job="hw", instance="n2"}'
        values: 1000x30
      - series: 'holdwater_disk_free_bytes{job="hw", instance="n2"}'
        values: 200x30
    alert_rule_test:
      - { alertname: HoldwaterDiskFilling, eval_time: 14m }
      - alertname: HoldwaterDiskFilling
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw, instance: n1 }
            exp_annotations:
              summary: The disk of n1 will be full in six hours
              description: Enlarge the volume, or remove data.
              runbook: docs/operations/recovery.md#full-disk
      - { alertname: HoldwaterDiskFilling, eval_time: 22m }

  # From 8m on the finding tells of it.
  - interval: 1m
    input_series:
      - series: 'holdwater_gateway_connected_servers{job="hw", instance="n1", peer_cluster="west"}'
        values: 3x4 0x9
      - series: 'holdwater_findings{job="hw", holdwater_cluster="c", instance="n1", kind="region_unreachable", severity="critical"}'
        values: 0x7 1x6
    alert_rule_test:
      - { alertname: HoldwaterRegionUnreachable, eval_time: 5m }
      - alertname: HoldwaterRegionUnreachable
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, job: hw, peer_cluster: west }
            exp_annotations:
              summary: Cluster west cannot be reached from another cluster
              description: Repair the network, or start its servers.
              runbook: docs/operations/regions.md#a-region-is-lost
      - { alertname: HoldwaterRegionUnreachable, eval_time: 9m }

  - interval: 1m
    input_series:
      - series: 'holdwater_build_info{job="hw", instance="n1", release="1", build="a"}'
        values: 1x126 stale
      - series: 'holdwater_build_info{job="hw", instance="n2", release="2", build="b"}'
        values: _x5 1x140
    alert_rule_test:
      - { alertname: HoldwaterMixedBuilds, eval_time: 124m }
      - alertname: HoldwaterMixedBuilds
        eval_time: 125m
        exp_alerts:
          - exp_labels: { severity: warning, job: hw }
            exp_annotations:
              summary: The servers run different builds
              description: Finish the upgrade. holdwater status shows the build of each server.
              runbook: docs/operations/maintenance.md#upgrade
      - { alertname: HoldwaterMixedBuilds, eval_time: 128m }

# Three pods with logins, S3, the console and backups, for the official Helm chart of NATS.
# docs/operations/containers.md has the commands, also for the Secret "holdwater".
container:
  image:
    repository: registry.example.com/holdwater # your build of packaging/Containerfile
    tag: latest
  env:
    APP_PASSWORD: {valueFrom: {secretKeyRef: {name: holdwater, key: APP_PASSWORD}}}
    SYS_PASSWORD: {valueFrom: {secretKeyRef: {name: holdwater, key: SYS_PASSWORD}}}
    ROUTE_PASSWORD: {valueFrom: {secretKeyRef: {name: holdwater, key: ROUTE_PASSWORD}}}
    MONITOR_TOKEN: {valueFrom: {secretKeyRef: {name: holdwater, key: MONITOR_TOKEN}}}
    # Encrypts the store and its backups. No restore works without it.
    STORE_KEY: {valueFrom: {secretKeyRef: {name: holdwater, key: STORE_KEY, optional: true}}}
    BACKUP_TO: {valueFrom: {secretKeyRef: {name: holdwater, key: BACKUP_TO}}}
    AWS_ENDPOINT_URL: {valueFrom: {secretKeyRef: {name: holdwater, key: AWS_ENDPOINT_URL}}}
    AWS_REGION: {valueFrom: {secretKeyRef: {name: holdwater, key: AWS_REGION}}}
    AWS_ACCESS_KEY_ID: {valueFrom: {secretKeyRef: {name: holdwater, key: AWS_ACCESS_KEY_ID}}}
    AWS_SECRET_ACCESS_KEY: {valueFrom: {secretKeyRef: {name: holdwater, key: AWS_SECRET_ACCESS_KEY}}}
    # For "holdwater status" and "holdwater key" in a pod.
    NATS_USER: sys
    NATS_PASSWORD: {valueFrom: {secretKeyRef: {name: holdwater, key: SYS_PASSWORD}}}
  merge:
    # The server refuses an empty key, so it gets the option only with one.
    command:
      - sh
      - -ec
      - echo "${STORE_KEY:+key = \$STORE_KEY}" >/var/run/nats/store-key.conf; exec holdwater "$@"
      - start
    # Six hours: /healthz also waits for rebuilds, and for replicas that catch up.
    startupProbe: {failureThreshold: 2160}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
  patch:
    - {op: add, path: /ports/-, value: {name: s3, containerPort: 9000}}

config:
  cluster:
    enabled: true
    replicas: 3
    merge:
      authorization: {user: route, password: << $ROUTE_PASSWORD >>}
  jetstream:
    enabled: true
    memoryStore:
      enabled: true
      maxSize: 256Mi
    fileStore:
      # The log needs room beside the messages (docs/internals/space.md). Change both sizes together.
      maxSize: 6Gi
      pvc:
        size: 10Gi
    merge:
      min_replicas: 3
      # The chart's own $include has no form for a file that the reloader's container may lack.
      cipher: << aes, include? '/var/run/nats/store-key.conf' >>
  merge:
    accounts:
      APP:
        jetstream: enabled
        users: [{user: app, password: << $APP_PASSWORD >>}]
      SYS:
        users: [{user: sys, password: << $SYS_PASSWORD >>}]
    system_account: SYS
    s3: {port: 9000}
    console: true
    # Prometheus needs this bearer token for /metrics on port 8222. The probes do not.
    monitor_auth: {token: << $MONITOR_TOKEN >>}
    backup: {to: << $BACKUP_TO >>, every: 15m, keep: 14d}

service:
  patch:
    - {op: add, path: /spec/ports/-, value: {name: s3, port: 9000, targetPort: s3, appProtocol: http}}

podTemplate:
  topologySpreadConstraints:
    kubernetes.io/hostname: {maxSkew: 1, whenUnsatisfiable: DoNotSchedule}
  merge:
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch

# Only where the Prometheus operator is installed.
extraResources:
  - $tplYamlSpread: |
      {{- if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1" }}
      - apiVersion: monitoring.coreos.com/v1
        kind: PodMonitor
        metadata:
          name: {{ include "nats.fullname" $ }}-metrics
          namespace: {{ include "nats.namespace" $ }}
        spec:
          selector:
            matchLabels: {{- include "nats.selectorLabels" $ | nindent 8 }}
          podMetricsEndpoints:
            - port: monitor
              authorization:
                credentials: {name: holdwater, key: MONITOR_TOKEN}
              # The alerts find a server that cannot be scraped by this label.
              relabelings:
                - {targetLabel: holdwater_cluster, replacement: {{ include "nats.fullname" $ | quote }}}
      {{- end }}

natsBox:
  container:
    env:
      NATS_USER: app
      NATS_PASSWORD: {valueFrom: {secretKeyRef: {name: holdwater, key: APP_PASSWORD}}}

# One pod without a login, in place of nats-server. For production, use values-cluster.yaml.
# Both are for the official Helm chart of NATS:
#   helm repo add nats https://nats-io.github.io/k8s/helm/charts/
#   helm install holdwater nats/nats --values packaging/helm/values.yaml
# The image is the one that packaging/Containerfile builds, in a registry of yours.
container:
  image:
    repository: registry.example.com/holdwater
    tag: latest

config:
  jetstream:
    enabled: true
    memoryStore:
      enabled: true
      maxSize: 256Mi
    fileStore:
      # The chart's default is the whole volume, but the log needs room beside the messages
      # (docs/internals/space.md). Change both sizes together.
      maxSize: 6Gi
      pvc:
        size: 10Gi
  monitor:
    enabled: true

# The server has /metrics itself: no exporter beside it.
promExporter:
  enabled: false
podTemplate:
  merge:
    metadata:
      # The alerts find a server that cannot be scraped by this label.
      labels:
        holdwater_cluster: holdwater
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8222"
        prometheus.io/path: /metrics
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch

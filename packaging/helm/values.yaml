# docs/operations/containers.md has the commands. Only the image is required.

# Your build of packaging/Containerfile, with a fixed tag or a digest.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # names of Secrets

# 3 to 7 servers, or 1 without replication. Before fewer are left, their replicas move to the others.
replicas: 3
# For a trial: the servers may share a node, and are then lost with it.
singleNode: false
# Lets an upgrade change the pods while one of them is down. Give it with --set, for that upgrade only.
forceRollout: false

# Of each server. The memory is both requested and the limit, and the server lives within it.
memory: 1Gi
cpu: 100m # requested, without a limit
storage:
  size: 10Gi # of new volumes; messages may take three quarters
  class: "" # the cluster's default

# A Secret of yours with APP_PASSWORD, SYS_PASSWORD, ROUTE_PASSWORD, MONITOR_TOKEN and STORE_KEY.
# Without it, the first pod makes one if it is missing, and the chart has a Role for that.
existingSecret: ""

# TLS on all ports. Give either a Secret or an issuer of cert-manager.
tls:
  secret: "" # with tls.crt, tls.key and ca.crt
  issuer: {} # such as {name: internal-ca, kind: ClusterIssuer}
  extraNames: [] # for the issuer: names besides those of the Services

# Give either an S3 bucket or a claim. Without both, there are no backups.
backup:
  to: "" # s3://bucket/prefix
  endpoint: "" # AWS by default
  region: ""
  ca: "" # the certificate of its CA, as PEM, if that is a private one
  secret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  claim: "" # a PersistentVolumeClaim that all pods can mount (ReadWriteMany)
  every: 15m
  keep: 14d

# Restores each empty volume from the backups before its server starts. Turn it off afterwards.
restore:
  enabled: false
  at: "" # a time such as "2026-12-01T09:00:00Z"; the last backup by default
  history: "" # if the restore lists several

# They are created if they are missing: see "Buckets" in docs/reference/configuration.md.
buckets: []
#  - {name: uploads}
#  - {name: settings, kind: kv, history: 5}

redis:
  databases: [] # the buckets that the user app selects as 0, 1 and so on; redis0 to redis15 by default

# Logins for applications, with the grants of "holdwater key create". The ConfigMap NAME-keys has their ids.
accessKeys: []
#  - name: shop
#    secret: {name: shop-login, key: secret}
#    bucket: ["uploads:rw"]
#    kv: ["settings:r"]
#    redis: [shop-cache]

# Each host gets a rule.
ingress:
  s3Host: ""
  consoleHost: ""
  className: ""
  tlsSecret: "" # for both hosts
  annotations: {}

# A PodMonitor and the alert rules, for the Prometheus operator.
prometheus:
  enabled: false
  labels: {} # those that its selectors ask for

# Only the servers reach each other's port 6222.
networkPolicy:
  enabled: true
  clients: [] # who reaches the other ports, as in a policy's "from"; everybody by default

# More top-level options of docs/reference/configuration.md. A block replaces the chart's block of that name.
extraConfig: ""

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# The name of the StatefulSet, the Service and the cluster; the release's name by default.
fullnameOverride: ""
# Keeps the names, volumes and Secret of an installation from the values of release 0.5.0: see docs/operations/containers.md#move-to-the-chart.
formerNames: false

# Three servers with logins, S3, Redis, the console and backups. See docs/operations/containers.md.
x-server: &server
  image: ${HOLDWATER_IMAGE:-holdwater}
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  environment: &environment
    APP_PASSWORD: ${APP_PASSWORD:?set it in .env}
    SYS_PASSWORD: ${SYS_PASSWORD:?set it in .env}
    ROUTE_PASSWORD: ${ROUTE_PASSWORD:?set it in .env}
    MONITOR_TOKEN: ${MONITOR_TOKEN:?set it in .env}
    # Encrypts the store and its backups. No restore works without it.
    STORE_KEY:
    # While a secret changes, its old value works too.
    PREV_APP_PASSWORD:
    PREV_SYS_PASSWORD:
    PREV_ROUTE_PASSWORD:
    PREV_STORE_KEY:
    # Created if they are missing: see "Buckets" in docs/reference/configuration.md.
    HOLDWATER_BUCKETS: |
      { name: uploads, kind: objects }
      { name: settings, kind: kv, history: 5 }
    # For backups that leave this machine: s3://bucket/prefix, and the four BACKUP_AWS variables.
    BACKUP_TO: ${BACKUP_TO:-/backup}
    # They have other names in .env, because Compose would prefer your shell's AWS variables.
    AWS_ENDPOINT_URL: ${BACKUP_AWS_ENDPOINT_URL:-}
    AWS_REGION: ${BACKUP_AWS_REGION:-}
    AWS_ACCESS_KEY_ID: ${BACKUP_AWS_ACCESS_KEY_ID:-}
    AWS_SECRET_ACCESS_KEY: ${BACKUP_AWS_SECRET_ACCESS_KEY:-}
  # Stricter than the image's own check: the server has joined the cluster and caught up.
  healthcheck:
    test: [CMD, holdwater, healthcheck, "http://127.0.0.1:8222/healthz"]

# The clients of Sentinel are told REDIS_ADVERTISE. For clients in containers, write n1:6379 and so on.
services:
  n1:
    <<: *server
    command: [-c, /etc/holdwater/cluster.conf, --name, n1]
    environment: { <<: *environment, REDIS_ADVERTISE: "127.0.0.1:6379" }
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:6379:6379", "127.0.0.1:8222:8222", "127.0.0.1:9000:9000"]
    volumes: ["./conf:/etc/holdwater:ro,z", "n1:/data", "backup:/backup", "work:/var/tmp"]
  n2:
    <<: *server
    command: [-c, /etc/holdwater/cluster.conf, --name, n2]
    environment: { <<: *environment, REDIS_ADVERTISE: "127.0.0.1:6380" }
    ports: ["127.0.0.1:4223:4222", "127.0.0.1:6380:6379", "127.0.0.1:8223:8222", "127.0.0.1:9001:9000"]
    volumes: ["./conf:/etc/holdwater:ro,z", "n2:/data", "backup:/backup", "work:/var/tmp"]
  n3:
    <<: *server
    command: [-c, /etc/holdwater/cluster.conf, --name, n3]
    environment: { <<: *environment, REDIS_ADVERTISE: "127.0.0.1:6381" }
    ports: ["127.0.0.1:4224:4222", "127.0.0.1:6381:6379", "127.0.0.1:8224:8222", "127.0.0.1:9002:9000"]
    volumes: ["./conf:/etc/holdwater:ro,z", "n3:/data", "backup:/backup", "work:/var/tmp"]

volumes:
  n1:
  n2:
  n3:
  backup:
  work: # for drills, and for the restore of a stream

# One server with logins, S3, Redis, the console and backups. See docs/operations/containers.md.
services:
  holdwater:
    image: ${HOLDWATER_IMAGE:-holdwater}
    restart: unless-stopped
    stop_grace_period: 1m
    read_only: true
    cap_drop: [ALL]
    environment:
      APP_PASSWORD: ${APP_PASSWORD:?set it in .env}
      SYS_PASSWORD: ${SYS_PASSWORD:?set it in .env}
      MONITOR_TOKEN: ${MONITOR_TOKEN:?set it in .env}
      # Encrypts the store and its backups. No restore works without it.
      STORE_KEY:
      # While a secret changes, its old value works too.
      PREV_APP_PASSWORD:
      PREV_SYS_PASSWORD:
      PREV_STORE_KEY:
      # The clients of Sentinel are told this address. For clients in containers, write holdwater:6379.
      REDIS_ADVERTISE: "127.0.0.1:6379"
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
    command: [-c, /etc/holdwater/single.conf, --name, holdwater]
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:6379:6379", "127.0.0.1:8222:8222", "127.0.0.1:9000:9000"]
    volumes: ["./conf:/etc/holdwater:ro,z", "data:/data", "backup:/backup", "work:/var/tmp"]

volumes:
  data:
  backup:
  work: # for drills, and for the restore of a stream

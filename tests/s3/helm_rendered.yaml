# What Helm rendered from values-cluster.yaml and values-restore.yaml of release 0.5.0. Such installations must keep working.
---
# Source: nats/templates/config-map.yaml
apiVersion: v1
data:
  nats.conf: |
    {
      "accounts": {
        "APP": {
          "jetstream": "enabled",
          "users": [
            {
              "password": $APP_PASSWORD,
              "user": "app"
            }
          ]
        },
        "SYS": {
          "users": [
            {
              "password": $SYS_PASSWORD,
              "user": "sys"
            }
          ]
        }
      },
      "backup": {
        "every": "15m",
        "keep": "14d",
        "to": $BACKUP_TO
      },
      "cluster": {
        "authorization": {
          "password": $ROUTE_PASSWORD,
          "user": "route"
        },
        "name": "holdwater-nats",
        "no_advertise": true,
        "port": 6222,
        "routes": [
          "nats://holdwater-nats-0.holdwater-nats-headless:6222",
          "nats://holdwater-nats-1.holdwater-nats-headless:6222",
          "nats://holdwater-nats-2.holdwater-nats-headless:6222"
        ]
      },
      "console": true,
      "http_port": 8222,
      "jetstream": {
        "cipher": aes, include? '/var/run/nats/store-key.conf',
        "max_file_store": 6Gi,
        "max_memory_store": 256Mi,
        "min_replicas": 3,
        "store_dir": "/data"
      },
      "lame_duck_duration": "30s",
      "lame_duck_grace_period": "10s",
      "monitor_auth": {
        "token": $MONITOR_TOKEN
      },
      "pid_file": "/var/run/nats/nats.pid",
      "port": 4222,
      "s3": {
        "port": 9000
      },
      "server_name": $SERVER_NAME,
      "system_account": "SYS"
    }
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: nats
    app.kubernetes.io/instance: holdwater
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: nats
    app.kubernetes.io/version: 2.14.2
    helm.sh/chart: nats-2.14.2
  name: holdwater-nats-config
---
# Source: nats/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: nats
    app.kubernetes.io/instance: holdwater
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: nats
    app.kubernetes.io/version: 2.14.2
    helm.sh/chart: nats-2.14.2
  name: holdwater-nats
spec:
  ports:
  - appProtocol: tcp
    name: nats
    port: 4222
    targetPort: nats
  - appProtocol: http
    name: s3
    port: 9000
    targetPort: s3
  selector:
    app.kubernetes.io/component: nats
    app.kubernetes.io/instance: holdwater
    app.kubernetes.io/name: nats
---
# Source: nats/templates/stateful-set.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: nats
    app.kubernetes.io/instance: holdwater
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: nats
    app.kubernetes.io/version: 2.14.2
    helm.sh/chart: nats-2.14.2
  name: holdwater-nats
spec:
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: nats
      app.kubernetes.io/instance: holdwater
      app.kubernetes.io/name: nats
  serviceName: holdwater-nats-headless
  template:
    metadata:
      annotations: null
      labels:
        app.kubernetes.io/component: nats
        app.kubernetes.io/instance: holdwater
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: nats
        app.kubernetes.io/version: 2.14.2
        helm.sh/chart: nats-2.14.2
    spec:
      containers:
      - args:
        - --config
        - /etc/nats-config/nats.conf
        command:
        - sh
        - -ec
        - echo "${STORE_KEY:+key = \$STORE_KEY}" >/var/run/nats/store-key.conf; exec
          holdwater "$@"
        - start
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: SERVER_NAME
          value: $(POD_NAME)
        - name: APP_PASSWORD
          valueFrom:
            secretKeyRef:
              key: APP_PASSWORD
              name: holdwater
        - name: AWS_ACCESS_KEY_ID
          valueFrom:
            secretKeyRef:
              key: AWS_ACCESS_KEY_ID
              name: holdwater
        - name: AWS_ENDPOINT_URL
          valueFrom:
            secretKeyRef:
              key: AWS_ENDPOINT_URL
              name: holdwater
        - name: AWS_REGION
          valueFrom:
            secretKeyRef:
              key: AWS_REGION
              name: holdwater
        - name: AWS_SECRET_ACCESS_KEY
          valueFrom:
            secretKeyRef:
              key: AWS_SECRET_ACCESS_KEY
              name: holdwater
        - name: BACKUP_TO
          valueFrom:
            secretKeyRef:
              key: BACKUP_TO
              name: holdwater
        - name: MONITOR_TOKEN
          valueFrom:
            secretKeyRef:
              key: MONITOR_TOKEN
              name: holdwater
        - name: NATS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: SYS_PASSWORD
              name: holdwater
        - name: NATS_USER
          value: sys
        - name: ROUTE_PASSWORD
          valueFrom:
            secretKeyRef:
              key: ROUTE_PASSWORD
              name: holdwater
        - name: STORE_KEY
          valueFrom:
            secretKeyRef:
              key: STORE_KEY
              name: holdwater
              optional: true
        - name: SYS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: SYS_PASSWORD
              name: holdwater
        image: registry.example.com/holdwater:latest
        lifecycle:
          preStop:
            exec:
              command:
              - nats-server
              - -sl=ldm=/var/run/nats/nats.pid
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz?js-enabled-only=true
            port: monitor
          initialDelaySeconds: 10
          periodSeconds: 30
          successThreshold: 1
          timeoutSeconds: 5
        name: nats
        ports:
        - containerPort: 4222
          name: nats
        - containerPort: 6222
          name: cluster
        - containerPort: 8222
          name: monitor
        - containerPort: 9000
          name: s3
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz?js-server-only=true
            port: monitor
          initialDelaySeconds: 10
          periodSeconds: 10
          successThreshold: 1
          timeoutSeconds: 5
        resources: {}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        startupProbe:
          failureThreshold: 2160
          httpGet:
            path: /healthz
            port: monitor
          initialDelaySeconds: 10
          periodSeconds: 10
          successThreshold: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /etc/nats-config
          name: config
        - mountPath: /var/run/nats
          name: pid
        - mountPath: /data
          name: holdwater-nats-js
      - args:
        - -pid
        - /var/run/nats/nats.pid
        - -config
        - /etc/nats-config/nats.conf
        image: natsio/nats-server-config-reloader:0.23.0
        name: reloader
        volumeMounts:
        - mountPath: /var/run/nats
          name: pid
        - mountPath: /etc/nats-config
          name: config
      enableServiceLinks: false
      initContainers:
      - args:
        - restore
        - -c
        - /etc/nats-config/nats.conf
        - --if-empty
        command:
        - sh
        - -ec
        - echo "${STORE_KEY:+key = \$STORE_KEY}" >/var/run/nats/store-key.conf; exec
          holdwater "$@"
        - start
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: SERVER_NAME
          value: $(POD_NAME)
        - name: APP_PASSWORD
          valueFrom:
            secretKeyRef:
              key: APP_PASSWORD
              name: holdwater
        - name: AWS_ACCESS_KEY_ID
          valueFrom:
            secretKeyRef:
              key: AWS_ACCESS_KEY_ID
              name: holdwater
        - name: AWS_ENDPOINT_URL
          valueFrom:
            secretKeyRef:
              key: AWS_ENDPOINT_URL
              name: holdwater
        - name: AWS_REGION
          valueFrom:
            secretKeyRef:
              key: AWS_REGION
              name: holdwater
        - name: AWS_SECRET_ACCESS_KEY
          valueFrom:
            secretKeyRef:
              key: AWS_SECRET_ACCESS_KEY
              name: holdwater
        - name: BACKUP_TO
          valueFrom:
            secretKeyRef:
              key: BACKUP_TO
              name: holdwater
        - name: MONITOR_TOKEN
          valueFrom:
            secretKeyRef:
              key: MONITOR_TOKEN
              name: holdwater
        - name: NATS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: SYS_PASSWORD
              name: holdwater
        - name: NATS_USER
          value: sys
        - name: ROUTE_PASSWORD
          valueFrom:
            secretKeyRef:
              key: ROUTE_PASSWORD
              name: holdwater
        - name: STORE_KEY
          valueFrom:
            secretKeyRef:
              key: STORE_KEY
              name: holdwater
              optional: true
        - name: SYS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: SYS_PASSWORD
              name: holdwater
        image: registry.example.com/holdwater:latest
        name: restore
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - mountPath: /etc/nats-config
          name: config
        - mountPath: /var/run/nats
          name: pid
        - mountPath: /data
          name: holdwater-nats-js
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: nats
            app.kubernetes.io/instance: holdwater
            app.kubernetes.io/name: nats
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: holdwater-nats-config
        name: config
      - emptyDir: {}
        name: pid
  volumeClaimTemplates:
  - metadata:
      name: holdwater-nats-js
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
# Source: nats/templates/extra-resources.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: holdwater-nats-metrics
  namespace: default
spec:
  podMetricsEndpoints:
  - authorization:
      credentials:
        key: MONITOR_TOKEN
        name: holdwater
    port: monitor
    relabelings:
    - replacement: holdwater-nats
      targetLabel: holdwater_cluster
  selector:
    matchLabels:
      app.kubernetes.io/component: nats
      app.kubernetes.io/instance: holdwater
      app.kubernetes.io/name: nats

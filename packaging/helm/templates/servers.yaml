{{- $name := include "holdwater.name" . }}
{{- $tls := include "holdwater.tlsSecret" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty $tls) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-headless
  # A server gets ready only with a majority, so all start together. A rollout still takes one at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "holdwater.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "holdwater.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "holdwater.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "holdwater.pod" . | nindent 6 }}
      # This is longer than the configuration's lame_duck_delay and lame_duck_duration together.
      terminationGracePeriodSeconds: 330
      {{- if not .Values.singleNode }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "holdwater.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # not every cluster has zones
          labelSelector:
            matchLabels: {{- include "holdwater.selector" . | nindent 14 }}
      {{- if .Values.restore.enabled }}
      initContainers:
        - name: restore
          {{- include "holdwater.serverContainer" . | nindent 10 }}
          args:
            - restore
            - -c
            - /etc/holdwater/holdwater.conf
            - --if-empty
            {{- range $flag, $text := pick .Values.restore "at" "history" }}
            {{- if $text }}
            - {{ printf "--%s=%s" $flag $text | quote }}
            {{- end }}
            {{- end }}
      {{- end }}
      containers:
        - name: holdwater
          {{- include "holdwater.serverContainer" . | nindent 10 }}
          args: [-c, /etc/holdwater/holdwater.conf]
          ports:
            - {name: nats, containerPort: 4222}
            - {name: cluster, containerPort: 6222}
            - {name: redis, containerPort: 6379}
            - {name: monitor, containerPort: 8222}
            - {name: s3, containerPort: 9000}
          # It holds up a rollout until the server has caught up, for six hours at most. A command shows its reason in the events.
          startupProbe:
            exec: {command: [holdwater, healthcheck, "{{ lower $scheme }}://127.0.0.1:8222/healthz"]}
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 10800
          readinessProbe:
            httpGet: {path: "/healthz?js-server-only=true", port: monitor, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: "/healthz?js-enabled-only=true", port: monitor, scheme: {{ $scheme }}}
            periodSeconds: 30
            timeoutSeconds: 10
          lifecycle:
            preStop:
              exec: {command: [holdwater, --signal, ldm=1]}
      volumes:
        - name: config
          configMap: {name: {{ $name }}-conf}
        - name: work # for drills, and for the restore of a stream
          emptyDir: {}
        {{- with $tls }}
        - name: certificate
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.backup.claim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: {{ include "holdwater.dataVolume" . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "holdwater.selector" . | nindent 6 }}
{{- end }}

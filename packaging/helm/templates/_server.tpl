{{/* The template of the servers' pods. Any change of it causes a rollout. */}}
{{- define "holdwater.serverPod" -}}
{{- $name := include "holdwater.name" . }}
{{- $tls := include "holdwater.tlsSecret" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty $tls) -}}
metadata:
  labels: {{- include "holdwater.selector" . | nindent 4 }}
  annotations:
    checksum/config: {{ include "holdwater.config" . | sha256sum | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "holdwater.pod" . | nindent 2 }}
  {{- if include "holdwater.makesSecret" . }}
  serviceAccountName: {{ $name }}
  serviceAccount: {{ $name }} # Kubernetes copies it, and would keep the copy when the line above goes
  {{- end }}
  # A server that the majority needs waits up to a day before it stops.
  terminationGracePeriodSeconds: 86400
  {{- if not .Values.singleNode }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "holdwater.selector" . | nindent 14 }}
  {{- end }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway # not every cluster has zones
      labelSelector:
        matchLabels: {{- include "holdwater.selector" . | nindent 10 }}
  {{- if .Values.restore.enabled }}
  initContainers:
    - name: restore
      {{- include "holdwater.serverContainer" . | nindent 6 }}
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
  {{- else if include "holdwater.makesSecret" . }}
  initContainers:
    - {{- include "holdwater.scriptContainer" (list . "make-secret") | nindent 6 }}
        - {name: DATA, value: /data}
        - {name: SECRET, value: {{ include "holdwater.secret" . | quote }}}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: STORE_KEY
          valueFrom: {secretKeyRef: {name: {{ include "holdwater.secret" . | quote }}, key: STORE_KEY, optional: true}}
      volumeMounts:
        - {name: account, mountPath: /run/account, readOnly: true}
        - {name: {{ include "holdwater.dataVolume" . }}, mountPath: /data, readOnly: true}
  {{- end }}
  containers:
    - name: holdwater
      {{- include "holdwater.serverContainer" . | nindent 6 }}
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
        terminationGracePeriodSeconds: 330 # more than lame_duck_delay and lame_duck_duration together
      readinessProbe:
        httpGet: {path: "/healthz?js-server-only=true", port: monitor, scheme: {{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 5
      livenessProbe:
        httpGet: {path: "/healthz?js-enabled-only=true", port: monitor, scheme: {{ $scheme }}}
        periodSeconds: 30
        timeoutSeconds: 10
        terminationGracePeriodSeconds: 330
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - -c
              - |
                {{- .Files.Get "scripts/stop.sh" | trim | nindent 16 }}
              - stop
              - {{ lower $scheme }}
              - {{ include "holdwater.podDomain" . }}
              - {{ $name }}-ready.{{ .Release.Namespace }}.svc
  volumes:
    - name: config
      configMap: {name: {{ $name }}-conf}
    - name: work # for drills, and for the restore of a stream
      emptyDir: {}
    {{- if include "holdwater.makesSecret" . }}
    {{- include "holdwater.accountVolume" . | nindent 4 }}
    {{- end }}
    {{- with $tls }}
    - name: certificate
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.backup.claim }}
    - name: backup
      persistentVolumeClaim: {claimName: {{ quote . }}}
    {{- end }}
{{- end }}

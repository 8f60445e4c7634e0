{{/* What the pods of the servers and of the Jobs have in common. */}}
{{- define "holdwater.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdwater.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The server's container and that of the restore differ only in what follows this. */}}
{{- define "holdwater.serverContainer" -}}
{{ include "holdwater.container" . }}
resources:
  requests: {cpu: {{ .Values.cpu | quote }}, memory: {{ .Values.memory }}}
  limits: {memory: {{ .Values.memory }}}
envFrom:
  - secretRef: {name: {{ include "holdwater.secret" . | quote }}}
  {{- with .Values.backup.secret }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - {name: HOLDWATER_CONFIG, value: /etc/holdwater/holdwater.conf}
volumeMounts:
  - {name: config, mountPath: /etc/holdwater, readOnly: true}
  - {name: {{ include "holdwater.dataVolume" . }}, mountPath: /data}
  - {name: work, mountPath: /var/tmp}
  {{- if include "holdwater.tlsSecret" . }}
  - {name: certificate, mountPath: /etc/holdwater-tls, readOnly: true}
  {{- end }}
  {{- if .Values.backup.claim }}
  - {name: backup, mountPath: /backup}
  {{- end }}
{{- end }}

{{/* A Job does not read the configuration, so that a rollback works when the configuration is wrong. */}}
{{- define "holdwater.jobContainer" -}}
{{- $tls := include "holdwater.tlsSecret" . -}}
{{ include "holdwater.container" . }}
resources:
  requests: {cpu: 10m, memory: 128Mi}
  limits: {memory: 128Mi}
env:
  - {name: NATS_URL, value: "{{ if $tls }}tls{{ else }}nats{{ end }}://{{ include "holdwater.host" . }}:4222"}
  - {name: NATS_USER, value: sys}
  - name: NATS_PASSWORD
    valueFrom: {secretKeyRef: {name: {{ include "holdwater.secret" . | quote }}, key: SYS_PASSWORD}}
  {{- if $tls }}
  - {name: NATS_CA, value: /run/holdwater/ca.crt}
  {{- end }}
volumeMounts:
  - {name: secrets, mountPath: /run/holdwater, readOnly: true}
{{- end }}

{{/* The volume of a Job. More sources may follow. */}}
{{- define "holdwater.jobVolume" -}}
- name: secrets
  projected:
    defaultMode: 0440
    sources:
      {{- with include "holdwater.tlsSecret" . }}
      - secret: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}

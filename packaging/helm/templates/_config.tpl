{{/* The servers' configuration. It is the same for each size of a cluster, so that scaling restarts no server. */}}
{{- define "holdwater.config" -}}
{{- $name := include "holdwater.name" . }}
{{- $hasTls := include "holdwater.tlsSecret" . }}
{{- $isCluster := gt (int .Values.replicas) 1 }}
{{- $tls := `tls { cert_file: "/etc/holdwater-tls/tls.crt", key_file: "/etc/holdwater-tls/tls.key", ca_file: "/etc/holdwater-tls/ca.crt" }` -}}
server_name: $POD_NAME
port: 4222
{{- if $hasTls }}
{{ $tls }}
watch_certificates: true
{{- end }}
s3 {
  port: 9000
  {{- if $hasTls }}
  {{ $tls }}
  {{- end }}
}
redis {
  port: 6379
  {{- with .Values.redis.databases }}
  databases: {{ toJson . }}
  {{- end }}
  {{- if $hasTls }}
  {{ $tls }}
  {{- end }}
}

{{ if $hasTls }}https_port{{ else }}http_port{{ end }}: 8222
monitor_auth { token: $MONITOR_TOKEN }
console: on
{{- with .Values.ingress.consoleHost }}
console_hosts: [{{ quote . }}]
{{- end }}

accounts {
  APP { jetstream: enabled, users: [{ user: app, password: $APP_PASSWORD, prev_password: $PREV_APP_PASSWORD? }] }
  SYS { users: [{ user: sys, password: $SYS_PASSWORD, prev_password: $PREV_SYS_PASSWORD? }] }
}
system_account: SYS

# The ports stay open until the Service has dropped the pod. Then running uploads get five minutes.
lame_duck_delay: "5s"
lame_duck_grace_period: "2s"
lame_duck_duration: "5m"

jetstream {
  store_dir: "/data"
  cipher: aes
  key: $STORE_KEY{{ if .Values.formerNames }}?{{ end }}
  prev_key: $PREV_STORE_KEY?
  {{- if $isCluster }}
  min_replicas: 3
  {{- end }}
}
{{- if $isCluster }}

cluster {
  name: {{ quote $name }}
  port: 6222
  # No advertise: the servers tell each other their addresses, as DNS has a restarted pod's old one for a while.
  no_advertise: true
  authorization { user: route, password: $ROUTE_PASSWORD, prev_password: $PREV_ROUTE_PASSWORD? }
  routes: [
    {{- range until 3 }}
    "nats://{{ $name }}-{{ . }}.{{ include "holdwater.podDomain" $ }}:6222"
    {{- end }}
  ]
  {{- if $hasTls }}
  {{ $tls }}
  {{- end }}
}
{{- end }}
{{- if include "holdwater.hasBackups" . }}
{{- with .Values.backup }}

backup {
  to: {{ if .claim }}"/backup"{{ else if .to }}{{ quote .to }}{{ else }}$BACKUP_TO{{ end }}
  {{- if .ca }}
  ca_file: "/etc/holdwater/backup-ca.pem"
  {{- end }}
  {{- range $option, $text := pick . "endpoint" "region" "every" "keep" }}
  {{- if $text }}
  {{ $option }}: {{ quote $text }}
  {{- end }}
  {{- end }}
}
{{- end }}
{{- end }}
{{- with .Values.buckets }}

buckets: [
  {{- range . }}
  {{ toRawJson . }}
  {{- end }}
]
{{- end }}
{{- with .Values.extraConfig }}

{{ . }}
{{- end }}
{{- end }}

{{/* A cluster from the values of release 0.5.0 has the target of its backups in its Secret. */}}
{{- define "holdwater.hasBackups" -}}
{{- if or .Values.backup.to .Values.backup.claim (and .Values.formerNames (gt (int .Values.replicas) 1)) }}true{{ end }}
{{- end }}

{{- if .Values.prometheus.enabled }}
{{- $name := include "holdwater.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-metrics
  {{- include "holdwater.metadata" . | nindent 2 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "holdwater.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: monitor
      authorization:
        credentials: {name: {{ include "holdwater.secret" . | quote }}, key: MONITOR_TOKEN}
      {{- with include "holdwater.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "holdwater.host" $ }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
      {{- end }}
      # The alerts find a server that cannot be scraped by this label.
      relabelings:
        - {targetLabel: holdwater_cluster, replacement: {{ quote $name }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}

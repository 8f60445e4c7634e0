apiVersion: v1
kind: ConfigMap
metadata:
  {{- /* Pods that have not yet moved to this chart still mount NAME-config, and must not get this file in its place. */}}
  name: {{ include "holdwater.name" . }}-conf
  {{- include "holdwater.metadata" . | nindent 2 }}
data:
  holdwater.conf: |
    {{- include "holdwater.config" . | nindent 4 }}
  {{- with .Values.backup.ca }}
  backup-ca.pem: {{ quote . }}
  {{- end }}

{{- /* A hook is no part of the release, so no upgrade, rollback or uninstall touches this Secret. */}}
{{- $name := include "holdwater.secret" . }}
{{- if not (or .Values.existingSecret .Values.formerNames (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- if or .Values.restore.enabled (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) }}
{{- fail (printf "the data needs its encryption key: create the Secret %s from your copy, or set existingSecret" $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install
data:
  {{- range list "APP_PASSWORD" "SYS_PASSWORD" "ROUTE_PASSWORD" "MONITOR_TOKEN" "STORE_KEY" }}
  {{ . }}: {{ randBytes 32 | sha256sum | b64enc }}
  {{- end }}
{{- end }}

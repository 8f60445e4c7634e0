{{- /* The Job removes the servers for which this revision has no pod. If it fails, Helm changes nothing.
       An upgrade has it only when it scales down, so that other upgrades also work on a cluster that is down.
       A rollback always has it, because Helm does not render a revision again. */}}
{{- $name := include "holdwater.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- $end := max 7 $running | int }}
{{- if and (gt $replicas 1) (lt $replicas $end) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  {{- include "holdwater.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if gt $running $replicas }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "holdwater.jobSelector" . | nindent 8 }}
    spec:
      {{- include "holdwater.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: remove-server
          {{- include "holdwater.jobContainer" . | nindent 10 }}
          args:
            - remove-server
            - --force
            - --if-member
            {{- range untilStep $replicas $end 1 }}
            - {{ $name }}-{{ . }}
            {{- end }}
      volumes: {{- include "holdwater.jobVolume" . | nindent 8 }}
{{- end }}

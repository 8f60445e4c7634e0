{{- if .Values.accessKeys }}
{{- $name := include "holdwater.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-keys
  {{- include "holdwater.metadata" . | nindent 2 }}
data:
  {{- range .Values.accessKeys }}
  {{ quote .name }}: {{ include "holdwater.keyId" .name }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-keys
  {{- include "holdwater.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # A container fails and is started again until the cluster has a meta leader.
  backoffLimit: {{ len .Values.accessKeys | mul 8 }}
  template:
    metadata:
      labels: {{- include "holdwater.jobSelector" . | nindent 8 }}
    spec:
      {{- include "holdwater.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        {{- range $key := .Values.accessKeys }}
        - name: key-{{ .name }}
          {{- include "holdwater.jobContainer" $ | nindent 10 }}
          args:
            - key
            - set
            - {{ quote .name }}
            - --id={{ include "holdwater.keyId" .name }}
            - --secret-file=/run/holdwater/keys/{{ .name }}
            - --keep={{ .keep | default "1h" }}
            {{- range $flag := list "kv" "bucket" "stream" "pub" "sub" "redis" }}
            {{- range get $key $flag | default list }}
            - {{ printf "--%s=%s" $flag . | replace "$" "$$" | quote }}
            {{- end }}
            {{- end }}
        {{- end }}
      volumes: {{- include "holdwater.jobVolume" . | nindent 8 }}
              {{- range .Values.accessKeys }}
              - secret: {name: {{ quote .secret.name }}, items: [{key: {{ quote .secret.key }}, path: keys/{{ .name }}}]}
              {{- end }}
{{- end }}

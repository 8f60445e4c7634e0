{{- $name := include "holdwater.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
  annotations:
    checksum/pods: {{ include "holdwater.serverPod" . | sha256sum | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-headless
  # A server gets ready only with a majority, so all start together. A rollout still takes one at a time: see scripts/stop.sh.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "holdwater.selector" . | nindent 6 }}
  template: {{- include "holdwater.serverPod" . | nindent 4 }}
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

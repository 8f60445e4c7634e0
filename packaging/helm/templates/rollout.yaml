{{- /* What an upgrade does about pods that are down. A tool that only renders the chart sees no pods. */}}
{{- $name := include "holdwater.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and $live (ne (dig "metadata" "annotations" "checksum/pods" "" $live) (include "holdwater.serverPod" . | sha256sum)) }}
{{- $down := list }}
{{- $stuck := dict }}
{{- range min $live.spec.replicas .Values.replicas | int | until }}
  {{- $podName := printf "%s-%d" $name . }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
  {{- $isLeaving := dig "metadata" "deletionTimestamp" "" $pod }}
  {{- $isReady := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True") (not $isLeaving)) }}
  {{- end }}
  {{- if not $isReady }}
    {{- $down = append $down $podName }}
    {{- if and $pod (not $isLeaving) }}{{ $_ := set $stuck $podName $pod.metadata.uid }}{{ end }}
  {{- else if and $down (not $.Values.forceRollout) }}
    {{- fail (printf "the rollout would stop %s while %s is not ready, and the cluster could lose its majority. Wait until all pods are ready. If this upgrade is the cure, add --set forceRollout=true" $podName (first $down)) }}
  {{- end }}
{{- end }}

{{- /* Kubernetes does not replace such a pod while one with a higher number is not ready, and 1.35.0 to 1.35.3 never do.
       Helm creates the Job after it has changed the StatefulSet, so the pods come back with the new values. */}}
{{- if $stuck }}
{{- $account := printf "%s-replace" $name }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" (keys $stuck | sortAlpha) "verbs" (list "delete") }}
{{- include "holdwater.account" (list . $account $rule) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $account }}-{{ .Release.Revision }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  template:
    metadata:
      labels: {{- include "holdwater.jobSelector" . | nindent 8 }}
    spec:
      {{- include "holdwater.pod" . | nindent 6 }}
      serviceAccountName: {{ $account }}
      restartPolicy: OnFailure
      containers:
        - {{- include "holdwater.scriptContainer" (list . "replace-pods") | nindent 10 }}
          args:
            {{- range $pod, $uid := $stuck }}
            - {{ $pod }}/{{ $uid }}
            {{- end }}
          volumeMounts:
            - {name: account, mountPath: /run/account, readOnly: true}
      volumes: {{- include "holdwater.accountVolume" . | nindent 8 }}
{{- end }}
{{- end }}

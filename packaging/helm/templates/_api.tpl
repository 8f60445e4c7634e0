{{/* What a script needs to call the Kubernetes API. */}}

{{/* A ServiceAccount with one rule. The arguments are the chart's context, the name and the rule. */}}
{{- define "holdwater.account" }}
{{- $top := index . 0 }}
{{- $name := index . 1 }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" $top | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" $top | nindent 2 }}
rules: [{{ index . 2 | toJson }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" $top | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $top.Release.Namespace | quote }}}]
{{- end }}

{{- define "holdwater.accountVolume" -}}
- name: account
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end }}

{{/* The arguments are the chart's context and the script's name. More variables may follow. */}}
{{- define "holdwater.scriptContainer" -}}
{{- $top := index . 0 }}
{{- $name := index . 1 -}}
name: {{ $name }}
{{ include "holdwater.container" $top }}
resources:
  requests: {cpu: 10m, memory: 64Mi}
  limits: {memory: 64Mi}
command:
  - sh
  - -c
  - |
    {{- print ($top.Files.Get "scripts/ask-api.sh") ($top.Files.Get (printf "scripts/%s.sh" $name)) | trim | nindent 4 }}
  - {{ $name }}
env:
  - {name: API, value: "https://kubernetes.default.svc/api/v1/namespaces/{{ $top.Release.Namespace }}"}
  - {name: ACCOUNT, value: /run/account}
{{- end }}

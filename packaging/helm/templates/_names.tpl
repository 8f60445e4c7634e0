{{- define "holdwater.name" -}}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else if and .Values.formerNames (not (contains "nats" .Release.Name)) }}{{ .Release.Name }}-nats
{{- else }}{{ .Release.Name }}{{ end }}
{{- end }}

{{/* The host name of the Service, which a certificate must have. */}}
{{- define "holdwater.host" -}}
{{ include "holdwater.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain in which each pod has a host name. */}}
{{- define "holdwater.podDomain" -}}
{{ include "holdwater.name" . }}-headless.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "holdwater.secret" -}}
{{ .Values.existingSecret | default (ternary "holdwater" (include "holdwater.name" .) .Values.formerNames) }}
{{- end }}

{{- define "holdwater.makesSecret" -}}
{{- if not (or .Values.existingSecret .Values.formerNames) }}true{{ end }}
{{- end }}

{{/* The Secret with the certificate. It is empty without TLS. */}}
{{- define "holdwater.tlsSecret" -}}
{{- if .Values.tls.issuer }}{{ include "holdwater.name" . }}-tls{{ else }}{{ .Values.tls.secret }}{{ end }}
{{- end }}

{{- define "holdwater.dataVolume" -}}
{{- if .Values.formerNames }}{{ include "holdwater.name" . }}-js{{ else }}data{{ end }}
{{- end }}

{{/* The id of the access key with this name. It stays the same in each installation. */}}
{{- define "holdwater.keyId" -}}
HWK{{ sha256sum . | b32enc | trunc 17 }}
{{- end }}

{{/* The selector of a StatefulSet cannot change, so an installation that has moved here keeps its labels. */}}
{{- define "holdwater.selector" -}}
app.kubernetes.io/name: {{ ternary "nats" "holdwater" .Values.formerNames }}
app.kubernetes.io/component: {{ ternary "nats" "server" .Values.formerNames }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdwater.jobSelector" -}}
app.kubernetes.io/name: holdwater
app.kubernetes.io/component: job
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The namespace and the labels of a resource. More labels may follow. */}}
{{- define "holdwater.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  app.kubernetes.io/name: holdwater
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

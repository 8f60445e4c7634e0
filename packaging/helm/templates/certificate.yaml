{{- if .Values.tls.issuer }}
{{- $name := include "holdwater.name" . }}
{{- $host := include "holdwater.host" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  secretName: {{ include "holdwater.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuer }}
  # A server that dials another shows the same certificate.
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames:
    - {{ $host }}
    - {{ $host }}.cluster.local
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}
    - "*.{{ include "holdwater.podDomain" . }}"
    {{- range .Values.tls.extraNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}

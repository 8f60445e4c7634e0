{{- $name := include "holdwater.name" . }}
{{- $http := ternary "http" "https" (empty (include "holdwater.tlsSecret" .)) }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  selector: {{- include "holdwater.selector" . | nindent 4 }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
    - {name: redis, port: 6379, targetPort: redis, appProtocol: tcp}
    - {name: monitor, port: 8222, targetPort: monitor, appProtocol: {{ $http }}}
    - {name: s3, port: 9000, targetPort: s3, appProtocol: {{ $http }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the servers must find each other to get ready
  selector: {{- include "holdwater.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 6222, targetPort: cluster, appProtocol: tcp}
---
# A server that is told to stop looks up this name, to learn whether any pod stays.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- include "holdwater.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 6222, targetPort: cluster, appProtocol: tcp}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "holdwater.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6222}, {port: 8222}]
      from:
        - podSelector:
            matchLabels: {{- include "holdwater.selector" . | nindent 14 }}
    - ports: [{port: 4222}]
      from:
        - podSelector:
            matchLabels: {{- include "holdwater.jobSelector" . | nindent 14 }}
    - ports: [{port: 4222}, {port: 6379}, {port: 8222}, {port: 9000}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- with .Values.ingress }}
{{- if or .s3Host .consoleHost }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  {{- include "holdwater.metadata" $ | nindent 2 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - secretName: {{ quote .tlsSecret }}
      hosts: {{ list .s3Host .consoleHost | compact | toJson }}
  {{- end }}
  rules:
    {{- range $port, $host := dict "s3" .s3Host "monitor" .consoleHost }}
    {{- if $host }}
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ $name }}, port: {name: {{ $port }}}}}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}

{{- /* These refusals come before Helm changes anything. The schema has those that concern one value. */}}

{{- /* Kubernetes stores a size in the largest unit that keeps it a whole number: 1024Gi as 1Ti. */}}
{{- define "holdwater.bytes" }}
  {{- $number := regexFind "^[0-9]+" . }}
  {{- $unit := trimPrefix $number . }}
  {{- $bytes := int64 $number }}
  {{- range trimSuffix "i" $unit | upper | get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) | int | until }}
    {{- $bytes = mul $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
  {{- end }}
  {{- $bytes }}
{{- end }}

{{- $name := include "holdwater.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) }}
  {{- fail (printf "%q cannot name the Services and Jobs: set fullnameOverride to at most 45 letters, digits and dashes" $name) }}
{{- end }}
{{- if and .Values.tls.secret .Values.tls.issuer }}
  {{- fail "give tls.secret or tls.issuer, not both" }}
{{- end }}
{{- if and .Values.tls.extraNames (not .Values.tls.issuer) }}
  {{- fail "tls.extraNames needs tls.issuer" }}
{{- end }}
{{- with .Values.backup }}
  {{- if and .to .claim }}
    {{- fail "give backup.to or backup.claim, not both" }}
  {{- else if and (not .to) (or .endpoint .region .ca .secret) }}
    {{- fail "backup.endpoint, backup.region, backup.ca and backup.secret need backup.to" }}
  {{- else if and .to (not (or .secret $.Values.existingSecret $.Values.formerNames)) }}
    {{- fail "backup.to needs backup.secret, with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" }}
  {{- end }}
{{- end }}
{{- if and .Values.restore.enabled (not (include "holdwater.hasBackups" .)) }}
  {{- fail "restore.enabled needs backup.to or backup.claim" }}
{{- end }}
{{- if and .Values.restore.enabled (include "holdwater.makesSecret" .) (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
  {{- fail (printf "the data needs its encryption key: create the Secret %s from your copy, or set existingSecret" $name) }}
{{- end }}
{{- $seen := dict }}
{{- range .Values.accessKeys }}
  {{- if hasKey $seen .name }}
    {{- fail (printf "accessKeys has %s twice" .name) }}
  {{- else if not (or .kv .bucket .stream .pub .sub .redis) }}
    {{- fail (printf "the access key %s has no grant" .name) }}
  {{- end }}
  {{- $_ := set $seen .name true }}
{{- end }}

{{- $databases := .Values.redis.databases | default list }}
{{- if not $databases }}
  {{- range until 16 }}
    {{- $databases = append $databases (printf "redis%d" .) }}
  {{- end }}
{{- end }}
{{- range .Values.accessKeys }}
  {{- $databases = concat $databases (.redis | default list) }}
{{- end }}
{{- range .Values.buckets }}
  {{- if eq (.kind | default "") "kv" }}
    {{- $databases = without $databases .name }}
  {{- end }}
{{- end }}
{{- range .Values.buckets }}
  {{- if and (has .name $databases) (not (or .kind .versions .public)) }}
    {{- fail (printf "%s is a Redis database, but buckets declares it as a bucket of objects: add kind: kv to give its settings to the database, or kind: objects for a second bucket" .name) }}
  {{- end }}
{{- end }}

{{- if and .Release.IsUpgrade (not .Values.formerNames) }}
  {{- $former := include "holdwater.name" (dict "Release" .Release "Values" (dict "formerNames" true)) }}
  {{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $former | dig "spec" "selector" "matchLabels" dict | list }}
    {{- if and (eq (get . "app.kubernetes.io/name") "nats") (eq (get . "app.kubernetes.io/instance") $.Release.Name) }}
      {{- fail "this installation began with the values of release 0.5.0: set formerNames, or its servers would start empty" }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $claim := (first .spec.volumeClaimTemplates).spec }}
  {{- $hasSize := eq (include "holdwater.bytes" $claim.resources.requests.storage) (include "holdwater.bytes" $.Values.storage.size) }}
  {{- if or (not $hasSize) (ne ($claim.storageClassName | default "") $.Values.storage.class) }}
    {{- fail (printf "a StatefulSet's storage is fixed, and this one has size %s and class %q. To enlarge the volumes, see \"More space\" in docs/operations/containers.md" $claim.resources.requests.storage ($claim.storageClassName | default "")) }}
  {{- end }}
  {{- if and (gt (int .spec.replicas) 0) (ne (eq (int .spec.replicas) 1) (eq (int $.Values.replicas) 1)) }}
    {{- fail (printf "replicas cannot change between 1 and a cluster, and the StatefulSet has %d" (int .spec.replicas)) }}
  {{- end }}
  {{- $hadTls := false }}
  {{- range .spec.template.spec.volumes }}
    {{- $hadTls = or $hadTls (eq .name "certificate") }}
  {{- end }}
  {{- if and (gt (int .spec.replicas) 1) (ne $hadTls (not (empty (include "holdwater.tlsSecret" $)))) }}
    {{- fail "servers with and without TLS cannot form a cluster. Run helm uninstall, which keeps the volumes and the Secret, and install again" }}
  {{- end }}
{{- end }}

{{- /* No rendering has the Secret: see scripts/make-secret.sh. So no upgrade, rollback, uninstall or sync touches it.
       The pods may create Secrets, but not read, change or delete any. The server's container does not get the token. */}}
{{- if include "holdwater.makesSecret" . }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") }}
{{- include "holdwater.account" (list . (include "holdwater.name" .) $rule) }}
{{- end }}

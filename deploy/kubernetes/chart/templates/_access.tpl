{{/*
The Secret whose key "password" is root's initial password, or "" if the chart does not enable authentication.

By default, a new release generates the password beside the cluster secret. Any other release must
choose, because enabling authentication would lock its clients out.
*/}}
{{- define "kvorum.root" -}}
{{- if .Values.root -}}
  {{- .Values.root -}}
{{- else if not .Values.allowAnonymous -}}
  {{- $live := dict -}}
  {{- if not .Values.secret -}}
    {{- $live = lookup "v1" "Secret" .Release.Namespace (include "kvorum.name" .) -}}
  {{- end -}}
  {{- if dig "data" "password" "" $live -}}
    {{- include "kvorum.name" . -}}
  {{- else if .Values.tls.clients -}}
  {{- else if or .Values.secret $live -}}
    {{- fail "choose who may connect: set root to a Secret with root's password in the key \"password\", or set allowAnonymous=true to admit every pod without a login. To secure a cluster that is open, upgrade with allowAnonymous=true first, and set root in a second upgrade" -}}
  {{- else -}}
    {{- include "kvorum.name" . -}}
  {{- end -}}
{{- end -}}
{{- end }}

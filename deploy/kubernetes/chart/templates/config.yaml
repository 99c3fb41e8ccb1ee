{{- $name := include "kvorum.name" . -}}
{{- $tokens := .Values.tokens | default dict -}}
{{- $issuers := $tokens.issuers | default list -}}
{{- if $tokens.serviceAccounts -}}
  {{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" -}}
  {{- $issuers = prepend $issuers (dict
    "name" "k8s"
    "issuer" ($tokens.serviceAccountIssuer | default "https://kubernetes.default.svc.cluster.local")
    "audience" ($tokens.audience | default "kvorum")
    "keys-url" "https://kubernetes.default.svc/openid/v1/jwks"
    "ca-file" (print $account "/ca.crt")
    "bearer-file" (print $account "/token")) -}}
{{- end -}}
{{- if or .Values.leaderPriorities $issuers -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
data:
  {{- with $priorities := .Values.leaderPriorities }}
  {{- /* A file for every pod that kubectl scale may create. */}}
  {{- range until 7 }}
  {{ $name }}-{{ . }}.conf: |
    leader-priority = {{ if lt . (len $priorities) }}{{ index $priorities . | int64 }}{{ else }}0{{ end }}
  {{- end }}
  {{- end }}
  {{- with $issuers }}
  issuers.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- if not .Values.secret }}
{{- $name := include "kvorum.name" . }}
{{- $there := lookup "v1" "Secret" .Release.Namespace $name }}
# The cluster secret, with which nodes, fan-outs and gateways authenticate to each other, and root's
# initial password. They are generated once and, like the nodes' volumes, survive "helm uninstall".
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  cluster: {{ (dig "data" "cluster" "" $there) | default (randAlphaNum 43 | b64enc) }}
  {{- $password := dig "data" "password" "" $there }}
  {{- if or $password (eq (include "kvorum.root" .) $name) }}
  password: {{ $password | default (randAlphaNum 32 | b64enc) }}
  {{- end }}
{{- end }}

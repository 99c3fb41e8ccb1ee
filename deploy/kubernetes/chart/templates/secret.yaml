{{- if not .Values.secret }}
{{- $name := include "kvorum.name" . }}
{{- $there := lookup "v1" "Secret" .Release.Namespace $name }}
# The cluster secret, with which nodes, fan-outs and gateways authenticate to each other. It is
# generated once and, like the nodes' volumes, survives "helm uninstall".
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
{{- end }}

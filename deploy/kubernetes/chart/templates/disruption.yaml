{{- range tuple "node" "watch" "etcd" }}
---
# A drain evicts one pod of a component at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kvorum.name" $ }}-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list $ .) | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list $ .) | nindent 6 }}
{{- end }}

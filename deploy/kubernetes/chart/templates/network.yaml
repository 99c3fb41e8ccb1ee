{{- if .Values.networkPolicy }}
{{- $name := include "kvorum.name" . -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvorum.selector" (list . "node") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: nats}, {port: metrics}]
    - ports: [{port: routes}, {port: peers}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: {{ $name }}
{{- end }}

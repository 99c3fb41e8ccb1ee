{{- if .Values.console }}
{{- $name := include "name" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-console
  labels:
    {{- include "labels" (list . "console") | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "selector" (list . "console") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "labels" (list . "console") | nindent 8 }}
    spec:
      {{- include "pod" (list . "console") | nindent 6 }}
      containers:
        - name: console
          {{- include "container" . | nindent 10 }}
          command: [/kvorum-console]
          # It listens on the pod's loopback address: only kubectl port-forward leads there.
          args:
            - --nats={{ include "nats" . }}
            {{- if .Values.tls.nodes }}
            - --nats-ca-file=/run/kvorum/nodes/ca.crt
            {{- end }}
            {{- if .Values.tls.clients }}
            - --nats-cert-file=/run/kvorum/client/tls.crt
            - --nats-key-file=/run/kvorum/client/tls.key
            {{- end }}
          {{- include "env" . | nindent 10 }}
          resources: {{ toJson .Values.resources.others }}
          {{- if .Values.tls.nodes }}
          volumeMounts:
            {{- include "nodesMount" . | nindent 12 }}
      volumes:
        {{- include "nodesVolume" . | nindent 8 }}
          {{- end }}
{{- end }}

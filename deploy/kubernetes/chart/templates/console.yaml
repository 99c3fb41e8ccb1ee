{{- if .Values.console }}
{{- $name := include "kvorum.name" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-console
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "console") | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list . "console") | nindent 6 }}
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "console") | nindent 6 }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      containers:
        - name: console
          {{- include "kvorum.container" . | nindent 10 }}
          command: [/kvorum-console]
          # It listens on the pod's loopback address: only kubectl port-forward leads there.
          args:
            - --nats={{ include "kvorum.nats" . }}
            {{- if .Values.tls.nodes }}
            - --nats-ca-file=/run/kvorum/nodes/ca.crt
            {{- end }}
            {{- if .Values.tls.clients }}
            - --nats-cert-file=/run/kvorum/client/tls.crt
            - --nats-key-file=/run/kvorum/client/tls.key
            {{- end }}
          {{- include "kvorum.env" . | nindent 10 }}
          resources: {{ toJson .Values.resources.others }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- include "kvorum.nodesMount" . | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "kvorum.nodesVolume" . | nindent 8 }}
{{- end }}

{{- $name := include "kvorum.name" . -}}
# For NATS clients: one address for all nodes.
# A NATS server speaks first, so a service mesh must not wait for the client to detect the protocol.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
  {{- with .Values.serviceAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  selector:
    {{- include "kvorum.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
---
# A DNS name for each node, also while it is unready or terminating: its peers must reach it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kvorum.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
    - {name: routes, port: 6222, targetPort: routes, appProtocol: tcp}
    - {name: peers, port: 7000, targetPort: peers, appProtocol: tcp}
{{- if .Values.gateways }}
---
# For etcd's clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-etcd
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "etcd") | nindent 4 }}
  {{- with .Values.serviceAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  selector:
    {{- include "kvorum.selector" (list . "etcd") | nindent 4 }}
  ports:
    - {name: etcd, port: 2379, targetPort: etcd, appProtocol: tcp}
{{- end }}

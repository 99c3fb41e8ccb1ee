{{- if .Values.gateways }}
{{- $name := include "kvorum.name" . -}}
{{- $crl := include "kvorum.gatewaysCRL" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-etcd
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "etcd") | nindent 4 }}
spec:
  replicas: {{ .Values.gateways }}
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list . "etcd") | nindent 6 }}
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "etcd") | nindent 6 }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      {{- include "kvorum.apart" (list . "etcd") | nindent 6 }}
      containers:
        - name: etcd
          {{- include "kvorum.container" . | nindent 10 }}
          command: [/kvorum-etcd]
          args:
            - --nats={{ include "kvorum.nats" . }}
            {{- if .Values.tls.nodes }}
            {{- $_ := required "tls.nodes needs tls.gateways, or gateways=0: the gateways would serve the store without TLS" .Values.tls.gateways }}
            - --nats-ca-file=/run/kvorum/nodes/ca.crt
            {{- end }}
            {{- if .Values.tls.clients }}
            {{- $_ := required "tls.clients needs tls.gateways" .Values.tls.gateways }}
            - --nats-cert-file=/run/kvorum/client/tls.crt
            - --nats-key-file=/run/kvorum/client/tls.key
            - --client-cert-auth
            {{- end }}
            {{- with .Values.electionTimeout }}
            - --election-timeout={{ . }}
            {{- end }}
            - --listen=0.0.0.0:2379
            - --advertise-client-urls={{ if .Values.tls.gateways }}https{{ else }}http{{ end }}://{{ $name }}-etcd.$(NAMESPACE).svc:2379
            - --metrics-listen=0.0.0.0:9100
            {{- include "kvorum.secretFlags" (list . .Values.tls.gateways) | nindent 12 }}
            {{- include "kvorum.crlFlag" $crl | nindent 12 }}
            {{- if .Values.allowAnonymous }}
            - --allow-anonymous
            {{- end }}
          {{- include "kvorum.env" . | nindent 10 }}
          ports:
            - {name: etcd, containerPort: 2379}
            - {name: metrics, containerPort: 9100}
          {{- include "kvorum.probes" . | nindent 10 }}
          resources: {{ toJson .Values.resources.others }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp} # snapshots on their way to etcd's clients
            {{- include "kvorum.secretMounts" (list . .Values.tls.gateways) | nindent 12 }}
            {{- include "kvorum.crlMount" $crl | nindent 12 }}
            {{- include "kvorum.nodesMount" . | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "kvorum.secretVolumes" (list . .Values.tls.gateways) | nindent 8 }}
        {{- include "kvorum.crlVolume" $crl | nindent 8 }}
        {{- include "kvorum.nodesVolume" . | nindent 8 }}
{{- end }}

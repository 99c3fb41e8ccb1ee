{{- $name := include "kvorum.name" . -}}
{{- $crl := include "kvorum.nodesCRL" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-watch
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "watch") | nindent 4 }}
spec:
  replicas: {{ .Values.fanouts }}
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list . "watch") | nindent 6 }}
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "watch") | nindent 6 }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      {{- include "kvorum.apart" (list . "watch") | nindent 6 }}
      containers:
        - name: watch
          {{- include "kvorum.container" . | nindent 10 }}
          command: [/kvorum-watch]
          args:
            - --name=$(POD)
            # All nodes that there are.
            - --routes={{ $name }}-nodes.$(NAMESPACE).svc:6222
            - --metrics-listen=0.0.0.0:9100
            {{- include "kvorum.secretFlags" (list . .Values.tls.nodes) | nindent 12 }}
            {{- include "kvorum.nodesCRLFlag" . | nindent 12 }}
          {{- include "kvorum.env" . | nindent 10 }}
          ports:
            - {name: metrics, containerPort: 9100}
          {{- include "kvorum.probes" . | nindent 10 }}
          resources: {{ toJson .Values.resources.others }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- include "kvorum.secretMounts" (list . .Values.tls.nodes) | nindent 12 }}
            {{- include "kvorum.crlMount" $crl | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "kvorum.secretVolumes" (list . .Values.tls.nodes) | nindent 8 }}
        {{- include "kvorum.crlVolume" $crl | nindent 8 }}

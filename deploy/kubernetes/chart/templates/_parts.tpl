{{/* The name of the StatefulSet, and what all other names begin with. Dots cannot be in a node's name. */}}
{{- define "name" -}}
{{ .Release.Name | replace "." "-" | trunc 40 | trimSuffix "-" }}
{{- end }}

{{/* What a component's pods are selected by: (list $ "node"). */}}
{{- define "selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ include "name" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "labels" -}}
{{ include "selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{- define "secret" -}}
{{ .Values.secret | default (include "name" .) }}
{{- end }}

{{- define "scheme" -}}
{{ if .Values.tls.nodes }}tls{{ else }}nats{{ end }}
{{- end }}

{{/* Where programs reach the nodes as clients. */}}
{{- define "nats" -}}
{{ include "scheme" . }}://{{ include "name" . }}.$(NAMESPACE).svc:4222
{{- end }}

{{/* What all pods have in common: (list $ "node"). */}}
{{- define "pod" -}}
{{- $ := first . -}}
{{- with $.Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with $.Values.priorityClass }}
priorityClassName: {{ . }}
{{- end }}
{{- with $.Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $.Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
enableServiceLinks: false # KVORUM_... are settings
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "container" -}}
image: {{ .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "env" -}}
env:
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- end }}

{{- define "probes" -}}
livenessProbe:
  httpGet: {path: /livez, port: metrics}
  periodSeconds: 10
  failureThreshold: 6
  terminationGracePeriodSeconds: 30
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 5
  timeoutSeconds: 3
{{- end }}

{{/* Flags and mounts of the secrets: (list $ "name of the Secret with a certificate"). */}}
{{- define "secretFlags" -}}
- --secret-file=/run/kvorum/secret/cluster
{{- if last . }}
- --cert-file=/run/kvorum/tls/tls.crt
- --key-file=/run/kvorum/tls/tls.key
- --ca-file=/run/kvorum/tls/ca.crt
{{- end }}
{{- end }}

{{- define "secretMounts" -}}
- {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
{{- if last . }}
- {name: tls, mountPath: /run/kvorum/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "secretVolumes" -}}
- name: secret
  secret: {secretName: {{ include "secret" (first .) }}, defaultMode: 0440}
{{- with last . }}
- name: tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* The CA of the nodes' certificates, for their clients, and the certificate that these present. */}}
{{- define "nodesMount" -}}
{{- if .Values.tls.nodes }}
- {name: nodes, mountPath: /run/kvorum/nodes, readOnly: true}
{{- end }}
{{- if .Values.tls.clients }}
- {name: client, mountPath: /run/kvorum/client, readOnly: true}
{{- end }}
{{- end }}

{{- define "nodesVolume" -}}
{{- with .Values.tls.nodes }}
- name: nodes
  secret: {secretName: {{ . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.tls.clients }}
- name: client
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* Replicas that can do without each other are on different machines, if there are enough. */}}
{{- define "apart" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "selector" . | nindent 8 }}
{{- end }}

{{/* How a Job talks to the nodes, as the cluster itself. */}}
{{- define "jobFlags" -}}
- --server={{ include "nats" . }}
- --secret-file=/run/kvorum/secret/cluster
{{- if .Values.tls.nodes }}
- --ca-file=/run/kvorum/nodes/ca.crt
{{- end }}
{{- if .Values.tls.clients }}
- --cert-file=/run/kvorum/client/tls.crt
- --key-file=/run/kvorum/client/tls.key
{{- end }}
{{- end }}

{{/*
Template names are shared with parent charts, so all begin with "kvorum.".

"helm upgrade --reuse-values" renders with the values.yaml of the installed chart. A value that
was added later may therefore be missing, and needs its default in the template.
*/}}

{{/* The name of the StatefulSet and the prefix of all other names. A node's name cannot contain dots. */}}
{{- define "kvorum.name" -}}
{{ .Values.fullnameOverride | default .Release.Name | replace "." "-" | trunc 40 | trimSuffix "-" }}
{{- end }}

{{/* What a component's pods are selected by: (list $ "node"). */}}
{{- define "kvorum.selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ include "kvorum.name" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "kvorum.labels" -}}
{{- include "kvorum.labelsWith" (list (first .) (last .) dict) }}
{{- end }}

{{/* An object's labels with the user's, which cannot replace the chart's: (list $ "node" .Values.podLabels). */}}
{{- define "kvorum.labelsWith" -}}
{{- $ := first . -}}
{{- $own := include "kvorum.selector" (initial .) | fromYaml -}}
{{- $_ := set $own "app.kubernetes.io/managed-by" $.Release.Service -}}
{{ merge $own (last . | default dict) ($.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* (list $ "node") */}}
{{- define "kvorum.podMetadata" -}}
{{- $ := first . -}}
labels:
  {{- include "kvorum.labelsWith" (list $ (last .) $.Values.podLabels) | nindent 2 }}
{{- /* Otherwise the emptyDir at /tmp keeps the Cluster Autoscaler from removing the machine. */}}
annotations: {{ merge dict ($.Values.podAnnotations | default dict) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp") | toJson }}
{{- end }}

{{/*
The StatefulSet's replica count. Server-side apply (Helm 4) rejects an upgrade that would undo a
"kubectl scale", so such a release keeps its live count until the value "nodes" changes.
*/}}
{{- define "kvorum.replicas" -}}
{{- $replicas := int .Values.nodes -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvorum.name" .) -}}
{{- if eq (dig "metadata" "annotations" "kvorum.dev/nodes" "" $live) (toString $replicas) -}}
  {{- range dig "metadata" "managedFields" list $live -}}
    {{- if eq .operation "Apply" -}}
      {{- $replicas = $live.spec.replicas -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ $replicas }}
{{- end }}

{{/* The founders are the same for every replica count: a single replica founds the cluster alone, and later nodes join. */}}
{{- define "kvorum.peers" -}}
{{- $name := include "kvorum.name" . -}}
{{- range until 3 }}{{ if . }},{{ end }}{{ $name }}-{{ . }}={{ $name }}-{{ . }}.{{ $name }}-nodes.$(NAMESPACE).svc:7000{{ end }}
{{- end }}

{{/* The spec of a node's PersistentVolumeClaim. It is immutable in the StatefulSet. */}}
{{- define "kvorum.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.class }}
storageClassName: {{ . }}
{{- end }}
resources: {requests: {storage: {{ .Values.storage.size }}}}
{{- end }}

{{- define "kvorum.secret" -}}
{{ .Values.secret | default (include "kvorum.name" .) }}
{{- end }}

{{- define "kvorum.scheme" -}}
{{ if .Values.tls.nodes }}tls{{ else }}nats{{ end }}
{{- end }}

{{/* Where programs reach the nodes as clients. */}}
{{- define "kvorum.nats" -}}
{{ include "kvorum.scheme" . }}://{{ include "kvorum.name" . }}.$(NAMESPACE).svc:4222
{{- end }}

{{/* Fields of the spec of a pod that has no placement of its own. */}}
{{- define "kvorum.pod" -}}
{{- include "kvorum.podWith" (list . dict) }}
{{- end }}

{{/* Fields of every pod spec: (list $ placement), where the placement may replace nodeSelector, tolerations and affinity. */}}
{{- define "kvorum.podWith" -}}
{{- $placement := last . -}}
{{- with first . -}}
enableServiceLinks: false # variables that begin with KVORUM_ are settings
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClass }}
priorityClassName: {{ . }}
{{- end }}
{{- with $placement.nodeSelector | default .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $placement.tolerations | default .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with hasKey $placement "affinity" | ternary $placement.affinity (.Values.affinity).others }}
affinity: {{ toJson . }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext: {{ toJson . }}
{{- else }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}
{{- end }}

{{/* Fields of every container. */}}
{{- define "kvorum.container" -}}
image: {{ .Values.image }}
{{- with .Values.securityContext }}
securityContext: {{ toJson . }}
{{- else }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
{{- end }}

{{- define "kvorum.env" -}}
env:
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  {{- with include "kvorum.userVariables" . }}{{ . | trim | nindent 2 }}{{ end }}
{{- end }}

{{- define "kvorum.userVariables" -}}
{{- range .Values.env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kvorum.probes" -}}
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
{{- define "kvorum.secretFlags" -}}
- --secret-file=/run/kvorum/secret/cluster
{{- if last . }}
- --cert-file=/run/kvorum/tls/tls.crt
- --key-file=/run/kvorum/tls/tls.key
- --ca-file=/run/kvorum/tls/ca.crt
{{- end }}
{{- end }}

{{- define "kvorum.secretMounts" -}}
- {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
{{- if last . }}
- {name: tls, mountPath: /run/kvorum/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.secretVolumes" -}}
- name: secret
  secret: {secretName: {{ include "kvorum.secret" (first .) }}, defaultMode: 0440}
{{- with last . }}
- name: tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* The CA of the nodes' certificates, for their clients, and the certificate that these present. */}}
{{- define "kvorum.nodesMount" -}}
{{- if .Values.tls.nodes }}
- {name: nodes, mountPath: /run/kvorum/nodes, readOnly: true}
{{- end }}
{{- if .Values.tls.clients }}
- {name: client, mountPath: /run/kvorum/client, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.nodesVolume" -}}
{{- with .Values.tls.nodes }}
- name: nodes
  secret: {secretName: {{ . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.tls.clients }}
- name: client
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* Spreads stateless replicas over machines and zones where possible. */}}
{{- define "kvorum.apart" -}}
topologySpreadConstraints:
  {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - maxSkew: 1
    topologyKey: {{ $key }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "kvorum.selector" $ | nindent 8 }}
  {{- end }}
{{- end }}

{{/* Connection flags of a Job, which authenticates with the cluster secret. */}}
{{- define "kvorum.jobFlags" -}}
- --server={{ include "kvorum.nats" . }}
- --secret-file=/run/kvorum/secret/cluster
{{- if .Values.tls.nodes }}
- --ca-file=/run/kvorum/nodes/ca.crt
{{- end }}
{{- if .Values.tls.clients }}
- --cert-file=/run/kvorum/client/tls.crt
- --key-file=/run/kvorum/client/tls.key
{{- end }}
{{- end }}

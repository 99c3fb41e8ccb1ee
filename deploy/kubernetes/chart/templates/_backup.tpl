{{/* The directory or S3 prefix that holds the backups. */}}
{{- define "kvorum.backups" -}}
{{ .Values.backup.url | default "/backups" | trimSuffix "/" }}
{{- end }}

{{/* Fields of the spec of every pod that saves or checks backups. */}}
{{- define "kvorum.backupPod" -}}
{{- $b := .Values.backup -}}
{{- $affinity := $b.affinity | default (.Values.affinity).others -}}
{{- include "kvorum.podWith" (list . (dict "nodeSelector" $b.nodeSelector "tolerations" $b.tolerations "affinity" $affinity)) }}
{{- include "kvorum.backupAccount" . }}
{{- end }}

{{/* The same for the Jobs of a restore. They run where a node can, because they may decide where its volume is created. */}}
{{- define "kvorum.restorePod" -}}
{{- include "kvorum.podWith" (list . (dict "affinity" (pick ((.Values.affinity).nodes | default dict) "nodeAffinity"))) }}
{{- include "kvorum.backupAccount" . }}
{{- end }}

{{- define "kvorum.backupAccount" -}}
{{- with .Values.backup.serviceAccount }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Fields of a CronJob's spec, up to those of its Jobs. A Job that never ends would block all later ones. */}}
{{- define "kvorum.cronJob" -}}
concurrencyPolicy: Forbid
{{- with .Values.backup.startingDeadlineSeconds }}
startingDeadlineSeconds: {{ int . }}
{{- end }}
jobTemplate:
  spec:
    {{- with dig "activeDeadlineSeconds" 82800 .Values.backup }}
    activeDeadlineSeconds: {{ int . }}
    {{- end }}
{{- end }}

{{/* Fields of its container. */}}
{{- define "kvorum.backupContainer" -}}
{{- include "kvorum.container" . }}
{{- with .Values.backup.s3Secret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}

{{/* The private CA of the object store: an entry of env, a mount and a volume. */}}
{{- define "kvorum.s3CAVariable" -}}
{{- if .Values.backup.s3CA }}
- {name: AWS_CA_BUNDLE, value: /run/kvorum/s3/ca.crt}
{{- end }}
{{- end }}

{{- define "kvorum.s3CAMount" -}}
{{- if .Values.backup.s3CA }}
- {name: s3-ca, mountPath: /run/kvorum/s3, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.s3CAVolume" -}}
{{- with .Values.backup.s3CA }}
- name: s3-ca
  secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- end }}

{{/* The spec of a pod that saves backups: (list $ "name of the backup" flags). */}}
{{- define "kvorum.saverSpec" -}}
{{- $ := first . -}}
{{- $certificate := $.Values.backup.certificate -}}
{{- $follows := has "--follow" (last .) -}}
{{- include "kvorum.backupPod" $ }}
containers:
  - name: backup
    {{- include "kvorum.backupContainer" $ | nindent 4 }}
    command: [/kvorum]
    args:
      - snapshot
      - save
      - {{ printf "%s/%s" (include "kvorum.backups" $) (index . 1) | quote }}
      {{- range $.Values.backup.encryptTo }}
      - {{ printf "--encrypt-to=%s" . | quote }}
      {{- end }}
      {{- range last . }}
      - {{ quote . }}
      {{- end }}
      {{- if $follows }}
      - --metrics-listen=0.0.0.0:9100
      {{- end }}
      {{- if $certificate }}
      {{- $_ := required "backup.certificate needs tls.nodes" $.Values.tls.nodes }}
      - --server={{ include "kvorum.nats" $ }}
      - --ca-file=/run/kvorum/nodes/ca.crt
      - --cert-file=/run/kvorum/user/tls.crt
      - --key-file=/run/kvorum/user/tls.key
      {{- else }}
      {{- include "kvorum.jobFlags" $ | nindent 6 }}
      {{- end }}
    {{- include "kvorum.env" $ | nindent 4 }}
      - name: JOB
        valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
      {{- include "kvorum.s3CAVariable" $ | nindent 6 }}
    {{- if $follows }}
    ports:
      - {name: metrics, containerPort: 9100}
    readinessProbe:
      httpGet: {path: /readyz, port: metrics}
      periodSeconds: 5
      timeoutSeconds: 3
    {{- end }}
    resources: {{ toJson $.Values.resources.others }}
    volumeMounts:
      - {name: tmp, mountPath: /tmp}
      {{- include "kvorum.s3CAMount" $ | nindent 6 }}
      {{- if not $.Values.backup.url }}
      - {name: backups, mountPath: /backups}
      {{- end }}
      {{- if $certificate }}
      - {name: user, mountPath: /run/kvorum/user, readOnly: true}
      - {name: nodes, mountPath: /run/kvorum/nodes, readOnly: true}
      {{- else }}
      {{- include "kvorum.secretMounts" (list $ "") | nindent 6 }}
      {{- include "kvorum.nodesMount" $ | nindent 6 }}
      {{- end }}
volumes:
  - {name: tmp, emptyDir: {}}
  {{- include "kvorum.s3CAVolume" $ | nindent 2 }}
  {{- if not $.Values.backup.url }}
  - name: backups
    persistentVolumeClaim: {claimName: {{ required "backup.claim: name the PersistentVolumeClaim that backups go to, or set backup.url" $.Values.backup.claim }}}
  {{- end }}
  {{- if $certificate }}
  - name: user
    secret: {secretName: {{ $certificate }}, defaultMode: 0440}
  {{- else }}
  {{- include "kvorum.secretVolumes" (list $ "") | nindent 2 }}
  {{- end }}
  {{- include "kvorum.nodesVolume" $ | nindent 2 }}
{{- end }}

{{/* The mounts and volumes of a pod that reads backups. */}}
{{- define "kvorum.readerMounts" -}}
{{- include "kvorum.s3CAMount" . }}
{{- if not .Values.backup.url }}
- {name: backups, mountPath: /backups, readOnly: true}
{{- end }}
{{- if .Values.backup.identity }}
- {name: identity, mountPath: /run/kvorum/identity, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.readerVolumes" -}}
{{- include "kvorum.s3CAVolume" . }}
{{- if not .Values.backup.url }}
- name: backups
  persistentVolumeClaim: {claimName: {{ required "backup.claim: name the PersistentVolumeClaim that has the backup, or set backup.url" .Values.backup.claim }}}
{{- end }}
{{- if .Values.backup.identity }}
- name: identity
  secret: {secretName: {{ quote .Values.backup.identity }}, defaultMode: 0440}
{{- else if .Values.backup.encryptTo }}
{{- fail "backup.identity: name the Secret with the private key of the backup" }}
{{- end }}
{{- end }}

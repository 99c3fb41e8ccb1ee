{{- if (.Values.restore).file }}
{{- if lookup "v1" "ServiceAccount" .Release.Namespace "default" }}
{{- fail "restore.file is for helm template only: see \"Restore\" in docs/install/kubernetes.md" }}
{{- end }}
{{- $name := include "kvorum.name" . }}
{{- $file := printf "%s/%s" (include "kvorum.backups" .) .Values.restore.file }}
{{- $identity := "--identity=/run/kvorum/identity/key" }}
{{- /* Segments may have older bases that are damaged or need another key, which `status` refuses. */}}
{{- $trial := or .Values.backup.url .Values.backup.identity }}
# Runs before any data is deleted. It checks the backup, and that the Jobs below will be admitted.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-verify
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labelsWith" (list . "restore" (dict "kvorum.dev/step" "verify")) | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "restore") | nindent 6 }}
    spec:
      {{- include "kvorum.restorePod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: verify
          {{- include "kvorum.backupContainer" . | nindent 10 }}
          {{- if $trial }}
          command: [/kvorum-node]
          args:
            - restore
            - {{ quote $file }}
            - --dry-run
            - --name=verify
            - --data-dir=/tmp
            {{- if .Values.backup.identity }}
            - {{ $identity }}
            {{- end }}
            {{- range .Values.restore.flags }}
            - {{ quote . }}
            {{- end }}
          {{- else }}
          command: [/kvorum]
          args: [snapshot, status, {{ quote $file }}]
          {{- end }}
          {{- with print (include "kvorum.userVariables" .) (include "kvorum.s3CAVariable" .) }}
          env:
            {{- . | trim | nindent 12 }}
          {{- end }}
          resources: {{ toJson .Values.resources.nodes }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- include "kvorum.readerMounts" . | trim | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "kvorum.readerVolumes" . | trim | nindent 8 }}
---
# The volume of the first node, as the StatefulSet would create it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.selector" (list . "node") | nindent 4 }}
spec:
  {{- include "kvorum.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "restore") | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "restore") | nindent 6 }}
    spec:
      {{- include "kvorum.restorePod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "kvorum.backupContainer" . | nindent 10 }}
          command: [/kvorum-node]
          args:
            - restore
            - {{ quote $file }}
            - --name={{ $name }}-0
            - --data-dir=/data/kvorum
            - --peers={{ include "kvorum.peers" . }}
            {{- if .Values.backup.identity }}
            - {{ $identity }}
            {{- end }}
            {{- range .Values.flags }}
            {{- if hasPrefix "--cluster-token=" . }}
            - {{ quote . }}
            {{- end }}
            {{- end }}
            {{- range .Values.restore.flags }}
            - {{ quote . }}
            {{- end }}
          {{- include "kvorum.env" . | nindent 10 }}
            {{- include "kvorum.s3CAVariable" . | nindent 12 }}
          resources: {{ toJson .Values.resources.nodes }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
            {{- include "kvorum.readerMounts" . | trim | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        {{- include "kvorum.readerVolumes" . | trim | nindent 8 }}
{{- if include "kvorum.root" . }}
---
# The backup may be from before authentication was enabled. This Job waits for the nodes.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-users
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "restore") | nindent 4 }}
spec:
  backoffLimit: 20
  template:
    {{- include "kvorum.usersPod" (list . "restore") | nindent 4 }}
{{- end }}
{{- end }}

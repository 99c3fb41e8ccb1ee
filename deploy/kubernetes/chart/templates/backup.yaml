{{- $name := include "kvorum.name" . }}
{{- if .Values.backup.schedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "backup") | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  {{- include "kvorum.cronJob" . | nindent 2 }}
      backoffLimit: 3
      template:
        metadata:
          {{- include "kvorum.podMetadata" (list . "backup") | nindent 10 }}
        spec:
          restartPolicy: Never
          # A scheduled Job's name ends with its scheduled time, in minutes since 1970.
          {{- include "kvorum.saverSpec" (list . "$(JOB).backup" list) | nindent 10 }}
{{- end }}
{{- if .Values.backup.follow }}
{{- $flags := concat (list "--follow" "--base-every=24h" "--keep-bases=7") (.Values.backup.followFlags | default list) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-follow
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "follow") | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate} # a backup has one writer
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list . "follow") | nindent 6 }}
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "follow") | nindent 6 }}
    spec:
      {{- include "kvorum.saverSpec" (list . (.Values.backup.followName | default "continuous") $flags) | nindent 6 }}
{{- end }}
{{- if .Values.backup.verifySchedule }}
{{- if not .Values.backup.follow }}
{{- fail "backup.verifySchedule needs backup.follow" }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-drill
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "drill") | nindent 4 }}
spec:
  schedule: {{ .Values.backup.verifySchedule | quote }}
  {{- include "kvorum.cronJob" . | nindent 2 }}
      backoffLimit: 1
      template:
        metadata:
          {{- include "kvorum.podMetadata" (list . "drill") | nindent 10 }}
        spec:
          {{- include "kvorum.backupPod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: drill
              {{- include "kvorum.backupContainer" . | nindent 14 }}
              command: [/kvorum]
              args:
                - snapshot
                - verify
                - {{ printf "%s/%s" (include "kvorum.backups" .) (.Values.backup.followName | default "continuous") | quote }}
                {{- if .Values.backup.identity }}
                - --identity=/run/kvorum/identity/key
                {{- end }}
              {{- with print (include "kvorum.userVariables" .) (include "kvorum.s3CAVariable" .) }}
              env:
                {{- . | trim | nindent 16 }}
              {{- end }}
              resources: {{ toJson .Values.resources.nodes }}
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
                {{- include "kvorum.readerMounts" . | trim | nindent 16 }}
          volumes:
            - name: tmp
              emptyDir: {}
            {{- include "kvorum.readerVolumes" . | trim | nindent 12 }}
{{- end }}

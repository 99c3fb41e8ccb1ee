{{- if include "kvorum.root" . }}
{{- $name := include "kvorum.name" . -}}
{{- $pod := include "kvorum.usersPod" (list . "users") -}}
# Enables authentication, which is idempotent. A Job is immutable, so its name depends on its pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-users-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "users") | nindent 4 }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{/* (list $ "component") */}}
{{- define "kvorum.usersPod" -}}
{{- $ := first . -}}
metadata:
  {{- include "kvorum.podMetadata" . | nindent 2 }}
spec:
  {{- include "kvorum.pod" $ | nindent 2 }}
  restartPolicy: OnFailure
  containers:
    - name: users
      {{- include "kvorum.container" $ | nindent 6 }}
      command: [/kvorum]
      args:
        - auth
        - enable
        - --password-file=/run/kvorum/root/password
        - --timeout=1h # waits for the nodes without Kubernetes' restart backoff
        {{- range $.Values.keepAdmins }}
        - {{ print "--keep-admin=" . | quote }}
        {{- end }}
        {{- include "kvorum.jobFlags" $ | nindent 8 }}
      {{- include "kvorum.env" $ | nindent 6 }}
      resources: {{ toJson $.Values.resources.others }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: root, mountPath: /run/kvorum/root, readOnly: true}
        {{- include "kvorum.secretMounts" (list $ "") | nindent 8 }}
        {{- include "kvorum.nodesMount" $ | nindent 8 }}
  volumes:
    - {name: tmp, emptyDir: {}}
    - name: root
      secret: {secretName: {{ include "kvorum.root" $ }}, defaultMode: 0440}
    {{- include "kvorum.secretVolumes" (list $ "") | nindent 4 }}
    {{- include "kvorum.nodesVolume" $ | nindent 4 }}
{{- end }}

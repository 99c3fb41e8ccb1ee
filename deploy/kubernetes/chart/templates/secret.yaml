{{- /*
The Secret has the cluster secret, with which nodes, fan-outs and gateways authenticate to each other, and root's initial password.
A Job generates what is missing, so that every rendering is the same, also without a cluster to look at. The Secret does not belong
to the release, so it survives "helm uninstall", like the nodes' volumes.
*/}}
{{- if not .Values.secret }}
{{- $name := include "kvorum.name" . }}
{{- $live := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $keys := eq (include "kvorum.root" .) $name | ternary (list "cluster" "password") (list "cluster") }}
{{- $missing := false }}
{{- range $keys }}
  {{- $missing = or $missing (not (dig "data" . "" $live)) }}
{{- end }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name }}
---
# A chart up to 0.10.0 has generated this Secret. It stays in the release, or "helm rollback" would fail.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ pick ($live.data | default dict) "cluster" "password" | toJson }}
{{- end }}
{{- if $missing }}
{{- $labels := include "kvorum.labels" (list . "secret") }}
{{- $pod := include "kvorum.secretPod" (list . $keys) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-secret
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-secret
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $name }}]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-secret
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secret}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-secret}
---
# The other pods wait for this Job. A Job is immutable, so its name depends on its pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-secret-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}

{{/* (list $ keys) */}}
{{- define "kvorum.secretPod" -}}
{{- $ := first . -}}
metadata:
  {{- include "kvorum.podMetadata" (list $ "secret") | nindent 2 }}
spec:
  {{- include "kvorum.pod" $ | nindent 2 }}
  serviceAccountName: {{ include "kvorum.name" $ }}-secret
  restartPolicy: OnFailure
  containers:
    - name: secret
      {{- include "kvorum.container" $ | nindent 6 }}
      command: [/kvorum-node]
      args: [fill-secret, {{ include "kvorum.name" $ | quote }}, "--keys={{ last . | join "," }}"]
      {{- include "kvorum.env" $ | nindent 6 }}
      resources: {{ toJson $.Values.resources.others }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
  volumes:
    - {name: tmp, emptyDir: {}}
{{- end }}

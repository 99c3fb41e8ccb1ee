{{- $name := include "kvorum.name" . -}}
{{- $labels := include "kvorum.labels" (list . "node") -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
---
# Nodes read their StatefulSet, and check whether another pod has left a volume behind.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets, statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [{{ range untilStep 1 7 1 }}{{ if gt . 1 }}, {{ end }}data-{{ $name }}-{{ . }}{{ end }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-nodes}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-nodes}

{{- if .Values.monitoring }}
{{- $name := include "kvorum.name" . -}}
# The alerts depend on these job names: kvorum-node, kvorum-watch and kvorum-etcd.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labelsWith" (list . "monitoring" .Values.monitoringLabels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: {{ $name }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], targetLabel: job, replacement: kvorum-$1}
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        - {sourceLabels: [__meta_kubernetes_namespace], targetLabel: cluster, replacement: $1/{{ $name }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labelsWith" (list . "monitoring" .Values.monitoringLabels) | nindent 4 }}
spec:
  {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}

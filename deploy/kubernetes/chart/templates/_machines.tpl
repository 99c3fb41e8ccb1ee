{{/*
Whether nodes may share a machine: "separate", "shared", or "unknown" if Helm cannot see the machines.

Nodes that share a machine may continue to, because local volumes may tie them to it. Separate nodes
stay separate unless there are to be more, because a machine may be missing only while it is replaced.
*/}}
{{- define "kvorum.machines" -}}
{{- $mode := .Values.machines | default "auto" -}}
{{- if eq $mode "auto" -}}
  {{- $name := include "kvorum.name" . -}}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $before := dig "metadata" "annotations" "kvorum.dev/machines" "" $live -}}
  {{- $replicas := dig "spec" "replicas" 0 $live | int -}}
  {{- $needed := include "kvorum.replicas" . | max 3 -}}
  {{- $places := list -}}
  {{- /* The pods outlive their StatefulSet while the volumes are expanded. */ -}}
  {{- range until (max $replicas $needed | int) -}}
    {{- $places = lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) | dig "spec" "nodeName" "" | append $places | compact -}}
  {{- end -}}
  {{- $stopped := lt (len $places) (max 1 $replicas) -}}
  {{- if or (lt (len (uniq $places)) (len $places)) (and $stopped (eq $before "shared")) -}}
    {{- $mode = "shared" -}}
  {{- else if or (ge (len $places) $needed) (and (eq $before "separate") (le $needed (max 3 $replicas))) -}}
    {{- $mode = "separate" -}}
  {{- else -}}
    {{- $usable := include "kvorum.usableMachines" . | int -}}
    {{- $mode = eq $usable 0 | ternary "unknown" (lt $usable $needed | ternary "shared" "separate") -}}
  {{- end -}}
{{- end -}}
{{ $mode }}
{{- end }}

{{/*
The number of machines that match nodeSelector and tolerations, including those that are drained or down. 0 if unknown.

A forbidden lookup fails the installation, and a template cannot ask what is allowed. So the machines
are not listed if the namespace has a foreign RoleBinding: that may be all the access that the caller has.
*/}}
{{- define "kvorum.usableMachines" -}}
{{- $restricted := false -}}
{{- range (lookup "rbac.authorization.k8s.io/v1" "RoleBinding" .Release.Namespace "").items -}}
  {{- $restricted = or $restricted (ne (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "kvorum") -}}
{{- end -}}
{{- $count := 0 -}}
{{- if not $restricted -}}
  {{- range $machine := (lookup "v1" "Node" "" "").items -}}
    {{- $usable := true -}}
    {{- range $key, $value := $.Values.nodeSelector -}}
      {{- $usable = and $usable (eq (dig "metadata" "labels" $key "" $machine) (toString $value)) -}}
    {{- end -}}
    {{- range $taint := dig "spec" "taints" list $machine -}}
      {{- $passes := or (eq .effect "PreferNoSchedule") (hasPrefix "node.kubernetes.io/" .key) -}}
      {{- range $.Values.tolerations -}}
        {{- $key := has (.key | default "") (list "" $taint.key) -}}
        {{- $effect := has (.effect | default "") (list "" $taint.effect) -}}
        {{- $value := or (eq (.operator | default "") "Exists") (eq (.value | default "" | toString) ($taint.value | default "")) -}}
        {{- $passes = or $passes (and $key $effect $value) -}}
      {{- end -}}
      {{- $usable = and $usable $passes -}}
    {{- end -}}
    {{- if $usable -}}
      {{- $count = add1 $count -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ $count }}
{{- end }}

{{/*
The Secret with the revocation lists of nodes and fan-outs, or "".

A program does not start with a list that its CAs have not signed. So the gateways' list applies
here too, unless the Secrets show that the gateways trust a CA that the nodes do not.
*/}}
{{- define "kvorum.nodesCRL" -}}
{{- $tls := .Values.tls -}}
{{- if $tls.crl -}}
  {{- $_ := required "tls.crl needs tls.nodes" $tls.nodes -}}
  {{- $tls.crl -}}
{{- else if and $tls.gatewaysCRL $tls.gateways $tls.nodes -}}
  {{- $nodes := lookup "v1" "Secret" .Release.Namespace $tls.nodes | dig "data" "ca.crt" "" | b64dec | nospace -}}
  {{- $gateways := lookup "v1" "Secret" .Release.Namespace $tls.gateways | dig "data" "ca.crt" "" | b64dec | nospace -}}
  {{- $trusted := true -}}
  {{- range regexFindAll "BEGINCERTIFICATE-+[^-]+" $gateways -1 -}}
    {{- $trusted = and $trusted (contains . $nodes) -}}
  {{- end -}}
  {{- if or $trusted (not $nodes) -}}
    {{- $tls.gatewaysCRL -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The same for gateways. */}}
{{- define "kvorum.gatewaysCRL" -}}
{{- $tls := .Values.tls -}}
{{- if $tls.gatewaysCRL -}}
  {{- $_ := required "tls.gatewaysCRL needs tls.gateways" $tls.gateways -}}
  {{- $tls.gatewaysCRL -}}
{{- else if $tls.gateways -}}
  {{- $tls.crl | default "" -}}
{{- end -}}
{{- end }}

{{/* The flag, mount and volume for such a Secret. */}}
{{- define "kvorum.crlFlag" -}}
{{- if . -}}
- --crl-file=/run/kvorum/crl/crl.pem
{{- end }}
{{- end }}

{{- define "kvorum.crlMount" -}}
{{- if . -}}
- {name: crl, mountPath: /run/kvorum/crl, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.crlVolume" -}}
{{- if . -}}
- name: crl
  secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: crl.pem, path: crl.pem}]}
{{- end }}
{{- end }}

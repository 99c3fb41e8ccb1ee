{{/* The Secret with the revocation lists of nodes and fan-outs, or "". */}}
{{- define "kvorum.nodesCRL" -}}
{{- $tls := .Values.tls -}}
{{- if $tls.crl -}}
  {{- $_ := required "tls.crl needs tls.nodes" $tls.nodes -}}
  {{- $tls.crl -}}
{{- else if and $tls.gateways $tls.nodes -}}
  {{- $tls.gatewaysCRL | default "" -}}
{{- end -}}
{{- end }}

{{/* The flag for that Secret. Another CA may have signed the gateways' list, and a program does not start with such a --crl-file. */}}
{{- define "kvorum.nodesCRLFlag" -}}
{{- if and (include "kvorum.nodesCRL" .) (not .Values.tls.crl) -}}
- --gateways-crl-file=/run/kvorum/crl/crl.pem
{{- else -}}
{{- include "kvorum.crlFlag" .Values.tls.crl -}}
{{- end }}
{{- end }}

{{/* The Secret with the revocation lists of gateways, or "". */}}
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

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

{{/*
The variable that replaces --crl-file if that Secret is the gateways': (list $ "NODE").

Another CA may have signed their list, and a program does not start with such a --crl-file.
Images up to 0.5.0 ignore the variable, whereas they would not start with its flag.
*/}}
{{- define "kvorum.gatewaysCRLVariable" -}}
{{- if and (include "kvorum.nodesCRL" (first .)) (not (first .).Values.tls.crl) -}}
- {name: KVORUM_{{ last . }}_GATEWAYS_CRL_FILE, value: /run/kvorum/crl/crl.pem}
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

{{- $name := include "kvorum.name" . -}}
{{- $crl := include "kvorum.nodesCRL" . -}}
{{- $machines := include "kvorum.machines" . -}}
{{- $tokens := .Values.tokens | default dict -}}
{{- $issuers := or $tokens.serviceAccounts $tokens.issuers -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" (list . "node") | nindent 4 }}
  annotations:
    kvorum.dev/nodes: {{ int .Values.nodes | quote }}
    kvorum.dev/machines: {{ $machines }}
spec:
  replicas: {{ include "kvorum.replicas" . }}
  serviceName: {{ $name }}-nodes
  # OrderedReady would not create or replace a pod while one with a lower ordinal is unready,
  # and no node is ready without a quorum. This field is immutable.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kvorum.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      {{- include "kvorum.podMetadata" (list . "node") | nindent 6 }}
    spec:
      {{- include "kvorum.podWith" (list . (dict "affinity" (.Values.affinity).nodes)) | nindent 6 }}
      # A terminating node reads the StatefulSet to tell a scale-down from a restart.
      serviceAccountName: {{ $name }}-nodes
      # A terminating node keeps running while the quorum depends on it. Otherwise it exits in seconds.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 3600 | int }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          {{- if eq $machines "shared" }}
          nodeTaintsPolicy: Honor
          {{- else }}
          # A drained machine counts as empty, so its node waits for a free machine instead of joining another node.
          # With Honor, nodes can share machines even if a tainted one is empty.
          nodeTaintsPolicy: Ignore
          {{- end }}
          {{- if eq $machines "separate" }}
          # One node per machine, also after the drained one is deleted. Anti-affinity would do the same, but that of
          # running pods also rejects new ones, so an upgrade to shared machines with more nodes would never finish.
          minDomains: 7
          {{- end }}
          labelSelector: &pods
            matchLabels:
              {{- include "kvorum.selector" (list . "node") | nindent 14 }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *pods
      containers:
        - name: node
          {{- include "kvorum.container" . | nindent 10 }}
          command: [/kvorum-node]
          args:
            - --peers={{ include "kvorum.peers" . }}
            - --statefulset={{ $name }}
            - --advertise=$(POD).{{ $name }}-nodes.$(NAMESPACE).svc
            - --listen=0.0.0.0:4222
            - --metrics-listen=0.0.0.0:9100
            - --data-dir=/data/kvorum
            {{- include "kvorum.secretFlags" (list . .Values.tls.nodes) | nindent 12 }}
            {{- include "kvorum.nodesCRLFlag" . | nindent 12 }}
            {{- if .Values.allowAnonymous }}
            - --allow-anonymous
            {{- end }}
            {{- if .Values.tls.clients }}
            {{- $_ := required "tls.clients needs tls.nodes" .Values.tls.nodes }}
            - --client-cert-auth
            {{- end }}
            {{- if .Values.natsKV }}
            - --nats-kv
            {{- end }}
            {{- with .Values.electionTimeout }}
            - --election-timeout={{ . }}
            {{- end }}
            {{- if .Values.leaderPriorities }}
            - --config=/run/kvorum/config/$(POD).conf
            {{- end }}
            {{- if $issuers }}
            - --issuers-file=/run/kvorum/config/issuers.yaml
            {{- end }}
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
          {{- include "kvorum.env" . | nindent 10 }}
            {{- with .Values.leaderPriorities }}
            # Nodes read --config only at their start. This restarts them when it changes.
            - {name: LEADER_PRIORITIES, value: {{ toJson . | quote }}}
            {{- end }}
            {{- if $issuers }}
            # Running nodes ignore invalid issuers, but none would start again. A restart shows that in the rollout.
            - {name: ISSUERS_DIGEST, value: {{ toJson $tokens | sha256sum | trunc 16 | quote }}}
            {{- end }}
            # For "kubectl exec POD -- kvorum ...".
            - {name: KVORUM_CLI_SECRET_FILE, value: /run/kvorum/secret/cluster}
            {{- if .Values.tls.nodes }}
            - {name: KVORUM_SERVER, value: "tls://$(POD).{{ $name }}-nodes.$(NAMESPACE).svc:4222"}
            - {name: KVORUM_CLI_CA_FILE, value: /run/kvorum/tls/ca.crt}
            {{- end }}
            {{- if .Values.tls.clients }}
            - {name: KVORUM_CLI_CERT_FILE, value: /run/kvorum/tls/tls.crt}
            - {name: KVORUM_CLI_KEY_FILE, value: /run/kvorum/tls/tls.key}
            {{- end }}
          ports:
            - {name: nats, containerPort: 4222}
            - {name: routes, containerPort: 6222}
            - {name: peers, containerPort: 7000}
            - {name: metrics, containerPort: 9100}
          {{- include "kvorum.probes" . | nindent 10 }}
          resources: {{ toJson .Values.resources.nodes }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
            {{- include "kvorum.secretMounts" (list . .Values.tls.nodes) | nindent 12 }}
            {{- include "kvorum.crlMount" $crl | nindent 12 }}
            {{- if or .Values.leaderPriorities $issuers }}
            - {name: config, mountPath: /run/kvorum/config, readOnly: true}
            {{- end }}
            {{- if $tokens.files }}
            - {name: issuers, mountPath: /run/kvorum/issuers, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "kvorum.secretVolumes" (list . .Values.tls.nodes) | nindent 8 }}
        {{- include "kvorum.crlVolume" $crl | nindent 8 }}
        {{- if or .Values.leaderPriorities $issuers }}
        - name: config
          configMap: {name: {{ $name }}-nodes}
        {{- end }}
        {{- with $tokens.files }}
        - name: issuers
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "kvorum.claim" . | nindent 8 }}

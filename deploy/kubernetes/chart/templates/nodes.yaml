{{- $name := include "name" . -}}
{{- $peers := list -}}
{{- range until 3 -}}
{{- $peers = append $peers (printf "%s-%d=%s-%d.%s-nodes.$(NAMESPACE).svc:7000" $name . $name . $name) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "labels" (list . "node") | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ $name }}-nodes
  # The first start needs all founders at once. Updates go one by one all the same.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "labels" (list . "node") | nindent 8 }}
    spec:
      {{- include "pod" (list . "node") | nindent 6 }}
      # So that a node knows from the StatefulSet's scale whether it is stopped for good.
      serviceAccountName: {{ $name }}-nodes
      # A node that is stopped for good waits up to four minutes until the others can do
      # without it. Any other stop takes seconds.
      terminationGracePeriodSeconds: 300
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: &pods
            matchLabels:
              {{- include "selector" (list . "node") | nindent 14 }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *pods
      containers:
        - name: node
          {{- include "container" . | nindent 10 }}
          command: [/kvorum-node]
          args:
            # The same for any number of nodes, and for ever: with one, it founds the cluster
            # alone, and all others join.
            - --peers={{ join "," $peers }}
            - --statefulset={{ $name }}
            - --advertise=$(POD).{{ $name }}-nodes.$(NAMESPACE).svc
            - --listen=0.0.0.0:4222
            - --metrics-listen=0.0.0.0:9100
            - --data-dir=/data/kvorum
            {{- include "secretFlags" (list . .Values.tls.nodes) | nindent 12 }}
            {{- if .Values.tls.clients }}
            {{- $_ := required "tls.clients needs tls.nodes" .Values.tls.nodes }}
            - --client-cert-auth
            {{- end }}
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
          {{- include "env" . | nindent 10 }}
          ports:
            - {name: nats, containerPort: 4222}
            - {name: routes, containerPort: 6222}
            - {name: peers, containerPort: 7000}
            - {name: metrics, containerPort: 9100}
          {{- include "probes" . | nindent 10 }}
          resources: {{ toJson .Values.resources.nodes }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- include "secretMounts" (list . .Values.tls.nodes) | nindent 12 }}
      volumes:
        {{- include "secretVolumes" (list . .Values.tls.nodes) | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}

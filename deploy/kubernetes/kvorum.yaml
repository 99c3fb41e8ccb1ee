# The chart's default objects, for kubectl without Helm. Create the cluster secret and root's password first:
#
#   kubectl create secret generic kvorum --from-literal=cluster="$(head -c 32 /dev/urandom | base64)" \
#     --from-literal=password="$(head -c 24 /dev/urandom | base64)"
#   kubectl apply -f deploy/kubernetes/kvorum.yaml
#
# If the Job kvorum-users has not finished, as with a wrong image, delete it before you apply this file again.
#
# This file is generated. Change the chart, and run in tests/kubernetes: GOWORK=off go test -run TestManifests -update .
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvorum-nodes
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
---
# Nodes read their StatefulSet, and check whether another pod has left a volume behind.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvorum-nodes
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
rules:
  - apiGroups: [apps]
    resources: [statefulsets, statefulsets/scale]
    resourceNames: [kvorum]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [data-kvorum-1, data-kvorum-2, data-kvorum-3, data-kvorum-4, data-kvorum-5, data-kvorum-6]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvorum-nodes
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kvorum-nodes}
subjects:
  - {kind: ServiceAccount, name: kvorum-nodes}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvorum-console
  labels:
    app.kubernetes.io/component: console
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: console
  template:
    metadata:
      labels:
        app.kubernetes.io/component: console
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: kvorum
      annotations: {"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":"tmp"}
    spec:
      enableServiceLinks: false # variables that begin with KVORUM_ are settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: console
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum-console]
          # It listens on the pod's loopback address: only kubectl port-forward leads there.
          args:
            - --nats=nats://kvorum.$(NAMESPACE).svc:4222
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources: {"limits":{"memory":"512Mi"},"requests":{"cpu":"50m","memory":"64Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
---
# A drain evicts one pod of a component at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum-node
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: node
---
# A drain evicts one pod of a component at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum-watch
  labels:
    app.kubernetes.io/component: watch
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: watch
---
# A drain evicts one pod of a component at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum-etcd
  labels:
    app.kubernetes.io/component: etcd
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: etcd
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvorum-watch
  labels:
    app.kubernetes.io/component: watch
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: watch
  template:
    metadata:
      labels:
        app.kubernetes.io/component: watch
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: kvorum
      annotations: {"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":"tmp"}
    spec:
      enableServiceLinks: false # variables that begin with KVORUM_ are settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: watch
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: watch
      containers:
        - name: watch
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum-watch]
          args:
            - --name=$(POD)
            # All nodes that there are.
            - --routes=kvorum-nodes.$(NAMESPACE).svc:6222
            - --metrics-listen=0.0.0.0:9100
            - --secret-file=/run/kvorum/secret/cluster
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: metrics, containerPort: 9100}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
          resources: {"limits":{"memory":"512Mi"},"requests":{"cpu":"50m","memory":"64Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secret
          secret: {secretName: kvorum, defaultMode: 0440}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvorum-etcd
  labels:
    app.kubernetes.io/component: etcd
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: etcd
  template:
    metadata:
      labels:
        app.kubernetes.io/component: etcd
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: kvorum
      annotations: {"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":"tmp"}
    spec:
      enableServiceLinks: false # variables that begin with KVORUM_ are settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: etcd
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: etcd
      containers:
        - name: etcd
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum-etcd]
          args:
            - --nats=nats://kvorum.$(NAMESPACE).svc:4222
            - --listen=0.0.0.0:2379
            - --advertise-client-urls=http://kvorum-etcd.$(NAMESPACE).svc:2379
            - --metrics-listen=0.0.0.0:9100
            - --secret-file=/run/kvorum/secret/cluster
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: etcd, containerPort: 2379}
            - {name: metrics, containerPort: 9100}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
          resources: {"limits":{"memory":"512Mi"},"requests":{"cpu":"50m","memory":"64Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp} # snapshots on their way to etcd's clients
            - {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secret
          secret: {secretName: kvorum, defaultMode: 0440}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
  annotations:
    kvorum.dev/nodes: "3"
    kvorum.dev/machines: unknown
spec:
  replicas: 3
  serviceName: kvorum-nodes
  # OrderedReady would not create or replace a pod while one with a lower ordinal is unready,
  # and no node is ready without a quorum. This field is immutable.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kvorum
      app.kubernetes.io/instance: kvorum
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: kvorum
      annotations: {"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":"tmp"}
    spec:
      enableServiceLinks: false # variables that begin with KVORUM_ are settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # A terminating node reads the StatefulSet to tell a scale-down from a restart.
      serviceAccountName: kvorum-nodes
      # A terminating node keeps running while the quorum depends on it. Otherwise it exits in seconds.
      terminationGracePeriodSeconds: 3600
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # A drained machine counts as empty, so its node waits for a free machine instead of joining another node.
          # With Honor, nodes can share machines even if a tainted one is empty.
          nodeTaintsPolicy: Ignore
          labelSelector: &pods
            matchLabels:
              app.kubernetes.io/name: kvorum
              app.kubernetes.io/instance: kvorum
              app.kubernetes.io/component: node
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: *pods
      containers:
        - name: node
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum-node]
          args:
            - --peers=kvorum-0=kvorum-0.kvorum-nodes.$(NAMESPACE).svc:7000,kvorum-1=kvorum-1.kvorum-nodes.$(NAMESPACE).svc:7000,kvorum-2=kvorum-2.kvorum-nodes.$(NAMESPACE).svc:7000
            - --statefulset=kvorum
            - --advertise=$(POD).kvorum-nodes.$(NAMESPACE).svc
            - --listen=0.0.0.0:4222
            - --metrics-listen=0.0.0.0:9100
            - --data-dir=/data/kvorum
            - --secret-file=/run/kvorum/secret/cluster
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # For "kubectl exec POD -- kvorum ...".
            - {name: KVORUM_CLI_SECRET_FILE, value: /run/kvorum/secret/cluster}
          ports:
            - {name: nats, containerPort: 4222}
            - {name: routes, containerPort: 6222}
            - {name: peers, containerPort: 7000}
            - {name: metrics, containerPort: 9100}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"250m","memory":"512Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secret
          secret: {secretName: kvorum, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
---
# For NATS clients: one address for all nodes.
# A NATS server speaks first, so a service mesh must not wait for the client to detect the protocol.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  selector:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: node
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
---
# A DNS name for each node, also while it is unready or terminating: its peers must reach it.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-nodes
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: node
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: tcp}
    - {name: routes, port: 6222, targetPort: routes, appProtocol: tcp}
    - {name: peers, port: 7000, targetPort: peers, appProtocol: tcp}
---
# For etcd's clients.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-etcd
  labels:
    app.kubernetes.io/component: etcd
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  selector:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: etcd
  ports:
    - {name: etcd, port: 2379, targetPort: etcd, appProtocol: tcp}
---
# Enables authentication, which is idempotent. A Job is immutable, so it is deleted when it has finished.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvorum-users
  labels:
    app.kubernetes.io/component: users
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/component: users
        app.kubernetes.io/instance: kvorum
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: kvorum
      annotations: {"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":"tmp"}
    spec:
      enableServiceLinks: false # variables that begin with KVORUM_ are settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      restartPolicy: OnFailure
      containers:
        - name: users
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum]
          args:
            - auth
            - enable
            - --password-file=/run/kvorum/root/password
            - --timeout=1h # waits for the nodes without Kubernetes' restart backoff
            - --server=nats://kvorum.$(NAMESPACE).svc:4222
            - --secret-file=/run/kvorum/secret/cluster
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources: {"limits":{"memory":"512Mi"},"requests":{"cpu":"50m","memory":"64Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: root, mountPath: /run/kvorum/root, readOnly: true}
            - {name: secret, mountPath: /run/kvorum/secret, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: root
          secret: {secretName: kvorum, defaultMode: 0440}
        - name: secret
          secret: {secretName: kvorum, defaultMode: 0440}

# Restores a backup into the first node's volume: see "Restore" in docs/install/kubernetes.md. In a copy of
# this file, change the backup's name, the image, and everything else that is not the chart's default.
#
# This file is generated. Change the chart, and run in tests/kubernetes: GOWORK=off go test -run TestManifests -update .
---
# Runs before any data is deleted. It checks the backup, and that the Jobs below will be admitted.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvorum-verify
  labels:
    app.kubernetes.io/component: restore
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
    kvorum.dev/step: verify
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/component: restore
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
      restartPolicy: Never
      containers:
        - name: verify
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum]
          args: [snapshot, status, "/backups/monday.backup"]
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"250m","memory":"512Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: backups, mountPath: /backups, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: backups
          persistentVolumeClaim: {claimName: backups}
---
# The volume of the first node, as the StatefulSet would create it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-kvorum-0
  labels:
    app.kubernetes.io/name: kvorum
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/component: node
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: kvorum-restore
  labels:
    app.kubernetes.io/component: restore
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/component: restore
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
      restartPolicy: Never
      containers:
        - name: restore
          image: kvorum:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [/kvorum-node]
          args:
            - restore
            - "/backups/monday.backup"
            - --name=kvorum-0
            - --data-dir=/data/kvorum
            - --peers=kvorum-0=kvorum-0.kvorum-nodes.$(NAMESPACE).svc:7000,kvorum-1=kvorum-1.kvorum-nodes.$(NAMESPACE).svc:7000,kvorum-2=kvorum-2.kvorum-nodes.$(NAMESPACE).svc:7000
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"250m","memory":"512Mi"}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
            - {name: backups, mountPath: /backups, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: data
          persistentVolumeClaim: {claimName: data-kvorum-0}
        - name: backups
          persistentVolumeClaim: {claimName: backups}
---
# The backup may be from before authentication was enabled. This Job waits for the nodes.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvorum-restore-users
  labels:
    app.kubernetes.io/component: restore
    app.kubernetes.io/instance: kvorum
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: kvorum
spec:
  backoffLimit: 20
  template:
    metadata:
      labels:
        app.kubernetes.io/component: restore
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

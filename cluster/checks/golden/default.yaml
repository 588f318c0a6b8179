---
# Source: quorate/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    # The nodes, the backup and the test.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: prod
      ports:
        - {port: peers}
        - {port: admin}
    - ports:
        - {port: clients}

---
# Source: quorate/templates/disruption.yaml
# A machine that is drained takes one node at a time: of three, two are enough.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      app.kubernetes.io/component: node

---
# Source: quorate/templates/found.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: prod-quorate-found
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "prod-quorate"
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
---
# Source: quorate/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
data:
  node.toml: |
    [cluster]
    admin_key_file = "/run/quorate/admin/admin-token"
    auto_join_secret_file = "/run/quorate/bootstrap/bootstrap-secret"
    peer_address = "@NAME@.prod-quorate-peers.gateway.svc:7000"
    peer_listen = "0.0.0.0:7000"
    seeds = ["prod-quorate-0.prod-quorate-peers.gateway.svc:7000", "prod-quorate-1.prod-quorate-peers.gateway.svc:7000", "prod-quorate-2.prod-quorate-peers.gateway.svc:7000", "prod-quorate-peers.gateway.svc:7000"]
    stateful_set = true
    [node]
    admin_address = "@NAME@.prod-quorate-peers.gateway.svc:8081"
    admin_listen = "0.0.0.0:8081"
    client_listen = "0.0.0.0:8080"
    data_dir = "/var/lib/quorate/node"
    drain_ms = 300000
    name = "@NAME@"
    unready_ms = 10000
    zone = "@ZONE@"

---
# Source: quorate/templates/found.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: prod-quorate-found
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
# Source: quorate/templates/serviceaccount.yaml
# The number of replicas tells a restart from a scale-down. The claims show whether a volume may have an earlier cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [prod-quorate], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
---
# Source: quorate/templates/found.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: prod-quorate-found
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: prod-quorate-found}
subjects:
  - {kind: ServiceAccount, name: prod-quorate-found, namespace: "gateway"}

---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: prod-quorate}
subjects:
  - {kind: ServiceAccount, name: "prod-quorate", namespace: "gateway"}

---
# Source: quorate/templates/services.yaml
# Each pod by its name, ready or not: nodes must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: prod-quorate-peers
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/component: node
  ports:
    - {name: peers, port: 7000, targetPort: peers}
    - {name: admin, port: 8081, targetPort: admin}
---
# Source: quorate/templates/services.yaml
# What clients use.
apiVersion: v1
kind: Service
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/component: node
  ports:
    - {name: clients, port: 80, targetPort: clients}
---
# Source: quorate/templates/services.yaml
# What operators use: any node, ready or not, for that is when one looks.
apiVersion: v1
kind: Service
metadata:
  name: prod-quorate-admin
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
    quorate/service: admin
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/component: node
  ports:
    - {name: admin, port: 8081, targetPort: admin}

---
# Source: quorate/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  serviceName: prod-quorate-peers
  replicas: 3
  # No pod is ready before a majority runs, so all must start together. An upgrade still restarts one at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 10
  # A volume holds what its node may still spend, so only an operator deletes it.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: prod
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: quorate
        app.kubernetes.io/version: 0.4.0
        helm.sh/chart: quorate-0.4.0
      annotations:
        checksum/config: e029bed99c80253b027b72cbb34b53265213a1ec80c4181b91076a89bdb655c9
        kubectl.kubernetes.io/default-container: quorate
    spec:
      serviceAccountName: "prod-quorate"
      automountServiceAccountToken: true
      # The time for a drain, as much again in case it fails, and the limits in the node's stop_pod.rs. Most pods need seconds.
      terminationGracePeriodSeconds: 900
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: prod
              app.kubernetes.io/component: node
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: prod
              app.kubernetes.io/component: node
      initContainers:
        # An invalid setting stops the rollout here, and `kubectl describe pod` shows its key.
        - name: configure
          image: quorate:0.4.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command:
            - /bin/sh
            - -ec
            - |
              sed -e "s/@NAME@/$NAME/g" -e "s/@ZONE@/$ZONE/g" -e '/^zone = ""$/d' /template/node.toml > /etc/quorate/node.toml
              quorate config validate /etc/quorate/node.toml
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Empty where Kubernetes does not label pods with their zone.
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          volumeMounts:
            - {name: template, mountPath: /template, readOnly: true}
            - {name: config, mountPath: /etc/quorate}
      containers:
        - name: quorate
          image: quorate:0.4.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - {name: QUORATE_SERVER, value: "http://localhost:8081"}
            - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: peers, containerPort: 7000}
          # Passes once the node has caught up. A pod waits up to half an hour for its cluster before it is restarted.
          startupProbe:
            httpGet: {path: /startupz, port: admin, scheme: HTTP}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: HTTP}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
      volumes:
        - name: template
          configMap: {name: prod-quorate}
        - name: config
          emptyDir: {}
        - name: admin
          projected:
            defaultMode: 288  # 0440
            sources:
              - secret: {name: "prod-quorate-admin", optional: true}
        - name: bootstrap
          secret: {secretName: "prod-quorate-cluster", defaultMode: 288}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: quorate
          app.kubernetes.io/instance: prod
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}

---
# Source: quorate/templates/found.yaml
# Creates the Secrets that a new cluster needs, and leaves existing ones alone. Random values in the chart would differ in each
# rendering. A Job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: prod-quorate-found-a3c0c25b
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  backoffLimit: 1000
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: prod
        app.kubernetes.io/name: quorate
        app.kubernetes.io/component: found
    spec:
      restartPolicy: OnFailure
      serviceAccountName: prod-quorate-found
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: create-secrets
          image: quorate:0.4.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              cpu: "1"
              memory: 2Gi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          args:
            - kubernetes
            - create-secrets
            - --admin=prod-quorate-admin
            - --bootstrap=prod-quorate-cluster
---
# Source: quorate/templates/test.yaml
# `helm test`: passes once the cluster has a quorum and, with three or more nodes, can lose a voter.
apiVersion: v1
kind: Pod
metadata:
  name: prod-quorate-test
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 10001
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: quorate:0.4.0
      imagePullPolicy: IfNotPresent
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        limits:
          cpu: "1"
          memory: 2Gi
        requests:
          cpu: 50m
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      args: [probe, clusterz]
      env:
        - {name: QUORATE_SERVER, value: "http://prod-quorate-admin.gateway.svc:8081"}
        - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
      volumeMounts:
        - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
  volumes:
    - name: admin
      projected:
        defaultMode: 288  # 0440
        sources:
          - secret: {name: "prod-quorate-admin", optional: true}


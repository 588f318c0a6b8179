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
      from:
        - namespaceSelector:
            matchLabels:
              team: search
    - ports:
        - {port: admin}
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring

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
  name: "gateway"
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::1:role/gateway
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
    exporters = [{ kind = "otlp", name = "traces", url = "http://collector:4318" }]
    [apply]
    file = "/etc/quorate-objects/objects.yaml"
    prune = true
    [cluster]
    admin_key_file = "/run/quorate/admin/admin-token"
    auto_join_secret_file = "/run/quorate/bootstrap/bootstrap-secret"
    peer_address = "@NAME@.prod-quorate-peers.gateway.svc:7000"
    peer_listen = "0.0.0.0:7000"
    seeds = ["prod-quorate-0.prod-quorate-peers.gateway.svc:7000", "prod-quorate-1.prod-quorate-peers.gateway.svc:7000", "prod-quorate-2.prod-quorate-peers.gateway.svc:7000", "prod-quorate-3.prod-quorate-peers.gateway.svc:7000", "prod-quorate-4.prod-quorate-peers.gateway.svc:7000", "prod-quorate-peers.gateway.svc:7000"]
    stateful_set = true
    [limits]
    body_bytes_max = 104857600
    budget_wait_ms = 500
    [node]
    admin_address = "@NAME@.prod-quorate-peers.gateway.svc:8081"
    admin_listen = "0.0.0.0:8081"
    answer_details = false
    client_listen = "0.0.0.0:8080"
    cors_origins = ["https://app.example.com"]
    data_dir = "/var/lib/quorate/node"
    drain_ms = 60000
    litellm_api = true
    name = "@NAME@"
    unready_ms = 5000
    zone = "@ZONE@"
    [tls]
    admin = { certificate_file = "/run/quorate/tls/admin/tls.crt", key_file = "/run/quorate/tls/admin/tls.key" }
    client = { certificate_file = "/run/quorate/tls/client/tls.crt", key_file = "/run/quorate/tls/client/tls.key" }

---
# Source: quorate/templates/objects.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: prod-quorate-objects
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
data:
  objects.yaml: |
    budgets:
    - limit: $500/month
      subject: team:search
    teams:
    - name: search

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
  - {kind: ServiceAccount, name: "gateway", namespace: "gateway"}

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
  annotations:
    example.org/internal: "true"
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/component: node
  ports:
    - {name: clients, port: 8080, targetPort: clients}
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
  replicas: 5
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
        azure.workload.identity/use: "true"
        helm.sh/chart: quorate-0.4.0
      annotations:
        checksum/config: c1e237754d6d62864cb4740e9193c9b29f0fff083f281dc7cb72dbafb6b59d9b
        kubectl.kubernetes.io/default-container: quorate
        example.org/owner: platform
    spec:
      serviceAccountName: "gateway"
      automountServiceAccountToken: true
      # The time for a drain, as much again in case it fails, and the limits in the node's stop_pod.rs. Most pods need seconds.
      terminationGracePeriodSeconds: 410
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      nodeSelector:
        disk: ssd
      tolerations:
        - key: gateway
          operator: Exists
      priorityClassName:
        critical
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: pool
                operator: In
                values:
                - gateway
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
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 8Gi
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
            - name: LOG_TAG
              value: prod
          envFrom:
            - secretRef:
                name: providers
          volumeMounts:
            - {name: template, mountPath: /template, readOnly: true}
            - {name: config, mountPath: /etc/quorate}
            - {name: secret-0, mountPath: /run/quorate/secrets/llm.example.com-tls, readOnly: true}
            - {name: tls-client, mountPath: /run/quorate/tls/client, readOnly: true}
            - {name: tls-admin, mountPath: /run/quorate/tls/admin, readOnly: true}
            - mountPath: /extra
              name: extra
      containers:
        - name: quorate
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 8Gi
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
            - {name: QUORATE_SERVER, value: "https://localhost:8081"}
            - {name: QUORATE_CA_FILE, value: /run/quorate/admin/ca.crt}
            - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
            - name: LOG_TAG
              value: prod
          envFrom:
            - secretRef:
                name: providers
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: peers, containerPort: 7000}
          # Passes once the node has caught up. A pod waits up to half an hour for its cluster before it is restarted.
          startupProbe:
            httpGet: {path: /startupz, port: admin, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
            - {name: objects, mountPath: /etc/quorate-objects, readOnly: true}
            - {name: secret-0, mountPath: /run/quorate/secrets/llm.example.com-tls, readOnly: true}
            - {name: tls-client, mountPath: /run/quorate/tls/client, readOnly: true}
            - {name: tls-admin, mountPath: /run/quorate/tls/admin, readOnly: true}
            - mountPath: /extra
              name: extra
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
              - secret:
                  name: "prod-quorate-tls"
                  items: [{key: ca.crt, path: ca.crt}]
        - name: bootstrap
          secret: {secretName: "our-bootstrap", defaultMode: 288}
        - name: objects
          configMap: {name: "prod-quorate-objects"}
        - name: secret-0
          secret: {secretName: "llm.example.com-tls", defaultMode: 288}
        - name: tls-client
          secret: {secretName: "public-tls", defaultMode: 288}
        - name: tls-admin
          secret: {secretName: "prod-quorate-tls", defaultMode: 288}
        - configMap:
            name: extra
          name: extra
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
        storageClassName: fast
        resources: {requests: {storage: 100Gi}}

---
# Source: quorate/templates/found.yaml
# Creates the Secrets that a new cluster needs, and leaves existing ones alone. Random values in the chart would differ in each
# rendering. A Job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  name: prod-quorate-found-882a5821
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
        azure.workload.identity/use: "true"
        app.kubernetes.io/component: found
    spec:
      restartPolicy: OnFailure
      serviceAccountName: prod-quorate-found
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      nodeSelector:
        disk: ssd
      tolerations:
        - key: gateway
          operator: Exists
      priorityClassName:
        critical
      securityContext:
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: create-secrets
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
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
---
# Source: quorate/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: prod-quorate-backup
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            app.kubernetes.io/instance: prod
            app.kubernetes.io/name: quorate
            azure.workload.identity/use: "true"
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          enableServiceLinks: false
          imagePullSecrets:
            - name: registry
          nodeSelector:
            disk: ssd
          tolerations:
            - key: gateway
              operator: Exists
          priorityClassName:
            critical
          securityContext:
            fsGroupChangePolicy: OnRootMismatch
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: registry.example/quorate:1.2.3
              imagePullPolicy: Always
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
              # Old files are deleted only after the new one has been verified.
              command:
                - /bin/sh
                - -ec
                - |
                  prefix=/backups/prod-quorate
                  quorate snapshot save "$prefix.$(date -u +%Y%m%dT%H%M%SZ).snapshot"
                  ls -r "$prefix".*.snapshot | tail -n +4 | xargs -r rm
              env:
                - {name: QUORATE_SERVER, value: "https://prod-quorate-admin.gateway.svc:8081"}
                - {name: QUORATE_CA_FILE, value: /run/quorate/admin/ca.crt}
                - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
              volumeMounts:
                - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
                - {name: backups, mountPath: /backups}
          volumes:
            - name: admin
              projected:
                defaultMode: 288  # 0440
                sources:
                  - secret: {name: "prod-quorate-admin", optional: true}
                  - secret:
                      name: "prod-quorate-tls"
                      items: [{key: ca.crt, path: ca.crt}]
            - name: backups
              persistentVolumeClaim: {claimName: "backups"}

---
# Source: quorate/templates/ingress.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
spec:
  ingressClassName: "nginx"
  tls:
    - hosts:
      - llm.example.com
      secretName: public-tls
  rules:
    - host: "llm.example.com"
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: prod-quorate, port: {name: clients}}}

---
# Source: quorate/templates/certificate.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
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
  secretName: prod-quorate-tls
  issuerRef:
    kind: ClusterIssuer
    name: private-ca
  dnsNames:
    - prod-quorate.gateway.svc
    - prod-quorate-admin.gateway.svc
    - "*.prod-quorate-peers.gateway.svc"
    # For `kubectl port-forward`.
    - localhost
    - "admin.example.com"

---
# Source: quorate/templates/httproute.yaml
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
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
  parentRefs:
    - name: edge
  hostnames:
    - llm.example.com
  rules:
    - backendRefs: [{name: prod-quorate, port: 8080}]
      # A Gateway's default timeout would cut streams.
      timeouts: {request: 0s}

---
# Source: quorate/templates/prometheusrule.yaml
# The alerts of cluster/prometheus, for this release's pods alone.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
    release: prometheus
spec:
  groups:
  - name: quorate
    rules:
    - alert: QuorateNoLeader
      annotations:
        runbook: docs/operations/lost-quorum.md
        summary: '{{ $labels.instance }} has no leader: admin changes are rejected,
          and requests fail once its lease expires'
      expr: quorate_raft_leader{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        == 0
      for: 15s
      labels:
        severity: page
    - alert: QuorateNotFresh
      annotations:
        runbook: docs/operations/lost-quorum.md
        summary: '{{ $labels.instance }} has had no quorum for longer than the revocation
          bound: it rejects requests'
      expr: quorate_lease_left_seconds{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        <= 0
      for: 15s
      labels:
        severity: page
    - alert: QuorateReplicasDiffer
      annotations:
        runbook: docs/operations/corruption.md
        summary: the state of {{ $labels.instance }} differs from that of {{ $value
          }} other voters
      expr: quorate_replicas_differing{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        > 0
      labels:
        severity: page
    - alert: QuorateInvariantBroken
      annotations:
        runbook: docs/operations/corruption.md
        summary: the ledger of {{ $labels.instance }} breaks an invariant, so a budget
          may be wrong
      expr: quorate_ledger_invariant_broken{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        > 0
      labels:
        severity: page
    - alert: QuorateOverspends
      annotations:
        runbook: docs/operations/lost-quorum.md
        summary: '{{ $labels.instance }} is overspending budgets: it serves open keys
          without a quorum'
      expr: increase(quorate_requests_overspending_total{job="quorate", namespace="gateway",
        service="prod-quorate-admin"}[5m]) > 0
      labels:
        severity: page
    - alert: QuorateNodeDown
      annotations:
        runbook: docs/operations/lost-node.md
        summary: '{{ $labels.instance }} does not respond'
      expr: up{job="quorate", namespace="gateway", service="prod-quorate-admin"} ==
        0
      for: 1m
      labels:
        severity: ticket
    - alert: QuorateToleratesNoFailure
      annotations:
        runbook: docs/operations/lost-node.md
        summary: 'voters are down or drained: one more failure would lose the quorum'
      expr: |
        max by (job, namespace, service) (quorate_cluster_tolerance{job="quorate", namespace="gateway", service="prod-quorate-admin"}) < 1
          and count by (job, namespace, service) (up{job="quorate", namespace="gateway", service="prod-quorate-admin"}) > 2
      for: 10m
      labels:
        severity: page
    - alert: QuorateFallsBehind
      annotations:
        runbook: docs/operations/slow-fsync.md
        summary: '{{ $labels.instance }} is {{ $value }} log entries behind the other
          nodes'
      expr: |
        max by (job, namespace, service) (quorate_raft_committed_index{job="quorate", namespace="gateway", service="prod-quorate-admin"}) - on (job) group_right () quorate_raft_applied_index{job="quorate", namespace="gateway", service="prod-quorate-admin"} > 1000
      for: 1m
      labels:
        severity: ticket
    - alert: QuorateSlowDisk
      annotations:
        runbook: docs/operations/slow-fsync.md
        summary: the p99 fsync latency of {{ $labels.instance }} is {{ $value | humanizeDuration
          }}
      expr: histogram_quantile(0.99, rate(quorate_raft_log_sync_seconds_bucket{job="quorate",
        namespace="gateway", service="prod-quorate-admin"}[5m])) > 0.1
      for: 5m
      labels:
        severity: ticket
    - alert: QuorateDiskStalls
      annotations:
        runbook: docs/operations/slow-fsync.md
        summary: 'a disk write on {{ $labels.instance }} took over two seconds: the
          node avoids leadership'
      expr: increase(quorate_disk_stalls_total{job="quorate", namespace="gateway", service="prod-quorate-admin"}[10m])
        > 0
      labels:
        severity: ticket
    - alert: QuorateDiskFills
      annotations:
        runbook: docs/operations/disk-full.md
        summary: '{{ $value | humanizePercentage }} of the disk of {{ $labels.instance
          }} is used'
      expr: quorate_disk_used_ratio{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        > 0.85
      for: 5m
      labels:
        severity: ticket
    - alert: QuorateClockOff
      annotations:
        runbook: docs/operations/clock-skew.md
        summary: the clock of {{ $labels.instance }} differs from the majority's by
          {{ $value }} s
      expr: abs(quorate_clock_skew_seconds{job="quorate", namespace="gateway", service="prod-quorate-admin"})
        > 0.25
      for: 1m
      labels:
        severity: ticket
    - alert: QuorateApplyFails
      annotations:
        runbook: docs/apply.md
        summary: '{{ $labels.instance }} cannot apply the objects file: its log names
          the cause'
      expr: quorate_apply_failed{job="quorate", namespace="gateway", service="prod-quorate-admin"}
        > 0
      for: 2m
      labels:
        severity: ticket
    - alert: QuorateCopyRefused
      annotations:
        runbook: docs/operations/duplicate-node.md
        summary: '{{ $labels.instance }} rejected a peer that uses a copied or outdated
          data directory'
      expr: increase(quorate_copies_refused_total{job="quorate", namespace="gateway",
        service="prod-quorate-admin"}[10m]) > 0
      labels:
        severity: ticket
    - alert: QuorateLeaderKeepsChanging
      annotations:
        runbook: docs/operations/slow-fsync.md
        summary: '{{ $labels.instance }} saw {{ $value | humanize }} leader changes
          within ten minutes'
      expr: increase(quorate_raft_leader_changes_total{job="quorate", namespace="gateway",
        service="prod-quorate-admin"}[10m]) > 5
      labels:
        severity: ticket
    - alert: QuorateAuthorityEnds
      annotations:
        runbook: docs/operations/certificates.md
        summary: the certificate authority expires in {{ $value | humanizeDuration }};
          nodes will then reject each other
      expr: min by (job, namespace, service) (quorate_authority_until_seconds{job="quorate",
        namespace="gateway", service="prod-quorate-admin"} > 0) - time() < 30 * 86400
      labels:
        severity: ticket
    - alert: QuorateBudgetInDoubt
      annotations:
        runbook: docs/operations/lost-node.md
        summary: 'grants of dead nodes are in doubt: they count as spent until they
          are resolved'
      expr: max by (job, namespace, service) (quorate_sessions_in_doubt{job="quorate",
        namespace="gateway", service="prod-quorate-admin"}) > 0
      for: 10m
      labels:
        severity: ticket
    - alert: QuorateAnswersCut
      annotations:
        runbook: docs/errors/cut_by_budget.md
        summary: budgets have cut more than ten answers within an hour
      expr: sum by (job, namespace, service) (increase(quorate_answers_cut_by_budget_total{job="quorate",
        namespace="gateway", service="prod-quorate-admin"}[1h])) > 10
      labels:
        severity: ticket

---
# Source: quorate/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: prod-quorate
  namespace: "gateway"
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.4.0
    release: prometheus
spec:
  # Makes the job `quorate`, which the shipped alerts and dashboards select.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      quorate/service: admin
  endpoints:
    - port: admin
      path: /metrics
      interval: 30s
      scheme: https
      tlsConfig:
        serverName: prod-quorate-admin.gateway.svc
        ca: {secret: {name: "prod-quorate-tls", key: ca.crt}}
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
  imagePullSecrets:
    - name: registry
  nodeSelector:
    disk: ssd
  tolerations:
    - key: gateway
      operator: Exists
  priorityClassName:
    critical
  securityContext:
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: registry.example/quorate:1.2.3
      imagePullPolicy: Always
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
        - {name: QUORATE_SERVER, value: "https://prod-quorate-admin.gateway.svc:8081"}
        - {name: QUORATE_CA_FILE, value: /run/quorate/admin/ca.crt}
        - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
      volumeMounts:
        - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
  volumes:
    - name: admin
      projected:
        defaultMode: 288  # 0440
        sources:
          - secret: {name: "prod-quorate-admin", optional: true}
          - secret:
              name: "prod-quorate-tls"
              items: [{key: ca.crt, path: ca.crt}]
---
# Source: quorate/templates/test.yaml
# Invalid objects do not stop the nodes, so they fail this test. Its log names the key.
apiVersion: v1
kind: Pod
metadata:
  name: prod-quorate-test-objects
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
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  imagePullSecrets:
    - name: registry
  nodeSelector:
    disk: ssd
  tolerations:
    - key: gateway
      operator: Exists
  priorityClassName:
    critical
  securityContext:
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: registry.example/quorate:1.2.3
      imagePullPolicy: Always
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
      args: [apply, --dry-run, --prune, /etc/quorate-objects/objects.yaml]
      env:
        - {name: QUORATE_SERVER, value: "https://prod-quorate-admin.gateway.svc:8081"}
        - {name: QUORATE_CA_FILE, value: /run/quorate/admin/ca.crt}
        - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
        - name: LOG_TAG
          value: prod
      envFrom:
        - secretRef:
            name: providers
      volumeMounts:
        - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
        - {name: objects, mountPath: /etc/quorate-objects, readOnly: true}
        - {name: secret-0, mountPath: /run/quorate/secrets/llm.example.com-tls, readOnly: true}
        - {name: tls-client, mountPath: /run/quorate/tls/client, readOnly: true}
        - {name: tls-admin, mountPath: /run/quorate/tls/admin, readOnly: true}
        - mountPath: /extra
          name: extra
  volumes:
    - name: admin
      projected:
        defaultMode: 288  # 0440
        sources:
          - secret: {name: "prod-quorate-admin", optional: true}
          - secret:
              name: "prod-quorate-tls"
              items: [{key: ca.crt, path: ca.crt}]
    - name: objects
      configMap: {name: "prod-quorate-objects"}
    - name: secret-0
      secret: {secretName: "llm.example.com-tls", defaultMode: 288}
    - name: tls-client
      secret: {secretName: "public-tls", defaultMode: 288}
    - name: tls-admin
      secret: {secretName: "prod-quorate-tls", defaultMode: 288}
    - configMap:
        name: extra
      name: extra


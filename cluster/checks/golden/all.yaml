---
# Source: quorate/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: prod-quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    # Nodes, and the job that founds the cluster. Whoever may reach the admin address of a node without a cluster can found one.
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
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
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
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
---
# Source: quorate/templates/configmap.yaml
# The file of a node, in which its pod writes its own name and zone.
apiVersion: v1
kind: ConfigMap
metadata:
  name: prod-quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
data:
  node.toml: |
    [node]
    name = "@NAME@"
    zone = "@ZONE@"
    data_dir = "/var/lib/quorate/node"
    client_listen = "0.0.0.0:8080"
    admin_listen = "0.0.0.0:8081"
    admin_address = "@NAME@.prod-quorate-peers.gateway.svc:8081"
    unready_ms = 5000
    drain_ms = 60000

    [cluster]
    peer_listen = "0.0.0.0:7000"
    peer_address = "@NAME@.prod-quorate-peers.gateway.svc:7000"
    join_token_file = "/run/quorate/join/join-token"

    [limits]
    budget_wait_ms = 500
    

---
# Source: quorate/templates/found.yaml
# Two Secrets, and no more than that; Kubernetes cannot say of which name a new one may be.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: prod-quorate-found
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [prod-quorate-admin, prod-quorate-join]
    verbs: [get, patch]
---
# Source: quorate/templates/found.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: prod-quorate-found
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: prod-quorate-found
subjects:
  - {kind: ServiceAccount, name: prod-quorate-found, namespace: "gateway"}

---
# Source: quorate/templates/services.yaml
# Each pod by its name, ready or not: nodes must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: prod-quorate-peers
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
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
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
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
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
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
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
spec:
  serviceName: prod-quorate-peers
  replicas: 5
  # After a power failure all must start at the same time: none is ready before a majority is there. An upgrade goes one by one all the same.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  # A volume holds what its node may still spend. Nobody deletes it but a person.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
        app.kubernetes.io/instance: prod
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: quorate-0.1.0
        app.kubernetes.io/component: node
      annotations:
        checksum/config: 0ab0d7ca6d5165c8eb3b769fffbb9a7ab18a129605879ecf322e9a356d70d730
        example.org/owner: platform
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # What preStop may take, as much again where it could not drain, and 25 seconds for what comes after that. Most pods need none of it.
      terminationGracePeriodSeconds: 155
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets:
        - name: registry
      nodeSelector:
        disk: ssd
      tolerations:
        - key: gateway
          operator: Exists
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: prod
              app.kubernetes.io/component: node
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: prod
              app.kubernetes.io/component: node
      initContainers:
        - name: configure
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: template, mountPath: /template, readOnly: true}
            - {name: config, mountPath: /etc/quorate}
            - {name: secret-0, mountPath: /run/quorate/secrets/llm.example.com-tls, readOnly: true}
      containers:
        - name: quorate
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
          env:
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
            # For preStop, and for whoever works in the pod.
            - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
            - name: LOG_TAG
              value: prod
          envFrom:
            - secretRef:
                name: providers
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: peers, containerPort: 7000}
          # Caught up with the log once. A pod that waits for its cluster has as long as that takes.
          startupProbe:
            httpGet: {path: /startupz, port: admin}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          lifecycle:
            # The node is unready for a while, hands leadership over, lets streams end and gives grants back: everybody sees that it drains, and
            # why. Where that is refused, because other nodes are down or the key is gone, the pod waits until it is out of its service, and SIGTERM
            # does the same unseen.
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - quorate node drain --self --yes --deadline 65s -m "the pod ends" || [ $? = 6 ] || sleep 5
          resources:
            limits:
              memory: 8Gi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: secret-0, mountPath: /run/quorate/secrets/llm.example.com-tls, readOnly: true}
            - {name: join, mountPath: /run/quorate/join, readOnly: true}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
      volumes:
        - name: template
          configMap: {name: prod-quorate}
        - name: config
          emptyDir: {}
        - name: secret-0
          secret: {secretName: "llm.example.com-tls", defaultMode: 0440}
        # The job makes it when the first node is there. The others wait for it.
        - name: join
          secret:
            secretName: prod-quorate-join
            optional: true
            defaultMode: 0440
        - name: bootstrap
          secret:
            secretName: our-bootstrap
            defaultMode: 0440
        - name: admin
          secret:
            secretName: prod-quorate-admin
            optional: true
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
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
# Founds the cluster on the first pod, once, and makes a join token at each install and upgrade; keeps both in Secrets. No hook:
# `helm install --wait` would wait for pods that wait for it.
apiVersion: batch/v1
kind: Job
metadata:
  name: prod-quorate-found-1
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
spec:
  backoffLimit: 10
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
        app.kubernetes.io/instance: prod
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: quorate-0.1.0
        app.kubernetes.io/component: found
    spec:
      restartPolicy: OnFailure
      serviceAccountName: prod-quorate-found
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets:
        - name: registry
      nodeSelector:
        disk: ssd
      tolerations:
        - key: gateway
          operator: Exists
      initContainers:
        - name: found
          image: registry.example/quorate:1.2.3
          imagePullPolicy: Always
          command:
            - /bin/sh
            - -ec
            - |
              umask 077
              cd /work
              # Kept from before: the cluster is not founded a second time, whatever has become of the first pod.
              [ ! -s /run/quorate/admin/admin-token ] || cp /run/quorate/admin/admin-token .
              /usr/share/quorate/found.sh admin-token join-token \
                http://prod-quorate-0.prod-quorate-peers.gateway.svc:8081 \
                5 2h
              secret() {
                printf '{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "%s"}, "stringData": {"%s": "%s"}}\n' \
                  "$1" "$2" "$(cat "$2")" > "$2.json"
              }
              secret prod-quorate-admin admin-token
              secret prod-quorate-join join-token
          env:
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: work, mountPath: /work}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
      containers:
        - name: keep
          image: registry.example/kubectl:1
          # The admin key first: without the token the job is just run again.
          command: [kubectl, apply, --server-side, --force-conflicts, --namespace, "gateway", --filename, /work/admin-token.json, --filename, /work/join-token.json]
          env:
            - {name: HOME, value: /work}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: work, mountPath: /work}
      volumes:
        - name: work
          emptyDir: {medium: Memory}
        - name: bootstrap
          secret:
            secretName: our-bootstrap
            defaultMode: 0440
        - name: admin
          secret:
            secretName: prod-quorate-admin
            optional: true
            defaultMode: 0440
---
# Source: quorate/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: prod-quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: quorate-0.1.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: prod
      quorate/service: admin
  endpoints:
    - port: admin
      path: /metrics
      interval: 30s

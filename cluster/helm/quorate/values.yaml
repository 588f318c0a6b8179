# The manual of this chart is README.md.

# Three nodes survive the loss of one, and five the loss of two. Further nodes serve without voting.
replicas: 3

image:
  repository: quorate
  tag: ""                 # the default is the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The tables of each node's file (docs/configuration.md), such as `node: {litellm_api: true}`. A change restarts the pods in turn.
settings: {}
# The same as TOML. Where both have a key, `settings` counts.
config: ""

# Providers, routes, teams and budgets, as `quorate apply` takes them (docs/apply.md). A change is applied without a restart.
objects: {}
# A ConfigMap of your own with the key `objects.yaml`, in place of `objects`.
objectsConfigMap: ""
# Whether objects that are not listed are deleted.
pruneObjects: false

# The nodes' environment, for references such as `credential: ${env:OPENAI_API_KEY}`.
env: []
envFrom: []
# Secrets to mount at /run/quorate/secrets/NAME/.
mountedSecrets: []
extraVolumes: []
extraVolumeMounts: []

# Secrets of your own. For each that is not named here, a Job creates one unless it exists.
bootstrapSecretName: ""   # the key `bootstrap-secret`, of at least 16 random characters; its holder can add nodes
adminSecretName: ""       # the key `admin-token`, from `quorate key mint`; it becomes a new cluster's first admin key

serviceAccount:
  create: true
  name: ""
  annotations: {}         # a cloud identity, such as eks.amazonaws.com/role-arn

# How long a stopping pod keeps serving while it reports itself unready, so that load balancers notice.
unreadySeconds: 10
# How long running requests may take after that. Streams can last minutes.
drainSeconds: 300

storage:
  size: 20Gi
  className: ""           # Raft waits for each write, so use a local or provisioned SSD, and no network file system
# The resources of a node. Add a CPU limit if a ResourceQuota requires one.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 4Gi}
# The resources of the chart's Jobs and of its test.
jobResources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {cpu: "1", memory: 2Gi}

service:
  type: ClusterIP
  port: 80
  annotations: {}

# Each enabled port reads tls.crt and tls.key from its Secret, whose default name is RELEASE-quorate-tls. The admin port's Secret
# also needs ca.crt, and a certificate for RELEASE-quorate-admin.NAMESPACE.svc and localhost. A renewal needs no restart.
tls:
  client: {enabled: false, secretName: ""}
  admin: {enabled: false, secretName: ""}
  # With an issuer, such as {kind: ClusterIssuer, name: private-ca}, cert-manager creates the default Secret.
  issuerRef: {}
  dnsNames: []            # more names for that certificate

# Both lead to the client port. Raise your controller's timeout and body limit, because streams last minutes.
ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  tls: []                 # as in an Ingress
httpRoute:
  enabled: false
  parentRefs: []
  hostnames: []

# Only pods of this release reach the peer port.
networkPolicy:
  enabled: true
  clientsFrom: []         # NetworkPolicyPeers that may reach the client port; if empty, all may
  operatorsFrom: []       # those that may reach the admin port, such as Prometheus; if empty, only this release may

# These two need the Prometheus operator. Add its pods to networkPolicy.operatorsFrom.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Saves snapshots (docs/backup.md) to a PersistentVolumeClaim of your own, with the key in the admin Secret.
backup:
  enabled: false
  claimName: ""
  schedule: "17 3 * * *"
  keep: 14

nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []   # if empty, pods are spread over zones and machines
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# The defaults meet the `restricted` Pod Security Standard. Set a key to null to remove it, as OpenShift needs for the ids.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# Starts the pods without their nodes, so that `kubectl exec` can run `quorate recover` or `snapshot restore` on their volumes.
maintenance: false

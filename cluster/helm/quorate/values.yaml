# How many nodes. Three survive the loss of one, five of two. More than seven do not vote, but serve.
replicas: 3

image:
  repository: quorate
  tag: ""                 # the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The job that founds the cluster and makes the join token writes them into Secrets with kubectl.
kubectlImage: registry.k8s.io/kubectl:v1.34.1

# How long a pod that is told to stop goes on serving, but says that it is unready, until every load balancer knows that it leaves.
unreadySeconds: 10
# How long requests under way may take to finish after that. Streams of models take minutes.
drainSeconds: 300

# How long a join token is good. The job makes a new one at each `helm upgrade`.
joinTokenTtl: 1h

# An existing Secret with the key `bootstrap-secret`. Without one the chart generates it. Set this where the chart is
# rendered without access to the cluster, as by Argo CD, or each rendering has a new value.
bootstrapSecretName: ""

# More of each node's file, as TOML: [limits], [log].
config: |
  [log]
  level = "info"

# Providers' credentials, as catalogue entries name them: credential = "${env:OPENAI_API_KEY}".
env: []
envFrom: []

# Secrets to mount at /run/quorate/secrets/NAME/, for the files that `config` names, such as those of [tls.client] and
# [secrets]. The probes and the founding job need an admin port without TLS.
mountedSecrets: []

storage:
  size: 20Gi
  className: ""           # the cluster's default. Raft waits for each write: local or provisioned SSD, no network file system
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 4Gi}

service:
  type: ClusterIP
  port: 80
  annotations: {}

# Who may connect. Peers may only be pods of this release, in any case.
networkPolicy:
  enabled: true
  clientsFrom: []         # of NetworkPolicyPeer; none: everybody
  operatorsFrom: []       # the admin address: operators and Prometheus; none: nobody but the job of this chart

# Needs the CRDs of the Prometheus operator. Let networkPolicy.operatorsFrom have its pods, too.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

nodeSelector: {}
tolerations: []
podAnnotations: {}

# A smaller number of replicas is refused unless this is true: remove the nodes from the cluster first, or it loses its quorum.
scaleDown: false

# Values that differ from the defaults, and those that only earlier charts read.
replicas: 5
image: {repository: registry.example/quorate, tag: "1.2.3", pullPolicy: Always}
imagePullSecrets: [{name: registry}]
kubectlImage: registry.example/kubectl:1
drainSeconds: 60
unreadySeconds: 5
joinTokenTtl: 2h
config: |
  [limits]
  budget_wait_ms = 500
  [node]
  litellm_api = true
settings:
  node: {answer_details: false, cors_origins: ["https://app.example.com"]}
  limits: {body_bytes_max: 104857600}
  exporters: [{name: traces, kind: otlp, url: "http://collector:4318"}]
objects:
  teams: [{name: search}]
  budgets: [{subject: "team:search", limit: $500/month}]
pruneObjects: true
env: [{name: LOG_TAG, value: prod}]
envFrom: [{secretRef: {name: providers}}]
extraVolumes: [{name: extra, configMap: {name: extra}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
serviceAccount: {name: gateway, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/gateway"}}
storage: {size: 100Gi, className: fast}
resources: {limits: {memory: 8Gi}}
service: {type: LoadBalancer, port: 8080, annotations: {example.org/internal: "true"}}
tls:
  client: {enabled: true, secretName: public-tls}
  admin: {enabled: true}
  issuerRef: {kind: ClusterIssuer, name: private-ca}
  dnsNames: [admin.example.com]
ingress:
  enabled: true
  className: nginx
  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}
  hosts: [llm.example.com]
  tls: [{hosts: [llm.example.com], secretName: public-tls}]
httpRoute: {enabled: true, parentRefs: [{name: edge}], hostnames: [llm.example.com]}
networkPolicy:
  enabled: true
  clientsFrom: [{namespaceSelector: {matchLabels: {team: search}}}]
  operatorsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
serviceMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
backup: {enabled: true, claimName: backups, keep: 3}
nodeSelector: {disk: ssd}
tolerations: [{key: gateway, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: pool, operator: In, values: [gateway]}]}]
priorityClassName: critical
podLabels: {azure.workload.identity/use: "true"}
podAnnotations: {example.org/owner: platform}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
scaleDown: true
bootstrapSecretName: our-bootstrap
mountedSecrets: [llm.example.com-tls]

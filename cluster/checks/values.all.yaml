# Every value of the chart other than it is by itself.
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
env: [{name: LOG_TAG, value: prod}]
envFrom: [{secretRef: {name: providers}}]
storage: {size: 100Gi, className: fast}
resources: {limits: {memory: 8Gi}}
service: {type: LoadBalancer, port: 8080, annotations: {example.org/internal: "true"}}
networkPolicy:
  enabled: true
  clientsFrom: [{namespaceSelector: {matchLabels: {team: search}}}]
  operatorsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
serviceMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}
nodeSelector: {disk: ssd}
tolerations: [{key: gateway, operator: Exists}]
podAnnotations: {example.org/owner: platform}
scaleDown: true
bootstrapSecretName: our-bootstrap
mountedSecrets: [llm.example.com-tls]

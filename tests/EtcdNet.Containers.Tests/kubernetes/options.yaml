# Sets every value of the chart, except for tls.existingSecret, which excludes tls.issuerRef.
replicas: 5
image: {repository: registry.example.com/etcdnet, tag: other, pullPolicy: Never}
imagePullSecrets: [{name: registry}]
fullnameOverride: store
clusterDomain: cluster.test
persistence: {size: 20Gi, storageClass: fast}
resources: {limits: {memory: 2Gi}}
flags: {quota-backend-bytes: 8589934592, etcdnet-auto-disarm: true}
extraEnv: [{name: AWS_EC2_METADATA_DISABLED, value: "true"}]
tls: {issuerRef: {name: ca, kind: ClusterIssuer}, extraDnsNames: [store.test], clientCertAuth: true}
rootPassword: {existingSecret: root, key: secret}
joinToken: {existingSecret: join, key: secret}
backup:
  interval: 30m
  retention: 168h
  log: false
  existingClaim: backups
  s3: {bucket: backups/store, endpoint: "http://127.0.0.1:9000", region: eu-west-1, existingSecret: s3}
recovery: restore:0123456789abcdef@17,discard:fedcba9876543210
policy: {default: {requests-per-second: 1000000}, clients: {root: unlimited}, quotas: [{prefix: /a/, bytes: 1GiB}]}
networkPolicy: {enabled: true, clients: [{podSelector: {matchLabels: {role: client}}}], metrics: []}
monitoring: {enabled: true, labels: {release: prometheus}, alerts: true, dashboard: true}
serviceAccount: {annotations: {role: backups}}
podAnnotations: {team: storage}
podLabels: {tier: data}
podSecurityContext: {runAsUser: 1001}
antiAffinity: required
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: system-cluster-critical
readReplicas:
  enabled: true
  count: 2
  persistence: {size: 30Gi, storageClass: slow}
  resources: {requests: {cpu: 500m}}
  antiAffinity: required
  nodeSelector: {pool: readers}
  tolerations: [{key: readers, operator: Exists}]
  priorityClassName: low

# docs/operations/kubernetes.md describes the procedures that use these values.

# The number of voters. Before you lower it, run "etcdnet scale-down". 0 stops the cluster and keeps its members.
replicas: 3

image:
  repository: etcdnet
  # The chart's appVersion if empty.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# These two are part of the peer URLs, so they cannot change later. The default name is that of the release.
fullnameOverride: ""
clusterDomain: cluster.local

# Each member's volume. Kubernetes does not let a StatefulSet change these.
persistence:
  size: 8Gi
  storageClass: ""

# The memory limit also bounds the store and the number of clients. Kubernetes uses it as the request too.
resources:
  requests:
    cpu: 100m
  limits:
    memory: 1792Mi

# Flags of the server, without the leading dashes.
flags:
  auto-compaction-retention: 1h
  # Records who changed which keys. It adds a line per write to the pod's log, so collect that log elsewhere.
  # etcdnet-audit-log: stdout
# Additional environment variables, as in a container's "env".
extraEnv: []

# TLS for clients and peers. Set existingSecret or issuerRef. Adding it later needs the manual's procedure.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # A cert-manager issuer that supplies ca.crt, such as {name: my-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # Additional names for cert-manager's certificate.
  extraDnsNames: []
  # Whether clients need a certificate from the same CA.
  clientCertAuth: false

# A Secret with the password of the user root. It enables authentication.
rootPassword:
  existingSecret: ""
  key: password

# A Secret with the join token, of at least 16 characters. Without it and without TLS, Kubernetes generates one.
joinToken:
  existingSecret: ""
  key: token

# Backups are enabled by existingClaim, s3.bucket or both.
backup:
  interval: 1h
  # A number of backups per member, or an age.
  retention: 24
  # Whether to archive the log, so that a restore loses only seconds.
  log: true
  # A ReadWriteMany claim, which all members mount at /backups.
  existingClaim: ""
  s3:
    # BUCKET or BUCKET/PREFIX. Each release needs its own, as it does for the claim.
    bucket: ""
    endpoint: ""
    # "virtual" for a store that accepts only BUCKET.HOST addresses.
    addressing: ""
    region: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role, annotate the service account instead.
    existingSecret: ""

# What to do if all members are empty: restore:ID[@REVISION], discard:ID or snapshot:PATH, separated by commas.
# Pods read it when they start, and a change does not restart them.
recovery: ""

# The content of the policy file, with limits and quotas.
policy: {}

# Admits only members to the peer port, and by default only this namespace to the client port.
networkPolicy:
  # Unset means true, but an upgrade that would add the policy stops until you set this or change "clients".
  # enabled: true
  # Who may use the client port and the metrics port, as in a rule's "from". An empty list admits only members.
  clients:
    - podSelector: {}
  metrics:
    - namespaceSelector: {}

# A PodMonitor and a PrometheusRule for the Prometheus Operator, and a ConfigMap for Grafana's sidecar.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
  alerts: true
  # Enable it in only one release per Grafana. The dashboard shows all clusters.
  dashboard: true

serviceAccount:
  annotations: {}
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  # Otherwise, every start makes all files group-writable.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# "required" leaves a member pending rather than putting it on another member's node.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""

# Members that serve clients through the Service NAME-replica, but do not vote. They share the values above, except for
# the backups and those that are repeated here.
readReplicas:
  # A change restarts the voters, because it sets --max-learners=10 unless "flags" has another limit.
  enabled: false
  # From 0 to 9. A change restarts no pod. After you lower it, remove the stopped members.
  count: 1
  # These two override single settings of the voters. A replica holds all data, so do not give it less room.
  persistence: {}
  resources: {}
  # The voters' placement does not apply. The anti-affinity is among replicas only.
  antiAffinity: preferred
  nodeSelector: {}
  tolerations: []
  # Keep it below the voters' priority, so that a voter can preempt a replica.
  priorityClassName: ""

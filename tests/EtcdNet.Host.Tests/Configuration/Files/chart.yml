# A chart printed the numbers, as floats.
"name": "etcd-0"
"data-dir": "/bitnami/etcd/data"
"listen-client-urls": "http://0.0.0.0:2379"
"advertise-client-urls": "http://etcd-0.etcd-headless.default.svc.cluster.local:2379,http://etcd.default.svc.cluster.local:2379"
"listen-peer-urls": "http://0.0.0.0:2380"
"initial-advertise-peer-urls": "http://etcd-0.etcd-headless.default.svc.cluster.local:2380"
"initial-cluster": "etcd-0=http://etcd-0.etcd-headless.default.svc.cluster.local:2380"
"initial-cluster-token": "etcd-cluster-k8s"
"initial-cluster-state": "new"
"quota-backend-bytes": 8.589934592e+09
"max-request-bytes": 1.572864e+06
"heartbeat-interval": 100
"election-timeout": 1000
"auto-compaction-mode": "revision"
"auto-compaction-retention": "1000"
"grpc-keepalive-min-time": 5e+09
"log-level": "info"
"log-outputs":
  - "stderr"
"strict-reconfig-check": true
"pre-vote": true

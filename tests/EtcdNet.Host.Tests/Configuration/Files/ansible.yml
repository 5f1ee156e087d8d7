---
# Written by a role; changes here are lost.
name: "db1"
data-dir: "/var/lib/etcd/db1.etcd"
wal-dir: ""
listen-peer-urls: "http://10.0.0.1:2380"
listen-client-urls: "http://10.0.0.1:2379,http://127.0.0.1:2379"
initial-advertise-peer-urls: "http://10.0.0.1:2380"
advertise-client-urls: "http://10.0.0.1:2379"
initial-cluster: "db1=http://10.0.0.1:2380,db2=http://10.0.0.2:2380,db3=http://10.0.0.3:2380"
initial-cluster-state: "new"
initial-cluster-token: "patroni"
heartbeat-interval: 250
election-timeout: 2500
max-snapshots: 5
max-wals: 5
enable-pprof: false
strict-reconfig-check: yes
force-new-cluster: no
quota-backend-bytes: 4294967296
auto-compaction-mode: "periodic"
auto-compaction-retention: "24h"
metrics: "basic"
log-level: "warn"

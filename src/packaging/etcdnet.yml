# Configuration of the etcdnet service. Check it before a restart:
#     etcdnet config check --config-file /etc/etcdnet/etcdnet.yml
# See etcdnet(8) for all settings. Each key is a flag name without the leading dashes.

# Name of this member; unique in its cluster.
name: etcd1

# Data directory. Only the etcdnet user may read it.
data-dir: /var/lib/etcdnet

# Client URLs to listen on and to advertise. For remote clients, use http://0.0.0.0:2379 and http://ADDRESS:2379.
# Enable authentication or TLS first: without them, any client can read and write all keys.
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379

# Peer URLs. In a cluster, set them on each member before it first starts, to addresses that its peers can reach.
listen-peer-urls: http://localhost:2380
initial-advertise-peer-urls: http://localhost:2380

# The initial members, each as NAME=PEER-URL. Ignored once the member has data.
initial-cluster: etcd1=http://localhost:2380
initial-cluster-token: etcd-cluster
# Use "existing" to join a running cluster, after running "etcdnet member add".
initial-cluster-state: new

# Store size in bytes above which writes are rejected (0 means 2 GiB).
#quota-backend-bytes: 8589934592

# Removes revisions older than a day. Without compaction, the history grows until it reaches the quota.
#auto-compaction-mode: periodic
#auto-compaction-retention: 24h

# A backup every hour, kept for a week. The directory must belong to the user etcdnet.
#backup-interval: 1h
#backup-retention: 168h
#backup-dir: /var/backups/etcdnet

# Logs to the journal with priorities, for "journalctl -u etcdnet -p warning".
#log-outputs: systemd/journal

# TLS for clients. Change the URLs above to https. With client-cert-auth, clients need a certificate too.
#client-transport-security:
#  cert-file: /etc/etcdnet/server.crt
#  key-file: /etc/etcdnet/server.key
#  trusted-ca-file: /etc/etcdnet/ca.crt
#  client-cert-auth: true

# TLS between members. Use a separate CA: any certificate that is accepted here has full access to the cluster.
#peer-transport-security:
#  cert-file: /etc/etcdnet/peer.crt
#  key-file: /etc/etcdnet/peer.key
#  trusted-ca-file: /etc/etcdnet/peer-ca.crt
#  client-cert-auth: true

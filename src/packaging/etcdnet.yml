# Configuration of the member that the service etcdnet runs. Check it before a restart:
#     etcdnet config check --config-file /etc/etcdnet/etcdnet.yml
# All settings are in etcdnet(8): a key is a flag without its dashes.

# Name of this member; unique in its cluster.
name: etcd1

# The data; only the user etcdnet may read it.
data-dir: /var/lib/etcdnet

# Clients: where this member listens, and the addresses that clients are told. Others than this machine can connect with
# http://0.0.0.0:2379 and http://ADDRESS:2379. Enable authentication or TLS first: without them everybody may read and write everything.
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379

# Other members. For a cluster, set them on each member before its first start, with addresses that the others can reach.
listen-peer-urls: http://localhost:2380
initial-advertise-peer-urls: http://localhost:2380

# The founders of the cluster, each as NAME=PEER-URL. Read only while there is no data.
initial-cluster: etcd1=http://localhost:2380
initial-cluster-token: etcd-cluster
# "existing" for a member that joins a running cluster; "etcdctl member add" comes first.
initial-cluster-state: new

# Size of the store, in bytes, beyond which writes are refused (0: 2 GiB).
#quota-backend-bytes: 8589934592

# Removes old revisions: here those older than a day. Without it the history grows until the quota is reached.
#auto-compaction-mode: periodic
#auto-compaction-retention: 24h

# A backup every hour, kept for a week. The directory must belong to the user etcdnet.
#backup-interval: 1h
#backup-retention: 168h
#backup-dir: /var/backups/etcdnet

# Log lines with their level, for "journalctl -u etcdnet -p warning".
#log-outputs: systemd/journal

# TLS for clients. With client-cert-auth they need a certificate, too. The URLs above then begin with https.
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

# An addition to compose.cluster.yaml, with which members join and replace themselves. See README.md.
x-join: &join
  environment:
    ETCD_ETCDNET_JOIN: "http${ETCD_TLS_DIR:+s}://etcd1:2380,\
      http${ETCD_TLS_DIR:+s}://etcd2:2380,\
      http${ETCD_TLS_DIR:+s}://etcd3:2380"
    ETCD_ETCDNET_JOIN_TOKEN_FILE: /run/secrets/join-token
  secrets: [join-token]
services:
  etcd1: *join
  etcd2: *join
  etcd3: *join
secrets:
  join-token:
    file: ./secrets/join-token

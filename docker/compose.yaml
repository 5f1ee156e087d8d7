# A single member. Configure it in .env next to this file (see .env.example and README.md).
name: etcdnet
services:
  etcd:
    image: etcdnet:${ETCD_VERSION:-0.5.0}
    build:
      context: ..
      dockerfile: docker/Dockerfile
    restart: unless-stopped
    hostname: etcd
    init: false
    ports:
      # Published on localhost only, because a new store has no password unless ETCD_ROOT_PASSWORD is set.
      - "127.0.0.1:${ETCD_CLIENT_PORT_OVERRIDE:-2379}:2379"
    environment:
      TZ: ${TZ:-UTC}
      ETCD_NAME: ${ETCD_NAME:-etcd}
      ETCD_DATA_DIR: ${ETCD_DATA_DIR:-/var/lib/etcd}
      ETCD_LISTEN_CLIENT_URLS: ${ETCD_LISTEN_CLIENT_URLS:-http${ETCD_TLS_DIR:+s}://0.0.0.0:2379}
      ETCD_LISTEN_PEER_URLS: ${ETCD_LISTEN_PEER_URLS:-http${ETCD_TLS_DIR:+s}://0.0.0.0:2380}
      ETCD_ADVERTISE_CLIENT_URLS: ${ETCD_ADVERTISE_CLIENT_URLS:-http${ETCD_TLS_DIR:+s}://localhost:2379}
      # If only one of these two variables is set, the other is derived from it.
      ETCD_INITIAL_ADVERTISE_PEER_URLS: ${ETCD_INITIAL_ADVERTISE_PEER_URLS:-}
      ETCD_INITIAL_CLUSTER:
        ${ETCD_INITIAL_CLUSTER:-${ETCD_NAME:-etcd}=${ETCD_INITIAL_ADVERTISE_PEER_URLS:-http${ETCD_TLS_DIR:+s}://etcd:2380}}
      ETCD_ETCDNET_INFER_PEER_URLS: "true"
      ETCD_INITIAL_CLUSTER_STATE: ${ETCD_INITIAL_CLUSTER_STATE:-new}
      ETCD_INITIAL_CLUSTER_TOKEN: ${ETCD_INITIAL_CLUSTER_TOKEN:-etcd-cluster}
      ETCD_AUTO_COMPACTION_MODE: ${ETCD_AUTO_COMPACTION_MODE:-periodic}
      ETCD_AUTO_COMPACTION_RETENTION: ${ETCD_AUTO_COMPACTION_RETENTION:-0}
      ETCD_QUOTA_BACKEND_BYTES: ${ETCD_QUOTA_BACKEND_BYTES:-2147483648}
      ETCD_SNAPSHOT_COUNT: ${ETCD_SNAPSHOT_COUNT:-10000}
      ETCD_HEARTBEAT_INTERVAL: ${ETCD_HEARTBEAT_INTERVAL:-100}
      ETCD_ELECTION_TIMEOUT: ${ETCD_ELECTION_TIMEOUT:-1000}
      ETCD_ROOT_USER: ${ETCD_ROOT_USER:-root}
      ETCD_ROOT_PASSWORD: ${ETCD_ROOT_PASSWORD:-}
      # Makes the password apply to a store that already has keys too.
      ALLOW_NONE_AUTHENTICATION: "${ETCD_ROOT_PASSWORD:+no}"
      # Client and peer TLS, enabled by ETCD_TLS_DIR. Without it these variables are empty and have no effect.
      ETCD_CERT_FILE: ${ETCD_TLS_DIR:+/tls/server.crt}
      ETCD_KEY_FILE: ${ETCD_TLS_DIR:+/tls/server.key}
      ETCD_TRUSTED_CA_FILE: ${ETCD_TRUSTED_CA_FILE:-}
      ETCD_PEER_CERT_FILE: ${ETCD_TLS_DIR:+/tls/server.crt}
      ETCD_PEER_KEY_FILE: ${ETCD_TLS_DIR:+/tls/server.key}
      ETCD_PEER_TRUSTED_CA_FILE: ${ETCD_TLS_DIR:+/tls/ca.crt}
      # Peers are identified by common name, because clients share the CA and container addresses change.
      ETCD_PEER_CERT_ALLOWED_CN: ${ETCD_TLS_DIR:+etcd}
      ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION: ${ETCD_TLS_DIR:+true}
      # For the health check and for etcdctl in the container. Without a password, no user is sent.
      ETCDCTL_USER: "${ETCD_ROOT_USER:-root}:${ETCD_ROOT_PASSWORD:-}"
      ETCD_METRICS: ${ETCD_METRICS:-basic}
      ETCD_LOG_LEVEL: ${ETCD_LOG_LEVEL:-info}
    volumes:
      - etcd-data:/var/lib/etcd
      - ${ETCD_TLS_DIR:-/dev/null}:/tls:ro
    healthcheck:
      test:
        - CMD
        - etcdnet
        - health
        - --endpoints=http${ETCD_TLS_DIR:+s}://127.0.0.1:2379
        - --cacert=${ETCD_TLS_DIR:+/tls/ca.crt}
        - --cert=${ETCD_TLS_DIR:+/tls/server.crt}
        - --key=${ETCD_TLS_DIR:+/tls/server.key}
        - --command-timeout=4s
      interval: 5s
      timeout: 5s
      start_period: 60s
      retries: 6
    stop_grace_period: 30s
    read_only: true
    tmpfs:
      - /tmp
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    deploy:
      resources:
        limits:
          cpus: "${ETCD_CPU_LIMIT:-2}"
          memory: ${ETCD_MEMORY_LIMIT:-1280M}
volumes:
  etcd-data:

# Three members behind HAProxy, with Prometheus. Members reach each other by name on an internal network.
# Only HAProxy (2379, statistics on 18404) and Prometheus (9090) are published, and only on localhost.
name: etcdnet-cluster
x-etcd: &etcd
  image: etcdnet:${ETCD_VERSION:-0.5.0}
  pull_policy: never
  restart: unless-stopped
  networks: [cluster]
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
x-etcd-environment: &environment
  TZ: ${TZ:-UTC}
  ETCD_DATA_DIR: /var/lib/etcd
  ETCD_LISTEN_CLIENT_URLS: http${ETCD_TLS_DIR:+s}://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http${ETCD_TLS_DIR:+s}://0.0.0.0:2380
  # Serves only metrics and health, so that Prometheus and HAProxy need no certificates.
  ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
  ETCD_INITIAL_CLUSTER: etcd1=http${ETCD_TLS_DIR:+s}://etcd1:2380,etcd2=http${ETCD_TLS_DIR:+s}://etcd2:2380,etcd3=http${ETCD_TLS_DIR:+s}://etcd3:2380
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
services:
  etcd1:
    <<: *etcd
    # Only one service builds the image, because concurrent builds of one tag fail.
    build:
      context: ..
      dockerfile: docker/Dockerfile
      # An attestation gives every build a new image ID, so an unchanged "up --build" would restart all members. Compose
      # 2.40 ignores the value "false". Delete this setting for a Compose older than 2.39, which rejects it.
      provenance: disabled=true
    hostname: etcd1
    environment:
      <<: *environment
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http${ETCD_TLS_DIR:+s}://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http${ETCD_TLS_DIR:+s}://etcd1:2380
    volumes:
      - etcd1-data:/var/lib/etcd
      - ${ETCD_TLS_DIR:-/dev/null}:/tls:ro
  etcd2:
    <<: *etcd
    hostname: etcd2
    environment:
      <<: *environment
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http${ETCD_TLS_DIR:+s}://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http${ETCD_TLS_DIR:+s}://etcd2:2380
    volumes:
      - etcd2-data:/var/lib/etcd
      - ${ETCD_TLS_DIR:-/dev/null}:/tls:ro
  etcd3:
    <<: *etcd
    hostname: etcd3
    environment:
      <<: *environment
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http${ETCD_TLS_DIR:+s}://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http${ETCD_TLS_DIR:+s}://etcd3:2380
    volumes:
      - etcd3-data:/var/lib/etcd
      - ${ETCD_TLS_DIR:-/dev/null}:/tls:ro
  haproxy:
    image: haproxy:${HAPROXY_VERSION:-3.2-alpine}
    restart: unless-stopped
    networks: [cluster, front]
    ports:
      - "127.0.0.1:${ETCD_CLIENT_PORT_OVERRIDE:-2379}:2379"
      - "127.0.0.1:${HAPROXY_STATS_PORT_OVERRIDE:-18404}:8404"
    volumes:
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8404/ready"]
      interval: 5s
      timeout: 5s
      start_period: 60s
      retries: 6
    # HAProxy does not wait for the members' health, so that one broken member cannot keep clients from the others.
    depends_on: [etcd1, etcd2, etcd3]
    deploy:
      resources:
        limits:
          cpus: "1"
          memory: 256M
  prometheus:
    image: prom/prometheus:${PROMETHEUS_VERSION:-v3.5.0}
    restart: unless-stopped
    networks: [cluster, front]
    ports:
      - "127.0.0.1:${PROMETHEUS_PORT_OVERRIDE:-9090}:9090"
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-data:/prometheus
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9090/-/healthy"]
      interval: 5s
      timeout: 5s
      start_period: 60s
      retries: 6
    deploy:
      resources:
        limits:
          cpus: "1"
          memory: 512M
networks:
  # The peer network, which has no external connectivity.
  cluster:
    internal: true
  front:
volumes:
  etcd1-data:
  etcd2-data:
  etcd3-data:
  prometheus-data:

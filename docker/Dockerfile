# The EtcdNet image. Build it from the repository root:  docker build -f docker/Dockerfile -t etcdnet:0.5.0 .
# README.md describes the variants "--target drop-in" and "--target server". Build an arm64 image on an arm64 machine.
ARG DOTNET_VERSION=11.0
# The source of the drop-in image's etcdctl and etcdutl. In 3.5, etcdctl still has "snapshot restore" and "status".
ARG ETCD_IMAGE=quay.io/coreos/etcd:v3.5.30

FROM mcr.microsoft.com/dotnet/sdk:${DOTNET_VERSION} AS build
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates clang etcd-client tzdata zlib1g-dev \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY Directory.Build.props .editorconfig ./
COPY protos/ protos/
COPY src/ src/
RUN dotnet publish src/EtcdNet.Host -c Release -o /out
RUN src/packaging/image-root /out/etcdnet /image

FROM scratch AS base
COPY --from=build /image/server/ /
COPY --from=build --chown=1654:0 /image/data/bitnami/ /
ENV PATH=/usr/local/bin:/usr/bin:/bin
EXPOSE 2379 2380
# On SIGTERM the server writes a checkpoint and transfers leadership. Allow time for that (docker stop --time 30).
STOPSIGNAL SIGTERM

FROM ${ETCD_IMAGE} AS etcd

# Like etcd's image, this one runs as root and has no volume and no health check.
FROM base AS drop-in
COPY --from=build /image/tools/ /
COPY --from=etcd /usr/local/bin/etcdctl /usr/local/bin/etcdutl /usr/local/bin/
ENV ETCDNET_IMAGE=drop-in
WORKDIR /var/etcd
WORKDIR /var/lib/etcd
CMD ["/usr/local/bin/etcd"]

FROM base AS configured
COPY --from=build --chown=1654:1654 /image/data/in-root/ /
COPY --from=build --chown=1654:1654 /image/data/in-var/ /var/
COPY --from=build --chown=1654:1654 /image/data/in-var-lib/ /var/lib/
# These are not ETCD_* variables, because those conflict with the flags of the same name.
ENV ETCDNET_IMAGE=default \
    ETCDCTL_API=3 \
    ETCDNET_DEFAULT_DATA_DIR=/var/lib/etcd \
    ETCDNET_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCDNET_DEFAULT_ADVERTISE_CLIENT_URLS=http://localhost:2379
# Run as a non-root user.
USER 1654
WORKDIR /var/lib/etcd
VOLUME /var/lib/etcd
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=6 CMD ["etcdnet", "health", "--endpoints=127.0.0.1:2379", "--command-timeout=4s"]
CMD ["/usr/local/bin/etcdnet"]

FROM configured AS server
COPY --from=build /image/links/ /

# The default image adds etcd's etcdctl, a shell for health checks in compose files, and the time zones for TZ.
FROM configured
COPY --from=build /image/tools/ /
COPY --from=build /image/client/ /

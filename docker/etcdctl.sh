#!/bin/sh
# Runs etcdctl in a member's container, where member names resolve, with that container's password and TLS settings.
# Usage: sh etcdctl.sh SERVICE ARGUMENT...
set -eu
cd "$(dirname "$0")"
service=${1:?usage: sh etcdctl.sh SERVICE ARGUMENT...}
shift
# The timeouts become flags, because most commands of etcd's etcdctl ignore ETCDCTL_COMMAND_TIMEOUT.
set -- ${ETCDCTL_DIAL_TIMEOUT:+"--dial-timeout=$ETCDCTL_DIAL_TIMEOUT"} \
  ${ETCDCTL_COMMAND_TIMEOUT:+"--command-timeout=$ETCDCTL_COMMAND_TIMEOUT"} "$@"
exec docker compose exec -T "$service" sh -c \
  'exec etcdctl ${ETCD_CERT_FILE:+--cacert /tls/ca.crt --cert /tls/server.crt --key /tls/server.key} "$@"' sh "$@"

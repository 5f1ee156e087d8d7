#!/bin/sh
# Generates TLS files with the image's "etcdnet init" and "etcdnet cert", in tls/ next to this script:
#   ca.crt, ca.key            the CA; anyone who has ca.key can issue certificates
#   members/                  for ETCD_TLS_DIR; mounted into the containers
#   client.crt, client.key    for clients, if client certificates are required
#   names                     the arguments of all runs; delete a line to drop that name
# Another run issues new certificates from the same CA. Members load them without a restart.
# Usage: sh certificates.sh [NAME_OR_ADDRESS…]    names that clients use, in addition to localhost and 127.0.0.1
set -eu
cd "$(dirname "$0")"
image=$(sh image.sh)
umask 077
mkdir -p tls/members
cd tls
# The containers' user reads members/ through its mount. The mode of tls/ keeps other users of the host out.
chmod 700 .
chmod 755 members

# All members share a certificate with the common name "etcd", which is the only name that the peer port accepts.
hosts=etcd,etcd1,etcd2,etcd3
touch names
set -f
for name in $(sort -u names) "$@"; do hosts="$hosts${name:+,$name}"; done

# Files enter and leave the container as lines of "FILE TEXT". Unlike a mount, that makes them the caller's on every
# kind of engine. An existing CA replaces the one from "init". The image has no programs for copying files.
# An empty line ends the input, because Docker occasionally fails to close a container's standard input.
generate='
  etcdnet init unused=localhost > /dev/null
  previous=
  while read -r file line && [ -n "$file" ]; do
    [ "$file" = "$previous" ] || : > "cluster/ca/$file"
    printf "%s\n" "$line" >> "cluster/ca/$file"
    previous=$file
  done
  etcdnet cert member "etcd=$1" > /dev/null
  etcdnet cert client client > /dev/null
  for pair in ca/ca etcd/server clients/client/client; do
    for file in $pair.crt $pair.key; do
      while read -r line; do printf "%s %s\n" "${file##*/}" "$line"; done < "cluster/$file"
    done
  done'
ca=$([ ! -e ca.key ] || awk '{ print FILENAME, $0 }' ca.crt ca.key)
files=$(printf '%s\n\n' "$ca" |
  docker run --rm -i --network none --log-driver none "$image" sh -ec "$generate" sh "$hosts")

# save FILE MODE
save() {
  printf '%s\n' "$files" | sed -n "s/^${1##*/} //p" > new
  grep -q -e '-----END' new || { echo "the container did not return $1" >&2; exit 1; }
  chmod "$2" new
  mv -f new "$1"
}

if [ ! -e ca.key ]; then
  save ca.crt 644
  save ca.key 600
fi
[ $# = 0 ] || printf '%s\n' "$@" >> names
save members/ca.crt 644
save members/server.key 644
save members/server.crt 644
save client.key 600
save client.crt 644

#!/bin/sh
# Prints the name of an image for "etcdnet init" and "etcdnet cert". It is the members' image, unless that is not built
# yet or too old. In that case, the script builds one under another tag, so that no member is upgraded by accident.
set -eu
cd "$(dirname "$0")"
image=$(docker compose -f compose.yaml config --images)
if ! docker run --rm --pull never --network none "$image" sh -c 'etcdnet cert token --help' > /dev/null 2>&1; then
  image=etcdnet:setup
  docker build -f Dockerfile -t "$image" .. >&2
fi
echo "$image"

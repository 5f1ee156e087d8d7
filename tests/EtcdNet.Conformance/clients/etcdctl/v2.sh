#!/usr/bin/env bash
# Tests every v2 command of etcdctl except backup, which reads etcd's files instead of using the API.
# Usage: v2.sh ETCDCTL UNUSED_PEER_URL HOST:PORT...
# Prints "ready" and waits for a line of input, during which the caller kills the first member. Then prints "done" and
# waits for another line before it enables authentication, which affects other clients.
set -euo pipefail
program=$1 peer_url=$2
shift 2
endpoints=$(printf 'http://%s,' "$@")
export ETCDCTL_API=2 ETCDCTL_ENDPOINTS=${endpoints%,}

ctl() { "$program" --timeout 10s --total-timeout 30s "$@"; }

# Usage: expect STATUS PATTERN ARGUMENT...     checks the exit code and matches the output against a glob pattern
expect() {
  local expected=$1 pattern=$2 output status=0
  shift 2
  output=$(ctl "$@" 2>&1 </dev/null) || status=$?
  [[ $status = "$expected" && $output == $pattern ]] && return
  echo "etcdctl $*: expected $expected and '$pattern', got $status and '$output'" >&2
  exit 1
}

expect 0 '*cluster is healthy' cluster-health
expect 0 "*clientURLs=http://$1 isLeader=true*" member list
# Use one member, because another one may not have applied the previous change yet.
leader=(--no-sync --endpoints "http://$1")
added=$(ctl "${leader[@]}" member add extra "$peer_url")
[[ $added =~ with\ ID\ ([0-9a-f]+) ]]
id=${BASH_REMATCH[1]}
expect 0 "Updated member with ID $id*" "${leader[@]}" member update "$id" "$peer_url"
expect 0 "Removed member $id*" "${leader[@]}" member remove "$id"

expect 0 one mk /ctl/key one
expect 4 '*105: Key already exists (/ctl/key)*' mk /ctl/key two
expect 0 '' mkdir /ctl/queue
expect 0 before mk --in-order /ctl/queue before
expect 0 '' setdir /ctl/directory
# etcd 3.5 fails to update a directory with HTTP 500, which etcdctl reports as an unavailable cluster.
expect 4 '*cluster is unavailable*' updatedir --ttl 600 /ctl/directory
[[ $(ctl -o extended set /ctl/watched 1) =~ Modified-Index:\ ([0-9]+) ]]
index=${BASH_REMATCH[1]}

echo ready
read -r

expect 0 one get --quorum /ctl/key
expect 0 two update /ctl/key two
expect 4 '*100: Key not found*' update /ctl/missing two
expect 4 '*101: Compare failed*' set --swap-with-value one /ctl/key three
expect 0 three set --swap-with-value two /ctl/key three
expect 0 2 set --swap-with-index "$index" /ctl/watched 2
expect 0 2 watch --after-index "$index" /ctl/watched
# exec-watch runs until it is stopped, so its command stops it. The key comes last.
expect 0 'compareAndSwap 2' exec-watch --after-index "$index" -- \
  sh -c 'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_VALUE"; kill -INT $PPID' /ctl/watched
expect 0 after mk --in-order /ctl/queue after
expect 0 $'/ctl/queue/0*\n/ctl/queue/0*' ls --quorum --sort /ctl/queue
expect 0 $'/ctl/directory/\n/ctl/key\n/ctl/queue/\n/ctl/watched' ls --quorum --sort -p /ctl
expect 4 '*108: Directory not empty*' rmdir /ctl/queue
expect 0 '' rmdir /ctl/directory
expect 0 'PrevNode.Value: 2' rm /ctl/watched
expect 0 '' rm --recursive /ctl/queue

echo done
read -r

# Permission checks read the local state, so use one member.
export ETCDCTL_ENDPOINTS=http://$2
expect 0 'User root created' --no-sync user add root:root
expect 0 'User reader created' --no-sync user add reader:old
expect 0 'Role readers created' --no-sync role add readers
expect 0 'Role readers updated' --no-sync role grant readers --path '/ctl/*' --read
expect 0 'User reader updated' --no-sync user grant reader --roles readers
expect 0 '*Roles:*readers*' --no-sync user get reader
expect 0 $'reader\nroot' --no-sync user list
expect 0 '*KV Read:*/ctl/\**' --no-sync role get readers
expect 0 '*readers*' --no-sync role list
expect 0 'Authentication Enabled' --no-sync auth enable
root=(--no-sync --username root:root)
expect 0 'Role guest updated' "${root[@]}" role revoke guest --path '/*' --rw
expect 4 '*110: The request requires user authentication*' --no-sync get /ctl/key
expect 0 three --no-sync --username reader:old get /ctl/key
expect 4 '*110: *' --no-sync --username reader:old set /ctl/key four
# user passwd reads the password from a terminal.
/usr/bin/python3 - "$program" "${root[@]}" user passwd reader <<'PYTHON'
import os, subprocess, sys
controller, terminal = os.openpty()
command = subprocess.Popen(sys.argv[1:], stdin=terminal, stdout=subprocess.PIPE)
command.stdout.read(1)
os.write(controller, b"new\n")
sys.exit(command.wait(30))
PYTHON
expect 4 '*110: *' --no-sync --username reader:old get /ctl/key
expect 0 three --no-sync --username reader:new get /ctl/key
expect 0 'User reader updated' "${root[@]}" user revoke reader --roles readers
expect 4 '*110: *' --no-sync --username reader:new get /ctl/key
expect 0 'Role readers removed' "${root[@]}" role remove readers
expect 0 'User reader removed' "${root[@]}" user remove reader
expect 0 'Authentication Disabled' "${root[@]}" auth disable
expect 0 three --no-sync get /ctl/key

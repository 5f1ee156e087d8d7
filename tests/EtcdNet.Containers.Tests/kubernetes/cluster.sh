# shellcheck shell=bash
# Functions that run a Kubernetes cluster in the private Docker engine, from a copy of the repository.
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
repository=$(realpath "$here/../../..")
state=$PWD/cluster
export KUBERNETES_BIN=$repository/artifacts/kubernetes/bin KUBECONFIG=/etc/kubernetes/super-admin.conf
[[ $PATH == "$here":* ]] || PATH=$here:$KUBERNETES_BIN:$PATH
version=$(sed -n 's/^appVersion: //p' docker/chart/Chart.yaml)

fail() { echo "$*" >&2; exit 1; }

# Everything below relies on the engine's private network and /etc.
[[ $(tr '\0' ' ' < /proc/1/cmdline) == *'/engine init '* ]] || fail "this runs only under 'engine run'"

# Repeats a command until it succeeds, and prints its last output.
eventually() {
  local deadline=$((SECONDS + 300)) output
  until output=$("$@" 2> "$state/error"); do
    [ $SECONDS -lt $deadline ] || fail "$output"$'\n'"$(< "$state/error")"$'\n'"timed out: $*"
    sleep 0.5
  done
  echo "$output"
}

# Usage: says PATTERN COMMAND...     matches the command's output, whatever its exit code
says() {
  local output
  output=$("${@:2}" 2>&1) || true
  grep -oE -- "$1" <<< "$output" || { tail <<< "$output"$'\n'"expected $1 from: ${*:2}" >&2; return 1; }
}

# Usage: block HEADING [NUMBER]      prints a code block of the manual's Kubernetes or Recovery page
block() {
  awk -v heading="$1" -v number="${2:-1}" '
    /^```/ { inside = !inside; count += inside; next }
    !inside && sub(/^#+ /, "") { section = $0; count = 0 }
    inside && section == heading && count == number { print; found = 1 }
    END { exit !found }' "$repository"/docs/operations/{kubernetes,recovery}.md || fail "the pages have no block $*"
}

# Usage: start NAME COMMAND...
start() {
  "${@:2}" < /dev/null >> "$state/$1.log" 2>&1 &
  echo $! > "$state/$1.pid"
}

stop() {
  kill -KILL "$(< "$state/$1.pid")" || true
  rm "$state/$1.pid"
}

# The API server's own store is the static pod that kubeadm generates from the page's configuration.
start_store() {
  local phase
  cat > "$state/kubeadm.yaml" <<END
$(block "kubeadm's static pod")
    dataDir: $state/store
kubernetesVersion: $(kube-apiserver --version | grep -oE 'v[0-9.]+' | sed -n 1p)
encryptionAlgorithm: ECDSA-P256
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.244.0.1}
nodeRegistration: {name: node, criSocket: "unix://$state/no-runtime.sock"}
END
  for phase in 'certs all' 'kubeconfig super-admin' 'etcd local'; do
    # shellcheck disable=SC2086
    kubeadm init phase $phase --config "$state/kubeadm.yaml" > /dev/null
  done
  kubectl label --local -f /etc/kubernetes/manifests/etcd.yaml -o json static=true |
    python3 "$here/node.py" "$state" static
  eventually curl -fsS http://127.0.0.1:2381/{livez,readyz}
}

# Usage: start_cluster [ipv6]        the argument gives pods and Services only IPv6 addresses
start_cluster() {
  local gateway=10.244.0.1 services=10.96.0.0/16
  local pki=/etc/kubernetes/pki common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port=0)
  local controllers=statefulset,endpointslice,disruption,serviceaccount,serviceaccount-token,garbagecollector
  mkdir -p "$state" /etc/kubernetes
  mount -t tmpfs tmpfs /etc/kubernetes
  docker build -q -f docker/Dockerfile -t "etcdnet:$version" -t "registry.example.com/etcdnet:$version" .
  docker build -q -f docker/Dockerfile -t "registry.example.com/etcdnet/etcd:$version-drop-in" --target drop-in .
  if [ "${1:-}" = ipv6 ]; then
    docker network create --subnet 10.244.0.0/16 --gateway $gateway control-plane
    gateway=fd00:244::1 services=fd00:96::/112
    docker network create --ipv4=false --ipv6 --subnet fd00:244::/64 --gateway $gateway pods
  else
    docker network create --subnet 10.244.0.0/16 --gateway $gateway pods
  fi
  start_store
  echo node,node,1,system:masters > "$state/tokens.csv"
  start apiserver kube-apiserver --advertise-address $gateway --service-cluster-ip-range $services \
    --etcd-servers https://127.0.0.1:2379 --etcd-cafile $pki/etcd/ca.crt \
    --etcd-certfile $pki/apiserver-etcd-client.crt --etcd-keyfile $pki/apiserver-etcd-client.key \
    --tls-cert-file $pki/apiserver.crt --tls-private-key-file $pki/apiserver.key --client-ca-file $pki/ca.crt \
    --token-auth-file "$state/tokens.csv" --authorization-mode RBAC --disable-admission-plugins TaintNodesByCondition \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file $pki/sa.pub \
    --service-account-signing-key-file $pki/sa.key
  eventually curl -fsS --cacert $pki/ca.crt https://10.244.0.1:6443/readyz
  start controllers kube-controller-manager "${common[@]}" --service-account-private-key-file $pki/sa.key \
    --controllers $controllers,persistentvolume-binder,pvc-protection --pvclaimbinder-sync-period 2s
  # The scheduler can miss that a claim was bound, and by default retries such a pod only after five minutes.
  start scheduler kube-scheduler "${common[@]}" --pod-max-in-unschedulable-pods-duration 5s
  start node env POD_GATEWAY=$gateway python3 "$here/node.py" "$state"
  eventually kubectl label namespace default pod-security.kubernetes.io/{enforce,warn}=restricted
  eventually kubectl get serviceaccount/default node/node
}

# A second API server, whose store is the chart's cluster.
witness() { "$repository/tests/witness" "$state/witness" "$@"; }

stop_cluster() {
  local file
  witness stop
  for file in "$state"/*.pid; do [ ! -e "$file" ] || stop "$(basename "$file" .pid)"; done
  ! mountpoint -q /etc/kubernetes || umount -l /etc/kubernetes
  # The tests of the Compose files must build this tag themselves.
  docker rmi -f "etcdnet:$version"
}

describe_cluster() {
  local name
  set +e
  kubectl get pods,pvc --request-timeout 20s
  for name in $(docker ps -a --format '{{.Names}}'); do echo "$name"; docker logs -n 8 "$name" 2>&1; done
  tail -n 5 "$state"/*.log
}

# shellcheck shell=bash
# The part of tests/run that installs tools. A failure is not fatal: the tests that need a missing tool are skipped.
source tests/sid.sh

# The reference etcd. Later minor versions lack the v2 API, and patch releases change responses that tests compare.
etcd_version=3.5.30

# The Kubernetes versions. ApiServer.cs names the same ones.
newest_kubernetes=1.34
oldest_kubernetes=1.23

# The release that the upgrade tests start. ServerTarget.cs names the same commit.
previous_release=5998b6a7

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

# Installs what the selected parts need.
install_tools() {
  if runs conformance containers; then background install_kubernetes; fi
  install_packages
  if runs unit cluster conformance containers; then unpack_etcd; fi
  # The cluster tests validate the Compose files with the same download.
  if runs cluster containers; then
    tests/EtcdNet.Containers.Tests/engine install || echo "could not install the Docker engine"
  fi
  if runs conformance; then install_npm_client; fi
}

# Installs the clients and Debian's etcd with apt.
install_packages() {
  local missing=()
  need() { command -v "$1" >/dev/null || missing+=("$2"); }
  [ -e /etc/ssl/certs/ca-certificates.crt ] || missing+=(ca-certificates)
  need jq jq
  need /bin/kill procps
  need ip iproute2
  if runs unit cluster conformance containers; then
    need mkfs.ext4 e2fsprogs
    need /usr/bin/etcd etcd-server
    need /usr/bin/etcdctl etcd-client
    need man man-db
    need openssl openssl
  fi
  if runs windows; then need /usr/lib/wine/wine64 wine64; fi
  if runs cluster conformance containers; then
    need h2load nghttp2-client
    need /usr/sbin/haproxy haproxy
    need promtool prometheus
    need curl curl
    need nft nftables
    need gcc gcc
    [ -e /usr/include/stdlib.h ] || missing+=(libc6-dev)
  fi
  if runs containers; then
    need iptables iptables
    need /usr/bin/python3 python3
  fi
  if runs conformance; then
    need buildah buildah
    need lintian lintian
    need systemd-analyze systemd
    need adduser adduser
    need chromium chromium
    need firefox-esr firefox-esr
    need pk12util libnss3-tools
    /usr/bin/python3 -c 'import etcd' 2>/dev/null || missing+=(python3-etcd)
    /usr/bin/python3 -c 'import etcd3' 2>/dev/null || missing+=(python3-etcd3)
    /usr/bin/python3 -c 'import etcd3gw' 2>/dev/null || missing+=(python3-etcd3gw)
    need javac default-jdk-headless
    # Debian's grpc-java does not depend on the libraries that it needs.
    local jar
    for jar in grpc-api:grpc guava:guava netty-codec-http2:netty perfmark-api:perfmark protobuf:protobuf; do
      [ -e "/usr/share/java/${jar%:*}.jar" ] || missing+=("lib${jar#*:}-java")
    done
    need /usr/bin/patroni patroni
    compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || missing+=(postgresql)
  fi
  [ ${#missing[@]} -eq 0 ] || apt_install "${missing[@]}"
}

apt_install() (
  echo "installing with apt-get, as root: $*"
  if ! command -v apt-get >/dev/null || ! as_root test -w /usr/sbin 2>/dev/null; then
    echo "nothing was installed, because that needs apt-get and root"
    exit 0
  fi
  as_root apt-get -qq update || true
  # A temporary policy-rc.d keeps apt from starting the daemons (etcd, prometheus, haproxy, patroni).
  # A temporary setting also keeps the PostgreSQL package from creating a cluster.
  policy=/usr/sbin/policy-rc.d cluster=/etc/postgresql-common/createcluster.d/etcdnet-tests.conf
  temporary=("$cluster")
  trap 'as_root rm -f "${temporary[@]}"' EXIT
  as_root mkdir -p "$(dirname $cluster)"
  echo 'create_main_cluster = false' | as_root tee $cluster >/dev/null
  if [ ! -e $policy ]; then
    temporary+=("$policy")
    printf '#!/bin/sh\nexit 101\n' | as_root tee $policy >/dev/null
    as_root chmod +x $policy
  fi
  install() {
    as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@" >/dev/null
  }
  if install "$@"; then exit 0; fi
  # One unavailable package makes apt reject all of them.
  for package in "$@"; do
    install -o Acquire::Retries=0 "$package" 2>/dev/null || echo "could not install $package"
  done
)

has_pinned_etcd() { [[ $("$1/usr/bin/etcd" --version 2>/dev/null) == "etcd Version: $etcd_version"$'\n'* ]]; }

# Unpacks the reference etcd from Debian unstable without changing the system. apt verifies the packages.
unpack_etcd() {
  local target=artifacts/etcd-3.5 work=$PWD/artifacts/apt-etcd apt
  if [ -n "${ETCDNET_ETCD_35:-}" ] || has_pinned_etcd $target; then return; fi
  echo "unpacking etcd $etcd_version from Debian unstable into $target"
  rm -rf $target "$work"
  if open_sid "$work" && (
    cd "$work" && "${apt[@]}" update && "${apt[@]}" download etcd-{server,client}="$etcd_version-*" &&
      dpkg -x etcd-server_*.deb root && dpkg -x etcd-client_*.deb root
  ) && has_pinned_etcd "$work/root"; then
    mv "$work/root" $target
  else
    echo "etcd $etcd_version is not available; to use your own copy, set ETCDNET_ETCD_35 to its path"
  fi
  rm -rf "$work"
}

# Installs Kubernetes' control plane, kubeadm, kubectl and helm, and an old API server for the client tests.
install_kubernetes() {
  local new=artifacts/kubernetes old=artifacts/kubernetes-$oldest_kubernetes
  if ! has_api_server $new $newest_kubernetes || [ ! -x $new/bin/kubectl ] || [ ! -x $new/bin/helm ]; then
    conda_install $new kubernetes-{server,client}=$newest_kubernetes kubernetes-helm
  fi
  if runs conformance && ! has_api_server $old $oldest_kubernetes; then
    # The program is linked statically.
    conda_install $old --no-deps kubernetes-server=$oldest_kubernetes
  fi
}

has_api_server() { [ -x "$1/bin/kube-apiserver" ] && compgen -G "$1/conda-meta/kubernetes-server-$2.*" >/dev/null; }

# Replaces a folder with packages from conda-forge.
conda_install() {
  local target=$PWD/$1
  command -v micromamba >/dev/null || return 0
  echo "installing from conda-forge into $target: ${*:2}"
  rm -rf "$target"
  micromamba create -y -q -p "$target" --override-channels -c conda-forge "${@:2}" >/dev/null 2>&1 || rm -rf "$target"
}

# Needs Node.js 26, which Debian does not have.
install_npm_client() {
  local from=tests/EtcdNet.Conformance/clients/node to=artifacts/node
  command -v npm >/dev/null || return 0
  mkdir -p $to
  if ! cmp -s $from/package-lock.json $to/installed.json; then
    echo "installing the npm client into $to"
    cp $from/package.json $from/package-lock.json $to/
    rm -f $to/installed.json
    npm ci --prefix $to --engine-strict --omit=dev --no-audit --no-fund --ignore-scripts --loglevel=error || return 0
    cp $from/package-lock.json $to/installed.json
  fi
}

# Builds the server of a released commit into artifacts/releases, unless it is already there. This is the managed build,
# which takes a fraction of the time of the native one. The name COMMIT-native selects the native one. Both contain
# the .NET runtime that the release targets, which the machine may lack.
build_release() (
  target=artifacts/releases/$1 commit=${1%-native} verb=build output=bin/EtcdNet.Host/release
  [ "$commit" = "$1" ] || verb=publish output=publish/EtcdNet.Host/native
  [ ! -d "$target" ] || exit 0
  if ! git cat-file -e "$commit^{commit}" 2> /dev/null; then
    echo "cannot build the release $1, because the Git history lacks it; in a shallow clone, run: git fetch --unshallow"
    exit 0
  fi
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  git archive "$commit" | tar -x -C "$work"
  StrictBuild=false dotnet $verb "$work/src/EtcdNet.Host" -c Release --self-contained -v q > "$work/log" 2>&1 ||
    { cat "$work/log"; echo "cannot build the release $1"; exit 1; }
  rm -rf "$target.partial" && mkdir -p artifacts/releases
  cp -r "$work/artifacts/$output" "$target.partial"
  mv "$target.partial" "$target"
)

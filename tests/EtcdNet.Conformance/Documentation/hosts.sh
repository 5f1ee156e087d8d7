# shellcheck shell=bash
# Sets up simulated hosts for the scripts that follow the manual. Their usage, in new mount, network and PID namespaces:
#     SCRIPT FOLDER ETCDNET ETCD
# FOLDER has the code blocks in files named "HEADING NUMBER". Host N has the address 127.0.0.N, and its own home,
# /etc/etcdnet and /var as the package leaves them. Functions stand in for ssh, scp, sudo and systemctl.
set -euo pipefail
[ $$ = 1 ] || { echo "$0 needs its own namespaces" >&2; exit 2; }
exec 2>&1
export blocks=$1 top=$1/hosts ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s

on() {
  host=$1 unshare --mount bash -eo pipefail -c 'mount --bind $top/$host/etc /etc/etcdnet
    mount --bind $top/$host/lib /var/lib; mount --bind $top/$host/backups /var/backups
    mount --bind $top/$host/logs /var/log; cd $top/$host/home; eval "$0"' "$2"
}
ssh() { on "${1##*.}" "${*:2}"; }
scp() { local to=${3%:}; cp "$1" "$2" "$top/${to##*.}/home"; }
sudo() { if [ "$1" = -u ]; then setpriv --reuid "$2" --regid 54322 --clear-groups "${@:3}"; else "$@"; fi; }
retry() {
  local end=$((SECONDS + 90))
  until "$@" > $top/attempt 2>&1; do
    [ $SECONDS -lt $end ] || { echo "failed: $*"; cat $top/attempt; return 1; }
    sleep 0.3
  done
}
systemctl() {
  local unit=$top/$host
  [ "$*" != 'enable etcdnet' ] || return 0
  if [ "$1" = restart ] && [ -e $unit/pid ]; then systemctl stop etcdnet; fi
  if [ "$1" = stop ] || [ "$1" = disable ]; then
    # A removed member exits by itself, possibly just before the signal.
    flock -n $unit/lock true || kill "$(< $unit/pid)" || true
    flock $unit/lock true
    return
  fi
  : > $unit/log
  (cd /var/lib/etcdnet; flock 9; echo $BASHPID > $unit/pid; export ETCD_CONFIG_FILE=/etc/etcdnet/etcdnet.yml
    exec setpriv --reuid etcdnet --regid 54322 --clear-groups etcdnet) >> $unit/log 2>&1 9> $unit/lock &
  [ "$2" = --no-block ] || retry grep 'ready to serve client requests' $unit/log
}
export -f on ssh scp sudo retry systemctl

# Prints a block, after a sed script has filled in its example values.
block() { sed -e 's/10\.0\.0\./127.0.0./g' -e "${2:-}" "$blocks/$1" || echo false; }
here() { echo "== ${SECONDS}s $1"; eval "$(block "$@")"; }
there() {
  local n
  for n in $1; do echo "== ${SECONDS}s $n: $2"; on $n "$(block "$2" "s/etcd1/etcd$n/g; ${3:-}")"; done
}
ready() { local n; for n in 1 2 3; do retry grep 'ready to serve client requests' $top/$n/log; done; }
install_package() {
  install -d $top/$1/etc
  install -d -m 700 $top/$1/home
  install -d -m 700 -o etcdnet -g 54322 $top/$1/{lib,backups,logs}/etcdnet
}
start_members() {
  local n
  for n in 1 2 3; do
    install_package $n
    here 'Start the members 1' "s/1/$n/; s/1:/$n:/"
    there $n 'Start the members 2'
  done
  ready
  here 'Enable authentication 1' <<< $'secret\nsecret'
}

tests=$(realpath "$(dirname "$0")/../..")
witness() { "$tests/witness" $top/witness "$@"; }
# Usage: start_witness ENDPOINTS     gives kube-apiserver the user of the security page
start_witness() {
  etcdnet cert client kube-apiserver-etcd-client --output cluster
  etcdnet user add kube-apiserver-etcd-client --no-password
  etcdnet user grant-role kube-apiserver-etcd-client root
  (. cluster/clients/kube-apiserver-etcd-client/client.env; ETCDCTL_ENDPOINTS=$1 witness start)
}

ip link set lo up
chmod 755 "$blocks"
mkdir $top
mount -t tmpfs -o mode=755 none $top
trap '[ $? = 0 ] || tail -n 12 $top/?/log' EXIT
cd $top
mkdir changes work etcdnet etcd admin
mount -t overlay -o lowerdir=/etc,upperdir=changes,workdir=work none /etc
mkdir -p /etc/etcdnet
sed -i '1i etcdnet:x:54321:54322::/var/lib/etcdnet:/bin/false' /etc/passwd
mount --bind "$(dirname "$2")" etcdnet
mount --bind "$(dirname "$3")" etcd
PATH=$top/etcdnet:$top/etcd:$PATH
cd admin

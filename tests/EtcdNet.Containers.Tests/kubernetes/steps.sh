# shellcheck shell=bash
# The steps of KubernetesTests. Where the manual has a procedure, they run its text.
source "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"
release=app.kubernetes.io/instance=etcdnet
voter_pods=$release,app.kubernetes.io/name=etcdnet
replica_pods=$release,app.kubernetes.io/name=etcdnet-replica

follow() { local script; script=$(block "$@"); timeout 600 bash -e -o pipefail -c "$script"; }
set_values() { helm upgrade etcdnet docker/chart --reuse-values --set "$1"; }
pod_id() { kubectl get pod "$1" -o 'jsonpath={.metadata.uid}'; }
members() { kubectl exec etcdnet-0 -- etcdctl member list; }
member_id() { eventually members | grep ", $1," | cut -d, -f1; }
writes() { wc -l < "$state/acknowledged"; }
has_written() { [ "$(writes)" -ge "$1" ]; }
start_writer() { touch "$state/acknowledged"; start writer python3 "$here/writer.py" "$state/acknowledged"; }

# Succeeds if exactly the given number of pods and members exist besides the replicas, and all are ready voters.
has_size() {
  local list
  list=$(kubectl get pods -l $voter_pods --no-headers | tee -a /dev/stderr) &&
    [ "$(wc -l <<< "$list") $(grep -c ' 1/1 *Running' <<< "$list")" = "$1 $1" ] &&
    list=$(members | tee -a /dev/stderr | grep -v //etcdnet-replica-) &&
    [ "$(wc -l <<< "$list") $(grep -c ', started, .*, false$' <<< "$list")" = "$1 $1" ]
}

# Succeeds if exactly the given number of replicas are ready, and are members, and none of them votes.
has_replicas() {
  local pods list
  pods=$(kubectl get pods -l $replica_pods --no-headers | tee -a /dev/stderr) &&
    list=$(members | tee -a /dev/stderr) &&
    [ "$(grep -c ' 1/1 *Running' <<< "$pods") $(grep -c //etcdnet-replica- <<< "$list")" = "$1 $1" ] &&
    [ "$(grep -c ', started, etcdnet-replica-.*, true$' <<< "$list")" = "$1" ]
}

# Waits for a cluster of the given size to accept writes. Each member must then have all acknowledged ones.
verify() {
  local i lost
  eventually has_size "$1"
  eventually has_written $(($(writes) + 5))
  sort "$state/acknowledged" > "$state/expected"
  for ((i = 0; i < $1; i++)); do
    lost=$(eventually kubectl exec etcdnet-$i -- etcdnet get write/ --prefix --keys-only |
      sort | comm -13 - "$state/expected" | wc -l)
    [ "$lost" = 0 ] || fail "etcdnet-$i lacks $lost acknowledged writes"
  done
  [ ! -e "$state/restarts" ] || fail "containers exited or failed their probes: $(< "$state/restarts")"
  echo "$(wc -l < "$state/expected") acknowledged writes are on $1 members"
}

# The stand-in definitions accept any content, so only the metadata of these kinds is validated.
define_kind() {
  kubectl apply -f - <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ${1,,}s.$2}
spec:
  group: $2
  scope: Namespaced
  names: {kind: $1, plural: ${1,,}s}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
END
  eventually kubectl get "${1,,}s"
}

# A violation of the Pod Security level is a warning.
dry_run() {
  helm template etcdnet docker/chart "$@" | kubectl apply --dry-run=server --warnings-as-errors -f -
}

validate_options() {
  define_kind Certificate cert-manager.io
  define_kind PodMonitor monitoring.coreos.com
  define_kind PrometheusRule monitoring.coreos.com
  dry_run -f "$here/options.yaml"
  dry_run --set replicas=0,tls.existingSecret=tls,monitoring.enabled=true
  says 'would violate PodSecurity' dry_run --set podSecurityContext.runAsUser=0
}

# The older chart is this one with the policy off by default. No pod has to run.
upgrade_without_a_policy() {
  local upgrade=(helm upgrade etcdnet docker/chart) stop='has no NetworkPolicy yet'
  cp -rL docker/chart "$state/older"
  sed -i 's/^  # enabled: true$/  enabled: false/' "$state/older/values.yaml"
  helm install etcdnet "$state/older" --set replicas=0,image.repository=registry.example.com/etcdnet
  says "$stop" "${upgrade[@]}" --set replicas=0
  says "$stop" "${upgrade[@]}" --reset-then-reuse-values
  says 'Every pod can reach' "${upgrade[@]}" --reuse-values
  says NotFound kubectl get networkpolicy etcdnet
  says "$stop" "${upgrade[@]}" --reset-then-reuse-values
  block 'Network access' > "$state/clients.yaml"
  "${upgrade[@]}" --reset-then-reuse-values -f "$state/clients.yaml"
  says 'metadata.name: shop' kubectl get networkpolicy etcdnet -o yaml
  helm uninstall etcdnet --wait
  helm install etcdnet docker/chart --set replicas=0,image.repository=registry.example.com/etcdnet
  "${upgrade[@]}" --reset-then-reuse-values
  kubectl get networkpolicy etcdnet
  helm uninstall etcdnet --wait
}

install_with_defaults() {
  helm install etcdnet docker/chart
  start_writer
  verify 3
  eventually kubectl exec etcdnet-0 -- etcdnet doctor
  eventually says '^1$' kubectl get pdb etcdnet -o 'jsonpath={.status.disruptionsAllowed}'
}

# Usage: issue FILE NAMES
issue() {
  openssl req -x509 -newkey rsa -days 90 -nodes -keyout "$1.key" -out "$1.crt" -subj / -CA ca.crt -CAkey ca.key \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=critical,$2" 2> /dev/null
}

create_secrets() {
  openssl req -x509 -newkey rsa -days 90 -nodes -keyout ca.key -out ca.crt -subj /CN=ca \
    -addext keyUsage=keyCertSign 2> /dev/null
  issue tls 'DNS:*.etcdnet-members.default.svc.cluster.local,DNS:etcdnet.default.svc.cluster.local'
  issue client DNS:client.test
  PASSWORD=secret follow 'TLS and authentication'
}

has_no_ipv4() {
  says '^fd00:244::' kubectl get pod etcdnet-0 -o 'jsonpath={.status.podIP}'
  [ "$(kubectl exec etcdnet-0 -- cat /proc/net/route | wc -l)" -le 1 ] || fail "the pod has an IPv4 route"
}

add_tls() {
  local before
  before=$(eventually members | cut -d, -f1)
  create_secrets
  follow 'Add TLS'
  verify 3
  [ "$(eventually members | grep -v http:// | cut -d, -f1)" = "$before" ] || fail "members were replaced or skipped"
}

clone() {
  # The stand-in's copy is not atomic.
  stop writer
  eventually kubectl exec etcdnet-0 -- etcdnet put owner original
  follow 'Clone a cluster' 1
  eventually says Bound kubectl get pvc data-clone-0
  start_writer
  follow 'Clone a cluster' 2
  eventually says '^original$' kubectl exec clone-2 -- etcdnet get owner
  eventually kubectl exec clone-1 -- etcdnet put owner clone
  eventually says '^original$' kubectl exec etcdnet-0 -- etcdnet get owner
  helm uninstall clone
  verify 3
}

create_backup_claim() {
  kubectl apply -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 8Gi}}}
END
}

install_one_secure_member() {
  export PASSWORD=secret
  create_secrets
  create_backup_claim
  block 'TLS and authentication' 2 |
    helm install etcdnet docker/chart -f - --set replicas=1,backup.existingClaim=backups,policy.default.watches=1000
  start_writer
  verify 1
  eventually kubectl exec etcdnet-0 -- etcdnet doctor
  says 'permission denied' kubectl exec etcdnet-0 -- sh -c 'unset ETCDCTL_USER ETCDCTL_PASSWORD; etcdnet get key'
  local peer=(curl -fsS --cacert ca.crt https://etcdnet-0.etcdnet-members.default.svc.cluster.local:2380/version)
  "${peer[@]}" --cert tls.crt --key tls.key
  ! "${peer[@]}" --cert client.crt --key client.key || fail "the peer port accepted a client's certificate"
}

scale_up() {
  local before
  before=$(pod_id etcdnet-0)
  set_values "replicas=$1"
  verify "$1"
  [ "$(pod_id etcdnet-0)" = "$before" ] || fail "scaling restarted a pod"
}

scale_down_to_three() {
  # On a busy machine, a member can briefly seem unhealthy.
  eventually follow Scale 2
  verify 3
}

skip_scale_down() {
  set_values replicas=3
  kubectl wait pod/etcdnet-{3,4} --for=delete --timeout=5m
  scale_down_to_three
  set_values replicas=1
  eventually says '0/1' kubectl get pod etcdnet-0
  scale_up 3
}

add_100_megabytes() {
  local i
  for i in {1..100}; do
    head -c 1000000 /dev/urandom | docker exec -i pod_etcdnet-0 etcdnet put "large/$i" --command-timeout 1m
  done
}

delete_pod() {
  local before
  before=$(member_id etcdnet-0)
  kubectl delete pod etcdnet-0
  verify 3
  [ "$(member_id etcdnet-0)" = "$before" ] || fail "a member with data was replaced"
}

lose_volume() {
  local before started=$SECONDS
  before=$(member_id etcdnet-1)
  follow 'Replace a member on Kubernetes'
  eventually has_size 3
  echo "the member voted again after $((SECONDS - started)) s"
  verify 3
  [ "$(member_id etcdnet-1)" != "$before" ] || fail "an empty member kept its ID"
}

restart_all() {
  kubectl delete pod -l $release --wait=false
  verify 3
}

# The new version is the same image with another tag.
upgrade() {
  docker tag "etcdnet:$version" etcdnet:next
  sed -i 's/^appVersion: .*/appVersion: next/' docker/chart/Chart.yaml
  follow Upgrade
  verify 3
  says '^(etcdnet:next ?){3}$' kubectl get pods -o 'jsonpath={.items[*].spec.containers[0].image}'
}

start_witness() {
  ETCDCTL_ENDPOINTS=$(echo http://etcdnet-{0,1,2}.etcdnet-members.default.svc.cluster.local:2379 | tr ' ' ,) \
    witness start
  witness write kept
}

# The survivor of "lose_quorum" stays down while the others accept a batch.
leave_survivor_behind() {
  kubectl cordon node
  kubectl delete pod etcdnet-2
  witness write lost
}

# Usage: lose_quorum [STEP]     the step runs just before the loss
lose_quorum() {
  # The survivor must have all writes, or the procedure may lose some.
  stop writer
  eventually kubectl exec etcdnet-2 -- etcdnet get key
  "$@"
  kubectl delete pvc/data-etcdnet-{0,1} pod/etcdnet-{0,1}
  kubectl uncordon node
  eventually says 'waiting to join a cluster' kubectl logs etcdnet-0
  follow 'Recover the quorum on Kubernetes' 1
  follow 'Recover the quorum on Kubernetes' 2
  start_writer
  verify 3
}

restore_to_a_revision() {
  local revision
  stop writer
  revision=$(witness write restored)
  witness write mistake
  restore_all_volumes "@$revision"
  witness check restored mistake
}

lose_all_volumes_and_restore() {
  stop writer
  restore_all_volumes
}

# Usage: restore_all_volumes [@REVISION]
restore_all_volumes() {
  # A member archives the rest of its log when it stops.
  kubectl delete pvc,pod -l $release
  eventually says 'restore:' kubectl exec etcdnet-0 -- etcdnet doctor
  local choice
  choice=$(eventually follow 'Restore on Kubernetes' | tail -n 1)
  start_writer
  ID=${choice#restore:}${1:-} follow 'Restore on Kubernetes' 2
  verify 3
}

# A real etcd, with the Service and the Secret that a release of Bitnami's chart has.
start_old_etcd() {
  docker build -q -f docker/Dockerfile -t etcd --target etcd .
  kubectl create secret generic old-etcd --from-literal etcd-root-password=old
  kubectl apply -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: old-etcd, labels: {app: old-etcd}}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 1001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: etcd
      image: etcd
      command: [etcd, --data-dir=/data/etcd]
      args: ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://old-etcd:2379"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]
END
  kubectl expose pod old-etcd --port 2379
  eventually kubectl exec old-etcd -- etcdctl put key moved
  kubectl exec old-etcd -- sh -ec 'etcdctl user add root:old; etcdctl user grant-role root root; etcdctl auth enable'
}

move_from_etcd() {
  start_old_etcd
  follow "Move from Bitnami's chart" 1
  follow "Move from Bitnami's chart" 2
  eventually has_size 3
  eventually says '^moved$' kubectl exec etcdnet-2 -- etcdnet get key
  helm uninstall etcdnet
  kubectl delete pvc,pod --all
}

install_and_roll_back_a_wrong_flag() {
  follow Install 2
  start_writer
  set_values flags.unknown=1
  eventually grep etcdnet-2 "$state/restarts"
  helm rollback etcdnet
  kubectl delete pod etcdnet-2
  eventually has_size 3
  rm "$state/restarts"
  verify 3
}

scale_with_kubectl() {
  kubectl scale statefulset etcdnet --replicas 4
  verify 4
  eventually kubectl exec etcdnet-0 -- etcdnet scale-down 3
  helm upgrade etcdnet docker/chart --reuse-values --force-conflicts
  verify 3
}

reinstall_without_helm() {
  helm uninstall etcdnet
  kubectl wait pod -l $release --for=delete --timeout=5m
  local replicas
  for replicas in 3 4; do
    helm template etcdnet docker/chart --set replicas=$replicas | kubectl apply -f -
    verify $replicas
  done
}

# Runs a command of etcdnet against the replicas' Service.
ask_replicas() {
  kubectl exec etcdnet-0 -- sh -c 'ETCDCTL_ENDPOINTS=${ETCD_LISTEN_CLIENT_URLS%%:*}://$0:2379 exec etcdnet "$@"' \
    etcdnet-replica.default.svc.cluster.local "$@"
}

# Succeeds if a command prints all writes that "verify" last expected.
prints_writes() { [ -z "$("$@" | sort | comm -13 - "$state/expected")" ]; }

endpoints() {
  kubectl get endpointslices -l "kubernetes.io/service-name=$1" -o 'jsonpath={..targetRef.name}' | xargs -n 1 | sort |
    xargs
}

verify_replicas() {
  eventually has_replicas "$1"
  eventually prints_writes ask_replicas get write/ --prefix --keys-only
}

install_with_a_replica() {
  create_backup_claim
  helm install etcdnet docker/chart --set readReplicas.enabled=true,backup.existingClaim=backups
  start_writer
  verify 3
  verify_replicas 1
  eventually says '^etcdnet-0 etcdnet-1 etcdnet-2$' endpoints etcdnet
  eventually says '^etcdnet-replica-0$' endpoints etcdnet-replica
  eventually says '^3 1$' kubectl get pdb etcdnet -o 'jsonpath={.status.expectedPods} {.status.disruptionsAllowed}'
}

lose_volume_beside_a_replica() {
  local before
  before=$(member_id etcdnet-replica-0)
  start watcher kubectl exec etcdnet-0 -- etcdctl --endpoints etcdnet-replica:2379 watch write/ --prefix --rev 1
  lose_volume
  eventually prints_writes cat "$state/watcher.log"
  stop watcher
  verify_replicas 1
  [ "$(member_id etcdnet-replica-0)" = "$before" ] || fail "the replica had to make room"
}

remove_the_last_replica() {
  local before script
  before=$(pod_id etcdnet-2)
  script=$(block 'Read replicas' 2 | sed 's/count=1/count=0/; s/replica-1/replica-0/')
  timeout 600 bash -e -o pipefail -c "$script"
  eventually has_replicas 0
  [ "$(pod_id etcdnet-2)" = "$before" ] || fail "a change of the count restarted a voter"
}

add_replicas_before_their_names() {
  local names=etcdnet.default.svc.cluster.local
  set_values readReplicas.enabled=true
  kubectl rollout status statefulset/etcdnet --timeout=5m
  eventually says 'cannot reach this member.{0,200}' kubectl logs etcdnet-replica-0
  verify 3
  eventually has_replicas 0
  names=DNS:$names,DNS:*.${names/./-members.}
  issue tls "$names,${names//etcdnet/etcdnet-replica}"
  kubectl create secret generic etcdnet-tls --from-file={tls.crt,tls.key,ca.crt} --dry-run=client -o yaml |
    kubectl replace -f -
  # The stand-in does not update mounted Secrets.
  kubectl delete pod etcdnet-replica-0
  follow 'Read replicas'
  verify_replicas 2
}

lose_replica_volume() {
  local before
  before=$(member_id etcdnet-replica-0)
  kubectl delete pvc/data-etcdnet-replica-0 pod/etcdnet-replica-0
  verify 3
  verify_replicas 2
  [ "$(member_id etcdnet-replica-0)" != "$before" ] || fail "an empty replica kept its ID"
}

remove_one_of_two_replicas() {
  follow 'Read replicas' 2
  verify_replicas 1
}

lose_all_voters_beside_a_replica() {
  stop writer
  kubectl delete pvc,pod -l $voter_pods
  eventually says 'data is on etcdnet-replica-0' kubectl logs etcdnet-0
  start_writer
  kubectl delete pvc,pod -l $replica_pods
  local choice
  choice=$(eventually follow 'Restore on Kubernetes' | tail -n 1)
  ID=${choice#restore:} follow 'Restore on Kubernetes' 2
  verify 3
  verify_replicas 1
}

disable_replicas_and_lose_volume() {
  set_values readReplicas.enabled=false
  kubectl rollout status statefulset/etcdnet --timeout=5m
  lose_volume
  eventually has_replicas 0
}

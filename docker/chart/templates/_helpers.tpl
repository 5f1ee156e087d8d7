{{- define "etcdnet.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Empty without read replicas. Under --reuse-values, a release of an older chart lacks their default values. */}}
{{- define "etcdnet.replicaCount" -}}
{{ with .Values.readReplicas }}{{ if .enabled }}{{ dig "count" 1 . | int }}{{ end }}{{ end }}
{{- end }}

{{/* The name of a StatefulSet and its Service. Only the context that replicas.yaml makes has IsReplica. */}}
{{- define "etcdnet.set" -}}
{{ include "etcdnet.name" . }}{{ if .IsReplica }}-replica{{ end }}
{{- end }}

{{/* A StatefulSet's selector cannot change, so replicas differ in a label that the voters' selector already has. */}}
{{- define "etcdnet.selector" -}}
app.kubernetes.io/name: etcdnet{{ if .IsReplica }}-replica{{ end }}
app.kubernetes.io/instance: {{ include "etcdnet.name" . | quote }}
{{- end }}

{{/* An object's metadata, given the context and the suffix of its name. More labels can follow. */}}
{{- define "etcdnet.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ print (include "etcdnet.set" $root) (last .) | quote }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels:
    {{- include "etcdnet.selector" $root | nindent 4 }}
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "etcdnet.domain" -}}
{{ include "etcdnet.set" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "etcdnet.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ include "etcdnet.name" . }}-tls{{ else }}{{ .Values.tls.existingSecret }}{{ end }}
{{- end }}

{{/* Empty if certificates alone authenticate joins. */}}
{{- define "etcdnet.joinSecret" -}}
{{- if .Values.joinToken.existingSecret }}{{ .Values.joinToken.existingSecret }}
{{- else if not (include "etcdnet.tlsSecret" .) }}{{ include "etcdnet.name" . }}-join
{{- end }}
{{- end }}

{{/* Empty only if the policy is turned off. */}}
{{- define "etcdnet.hasNetworkPolicy" -}}
{{ if ne (toJson .Values.networkPolicy.enabled) "false" }}true{{ end }}
{{- end }}

{{- define "etcdnet.scheme" -}}
http{{ if include "etcdnet.tlsSecret" . }}s{{ end }}
{{- end }}

{{/* Prints a scalar. Helm would print a large number with an exponent. */}}
{{- define "etcdnet.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* The URLs of all members of a set, given the context and a port. */}}
{{- define "etcdnet.urls" -}}
{{- $root := first . }}
{{- range $i := until (int $root.Values.replicas) }}
{{- if $i }},{{ end }}
{{- include "etcdnet.scheme" $root }}://{{ include "etcdnet.set" $root }}-{{ $i }}.
{{- include "etcdnet.domain" $root }}:{{ last $ }}
{{- end }}
{{- end }}

{{/* The variables with literal values. Those that start with ETCDCTL_ are for commands under "kubectl exec". */}}
{{- define "etcdnet.environment" -}}
{{- $scheme := include "etcdnet.scheme" . }}
{{- $self := printf "%s://$(ETCD_NAME).%s" $scheme (include "etcdnet.domain" .) -}}
# The root of a volume can hold other files, such as lost+found.
ETCD_DATA_DIR: /var/lib/etcd/data
ETCD_LISTEN_CLIENT_URLS: {{ $scheme }}://0.0.0.0:2379
ETCD_LISTEN_PEER_URLS: {{ $scheme }}://0.0.0.0:2380
ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
ETCD_ADVERTISE_CLIENT_URLS: {{ $self }}:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS: {{ $self }}:2380
{{- if include "etcdnet.joinSecret" . }}
ETCD_ETCDNET_JOIN_TOKEN_FILE: /etc/etcdnet/join/token
{{- end }}
{{- if include "etcdnet.tlsSecret" . }}
ETCD_CERT_FILE: /etc/etcdnet/tls/tls.crt
ETCD_KEY_FILE: /etc/etcdnet/tls/tls.key
ETCD_PEER_CERT_FILE: /etc/etcdnet/tls/tls.crt
ETCD_PEER_KEY_FILE: /etc/etcdnet/tls/tls.key
ETCD_PEER_TRUSTED_CA_FILE: /etc/etcdnet/tls/ca.crt
ETCD_PEER_CLIENT_CERT_AUTH: true
# Peers are identified by a name in their shared certificate, because clients have the same CA and addresses change.
ETCD_PEER_CERT_ALLOWED_HOSTNAME: {{ include "etcdnet.name" . }}-0.{{ include "etcdnet.domain" (omit . "IsReplica") }}
ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION: true
ETCDCTL_ENDPOINTS: {{ $self }}:2379
ETCDCTL_CACERT: /etc/etcdnet/tls/ca.crt
{{- end }}
{{- if .Values.tls.clientCertAuth }}
ETCD_CLIENT_CERT_AUTH: true
ETCD_TRUSTED_CA_FILE: /etc/etcdnet/tls/ca.crt
ETCDCTL_CERT: /etc/etcdnet/tls/tls.crt
ETCDCTL_KEY: /etc/etcdnet/tls/tls.key
{{- end }}
{{- if .Values.rootPassword.existingSecret }}
# The password also applies to a store that already has keys.
ALLOW_NONE_AUTHENTICATION: "no"
ETCDCTL_USER: root
{{- end }}
{{- if .Values.policy }}
ETCD_ETCDNET_POLICY_FILE: /etc/etcdnet/policy/policy.yaml
{{- end }}
{{- with .Values.backup }}
{{- if or .existingClaim .s3.bucket }}
ETCD_BACKUP_INTERVAL: {{ .interval }}
ETCD_BACKUP_RETENTION: {{ .retention }}
ETCD_BACKUP_LOG: {{ .log }}
{{- end }}
{{- if .existingClaim }}
ETCD_BACKUP_DIR: /backups
{{- end }}
{{- range $key, $value := omit .s3 "existingSecret" }}
{{- if $value }}
ETCD_BACKUP_S3_{{ upper $key }}: {{ quote $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The rules that involve several values, for which a schema gives no useful message. */}}
{{- define "etcdnet.validate" -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" (include "etcdnet.name" .)) }}
{{- fail "the name must start with a letter and have at most 52 letters, digits and dashes; set fullnameOverride" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef }}
{{- fail "set only one of tls.existingSecret and tls.issuerRef" }}
{{- end }}
{{- if and .Values.tls.clientCertAuth (not (include "etcdnet.tlsSecret" .)) }}
{{- fail "tls.clientCertAuth needs tls.existingSecret or tls.issuerRef" }}
{{- end }}
{{- if and .Values.tls.extraDnsNames (not .Values.tls.issuerRef) }}
{{- fail "tls.extraDnsNames needs tls.issuerRef" }}
{{- end }}
{{- with .Values.backup }}
{{- if and (compact (values .s3)) (not .s3.bucket) }}
{{- fail "the values under backup.s3 need backup.s3.bucket" }}
{{- end }}
{{- if and (regexMatch "(^|,)restore:" (default "" $.Values.recovery)) (not (or .existingClaim .s3.bucket)) }}
{{- fail "a restore needs backup.existingClaim or backup.s3.bucket" }}
{{- end }}
{{- end }}
{{- $directories := dict "flags.wal-dir" (get (default (dict) .Values.flags) "wal-dir") }}
{{- range .Values.extraEnv }}
{{- if has .name (list "ETCD_WAL_DIR" "ETCD_DATA_DIR") }}
{{- $_ := set $directories (print .name " in extraEnv") .value }}
{{- end }}
{{- end }}
{{- $allMountBackups := and .Values.backup.existingClaim (not (include "etcdnet.replicaCount" .)) }}
{{- $volumes := printf "^/(var/lib/etcd%s)(/|$)" (empty $allMountBackups | ternary "" "|backups") }}
{{- range $setting, $value := $directories }}
{{- /* A relative path starts in the image's working directory. */}}
{{- $path := default "" $value | toString | replace "$(ETCD_DATA_DIR)" "/var/lib/etcd/data" }}
{{- if not (regexMatch $volumes (isAbs $path | ternary $path (print "/var/lib/etcd/" $path) | clean)) }}
{{- fail (printf "%s must be under /var/lib/etcd, or its content is lost with the pod" $setting) }}
{{- end }}
{{- end }}
{{- $environment := include "etcdnet.environment" . | fromYaml }}
{{- $reserved := "^(name|config-file|force-new-cluster|initial-cluster(-state)?|etcdnet-(join.*|role)|discovery.*)$" }}
{{- range $flag, $_ := .Values.flags }}
{{- if or (regexMatch $reserved $flag) (hasKey $environment (print "ETCD_" ($flag | upper | replace "-" "_"))) }}
{{- fail (printf "flags.%s conflicts with the settings of the chart" $flag) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Stops where the default policy could cut off the clients of an existing release. */}}
{{- define "etcdnet.validateNetworkPolicy" -}}
{{- $policy := .Values.networkPolicy }}
{{- if and (not (kindIs "bool" $policy.enabled)) (eq (toJson $policy.clients) `[{"podSelector":{}}]`) }}
{{- $name := include "etcdnet.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $cause := "" }}
{{- /* With a cluster, even an empty list is an object. */}}
{{- if lookup "apps/v1" "StatefulSet" $namespace "" }}
{{- $exists := or .Release.IsUpgrade (lookup "apps/v1" "StatefulSet" $namespace $name) }}
{{- if and $exists (not (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace $name)) }}
{{- $cause = "this release has no NetworkPolicy yet" }}
{{- end }}
{{- /* GitOps tools render an upgrade as an installation, but need another image than the unpublished default. */}}
{{- else if or .Release.IsUpgrade (ne .Values.image.repository "etcdnet") }}
{{- $cause = "without access to the cluster, the chart cannot tell whether this release already has clients" }}
{{- end }}
{{- if $cause }}
{{- fail (print $cause ", and the default policy would reject clients outside the namespace " $namespace ". "
  "Set networkPolicy.enabled=true to accept that, list all clients in networkPolicy.clients, "
  "or set networkPolicy.enabled=false to let every pod reach the client and peer ports") }}
{{- end }}
{{- end }}
{{- end }}

{{- define "etcdnet.validateReplicas" -}}
{{- if gt (len (include "etcdnet.name" .)) 44 }}
{{- fail "read replicas need a name of at most 44 characters" }}
{{- end }}
{{- $needed := include "etcdnet.replicaCount" . | add1 }}
{{- if lt (dig "max-learners" $needed (default (dict) .Values.flags) | int) $needed }}
{{- fail (printf "flags.max-learners must be at least %d, to leave room for replacing a voter" $needed) }}
{{- end }}
{{- range .Values.extraEnv }}
{{- if has .name (list "ETCD_MAX_LEARNERS" "ETCD_ETCDNET_ROLE") }}
{{- fail (printf "%s in extraEnv conflicts with a flag that the chart sets for read replicas" .name) }}
{{- end }}
{{- end }}
{{- end }}

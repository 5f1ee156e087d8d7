{{- /* Renders the voters' templates again, with the values of the read replicas. */}}
{{- if include "etcdnet.replicaCount" . }}
{{- include "etcdnet.validateReplicas" . }}
{{- $own := .Values.readReplicas }}
{{- $values := deepCopy .Values }}

{{- /* Stopping the voters stops the whole cluster. */}}
{{- $_ := set $values "replicas" (empty .Values.replicas | ternary 0 (include "etcdnet.replicaCount" .)) }}
{{- range list "persistence" "resources" }}
{{- $_ := set $values . (mergeOverwrite (get $values . | default (dict)) (get $own . | default (dict))) }}
{{- end }}
{{- /* With the voters' placement, a replica could take the room that a voter needs. */}}
{{- range list "antiAffinity" "nodeSelector" "tolerations" "priorityClassName" }}
{{- $_ := set $values . (get $own .) }}
{{- end }}

{{- /* Only the voters save backups, however those are configured. */}}
{{- $_ := set $values "backup" (dict "s3" (dict)) }}
{{- range $flag, $_ := .Values.flags }}
{{- if hasPrefix "backup-" $flag }}{{ $_ := unset $values.flags $flag }}{{ end }}
{{- end }}
{{- range .Values.extraEnv }}
{{- if hasPrefix "ETCD_BACKUP_" .name }}{{ $_ := set $values "extraEnv" (without $values.extraEnv .) }}{{ end }}
{{- end }}

{{- $context := dict "Values" $values "Release" .Release "Chart" .Chart "IsReplica" true }}
{{- include "etcdnet.statefulSet" $context }}
---
{{ include "etcdnet.network" $context }}
{{- end }}

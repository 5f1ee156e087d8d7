# These variables are not in the pod template, so that scaling restarts no member.
apiVersion: v1
kind: ConfigMap
{{ include "etcdnet.metadata" (list . "-join") }}
data:
  {{- /* A pod that "kubectl scale" starts from 0 replicas must fail. With an empty list, it would bootstrap alone. */}}
  ETCD_ETCDNET_JOIN: {{ include "etcdnet.urls" (list . 2380) | default "set-replicas-in-the-chart" | quote }}
  ETCD_ETCDNET_JOIN_RECOVERY: {{ .Values.recovery | default "" | quote }}
{{- with .Values.policy }}
---
apiVersion: v1
kind: ConfigMap
{{ include "etcdnet.metadata" (list $ "-policy") }}
data:
  policy.yaml: |
    {{- toYaml . | nindent 4 }}
{{- end }}

{{- include "etcdnet.validateNetworkPolicy" . }}
{{- include "etcdnet.network" . }}

{{- define "etcdnet.network" }}
{{- $labels := include "etcdnet.selector" . | fromYaml -}}
apiVersion: v1
kind: Service
{{ include "etcdnet.metadata" (list . "") }}
spec:
  selector: {{ toJson $labels }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
apiVersion: v1
kind: Service
{{ include "etcdnet.metadata" (list . "-members") }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{ toJson $labels }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
{{- if include "etcdnet.hasNetworkPolicy" . }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "etcdnet.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels: {{ toJson $labels }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ toJson $labels }}
        {{- if include "etcdnet.replicaCount" . }}
        {{- $otherSet := dict "Values" .Values "Release" .Release "IsReplica" (not .IsReplica) }}
        - podSelector:
            matchLabels: {{ include "etcdnet.selector" $otherSet | fromYaml | toJson }}
        {{- end }}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 2379}]
    {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    - from: {{ toJson . }}
      ports: [{port: 2381}]
    {{- end }}
{{- end }}
{{- end }}

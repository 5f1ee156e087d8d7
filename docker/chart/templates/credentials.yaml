{{- $name := include "etcdnet.name" . -}}
apiVersion: v1
kind: ServiceAccount
{{ include "etcdnet.metadata" (list . "") }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- if and (include "etcdnet.joinSecret" .) (not .Values.joinToken.existingSecret) }}
---
# This account has no roles. Its token is a secret that Kubernetes generates, so every rendering of the chart is equal.
apiVersion: v1
kind: ServiceAccount
{{ include "etcdnet.metadata" (list . "-join") }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
{{ include "etcdnet.metadata" (list . "-join") }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}-join
type: kubernetes.io/service-account-token
{{- end }}
{{- if .Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "etcdnet.metadata" (list . "") }}
spec:
  secretName: {{ include "etcdnet.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  privateKey: {algorithm: ECDSA, size: 256}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    {{- range $isReplica := include "etcdnet.replicaCount" . | empty | ternary (list false) (list false true) }}
    {{- $set := dict "Values" $.Values "Release" $.Release "IsReplica" $isReplica }}
    {{- $service := include "etcdnet.set" $set }}
    - "*.{{ include "etcdnet.domain" $set }}"
    - {{ quote $service }}
    - {{ $service }}.{{ $.Release.Namespace }}
    - {{ $service }}.{{ $.Release.Namespace }}.svc
    - {{ $service }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
    {{- end }}
    {{- range .Values.tls.extraDnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}

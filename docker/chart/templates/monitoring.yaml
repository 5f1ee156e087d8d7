{{- if .Values.monitoring.enabled }}
{{- $job := printf "%s/%s" .Release.Namespace (include "etcdnet.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "etcdnet.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    {{- if include "etcdnet.replicaCount" . }}
    matchLabels:
      app.kubernetes.io/instance: {{ include "etcdnet.name" . | quote }}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [etcdnet, etcdnet-replica]}
    {{- else }}
    matchLabels:
      {{- include "etcdnet.selector" . | nindent 6 }}
    {{- end }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        # Unlike its address, a pod's name survives a restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- if .Values.monitoring.alerts }}
{{- $alerts := .Files.Get "files/alerts.yml" | replace "job=\"etcd\"" (printf "job=%q" $job) | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "etcdnet.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  groups:
    - name: etcd
      rules:
        {{- range required "monitoring needs a checkout with symbolic links" $alerts.groups }}
        {{- range .rules }}
        {{- /* This omits the rules for HAProxy. Rules that aggregate drop the labels by which alerts are routed. */}}
        {{- if contains $job .expr }}
        {{- merge . (dict "labels" (dict "job" $job "namespace" $.Release.Namespace)) | list | toYaml | nindent 8 }}
        {{- end }}
        {{- end }}
        {{- end }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
{{ include "etcdnet.metadata" (list . "-dashboard") }}
    grafana_dashboard: "1"
data:
  etcdnet.json: {{ .Files.Get "files/dashboard.json" | mustFromJson | toJson | quote }}
{{- end }}
{{- end }}

{{- include "etcdnet.validate" . }}
{{- include "etcdnet.statefulSet" . }}

{{- define "etcdnet.statefulSet" }}
{{- $name := include "etcdnet.name" . }}
{{- $tlsSecret := include "etcdnet.tlsSecret" . }}
{{- $joinSecret := include "etcdnet.joinSecret" . }}
{{- $flags := default (dict) .Values.flags }}
{{- $labels := include "etcdnet.selector" . | fromYaml }}
{{- $selector := dict "matchLabels" $labels | toJson -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "etcdnet.metadata" (list . "") }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "etcdnet.set" . }}-members
  # No member is ready until a quorum runs.
  podManagementPolicy: Parallel
  selector: {{ $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $labels (default (dict) .Values.podLabels) | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      serviceAccountName: {{ quote $name }}
      automountServiceAccountToken: false
      # A Service named "etcd" would add ETCD_* variables.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{ $selector }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{ $selector }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ $selector }}
      containers:
        - name: etcdnet
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - /usr/local/bin/etcdnet
            {{- range $flag, $value := $flags }}
            - {{ printf "--%s=%s" $flag (include "etcdnet.text" $value) | quote }}
            {{- end }}
            {{- /* One more than the highest count: scaling restarts no voter, and stopped replicas never fill it. */}}
            {{- if and (include "etcdnet.replicaCount" .) (not (hasKey $flags "max-learners")) }}
            - --max-learners=10
            {{- end }}
            {{- /* An older image refuses the flag. It would ignore a variable, and become a voter. */}}
            {{- if .IsReplica }}
            - --etcdnet-role=replica
            {{- end }}
          envFrom:
            - configMapRef: {name: {{ $name }}-join}
            {{- with .Values.backup.s3.existingSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          env:
            - name: ETCD_NAME
              valueFrom:
                fieldRef: {apiVersion: v1, fieldPath: metadata.name}
            {{- range $variable, $value := include "etcdnet.environment" . | fromYaml }}
            - name: {{ $variable }}
              value: {{ include "etcdnet.text" $value | quote }}
            {{- end }}
            {{- if .Values.rootPassword.existingSecret }}
            {{- range list "ETCD_ROOT_PASSWORD" "ETCDCTL_PASSWORD" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef:
                  name: {{ quote $.Values.rootPassword.existingSecret }}
                  key: {{ quote $.Values.rootPassword.key }}
            {{- end }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Opening or restoring a large store may take half an hour.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: tmp, mountPath: /tmp}
            {{- if $joinSecret }}
            - {name: join, mountPath: /etc/etcdnet/join, readOnly: true}
            {{- end }}
            {{- if $tlsSecret }}
            - {name: tls, mountPath: /etc/etcdnet/tls, readOnly: true}
            {{- end }}
            {{- if .Values.policy }}
            - {name: policy, mountPath: /etc/etcdnet/policy, readOnly: true}
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with $joinSecret }}
        - name: join
          secret:
            secretName: {{ quote . }}
            # The pod does not start until the listed key exists.
            items:
              - key: {{ empty $.Values.joinToken.existingSecret | ternary "token" $.Values.joinToken.key | quote }}
                path: token
        {{- end }}
        {{- with $tlsSecret }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- if .Values.policy }}
        - name: policy
          configMap: {name: {{ $name }}-policy}
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "etcdnet.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector: {{ $selector }}
  {{- if .IsReplica }}
  # A replica that is not ready must not hold up a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
{{- end }}

{{- $selector := printf "{matchLabels: {app: %s-member}}" .Release.Name }}
{{- $settings := (include "quorumfs.settings" . | fromJson).machine -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ .Release.Name }}, namespace: {{ quote .Release.Namespace }}}
spec:
  maxUnavailable: {{ lt (int .Values.members) 3 | ternary 0 1 }}
  selector: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  annotations: {quorumfs/config: {{ include "quorumfs.config" . | quote }}}
spec:
  replicas: {{ int .Values.members }}
  serviceName: {{ include "quorumfs.peerService" . }}
  podManagementPolicy: Parallel # the cluster is created when all pods run
  selector: {{ $selector }}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}-member, quorumfs/anti-affinity: {{ .Values.antiAffinity }}}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "2381"}
    spec:
      {{- include "quorumfs.podSpec" . | nindent 6 }}
      serviceAccountName: {{ .Release.Name }}
      # A pod stops within a minute. Only one beyond the number of replicas waits until it may go.
      # Karpenter ignores the disruption budget unless this is less than the node's own grace period.
      terminationGracePeriodSeconds: 1800
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: # The rule of a running pod also binds new pods, so it exempts those with "preferred".
                matchLabels: {app: {{ .Release.Name }}-member}
                matchExpressions: [{key: quorumfs/anti-affinity, operator: NotIn, values: [preferred]}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {{ $selector }}}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ $selector }}
      containers:
        - name: member
          image: {{ .Values.image }}
          env:
            - {name: ROLE, value: server}
            - {name: STATEFULSET, value: {{ quote .Release.Name }}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: QUORUMFS_LISTEN, value: "[::]:7400"} # kubectl port-forward comes by loopback
            - {name: QUORUMFS_ADVERTISE, value: "$(POD).{{ include "quorumfs.peerService" . }}.$(NAMESPACE).svc:7400"}
            - {name: QUORUMFS_METRICS, value: "http://$(POD):2381"}
            {{- if not $settings.etcd }}
            - {name: QUORUMFS_ETCD, value: "off"} # or a forwarded port would be root in the tree
            {{- end }}
            {{- range $name, $value := $settings }}
            - {name: QUORUMFS_{{ $name | upper | replace "-" "_" }}, value: {{ quote $value }}}
            {{- end }}
          ports: [{name: members, containerPort: 7400}, {name: metrics, containerPort: 2381}]
          resources: {{ toJson .Values.resources }}
          readinessProbe: # it votes, reaches a majority, and has caught up
            httpGet: {path: /readyz/voter, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            exec: {command: [/member.sh, alive]}
            periodSeconds: 20
            timeoutSeconds: 20
            terminationGracePeriodSeconds: 30
          lifecycle: {preStop: {exec: {command: [/kubernetes/pod.sh, leave]}}}
          {{- include "quorumfs.containerSecurity" . | nindent 10 }}
          volumeMounts: [{name: data, mountPath: /var/lib/quorumfs}, {name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
  volumeClaimTemplates:
    - apiVersion: v1 # without these two, Argo CD's server-side apply is never in sync
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec: {{- include "quorumfs.claimSpec" .Values.storage | nindent 8 }}

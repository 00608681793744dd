# render.sh prints this file from the chart. For tokens, backups and other values, use the chart.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: quorumfs, namespace: "quorumfs"}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: quorumfs-member}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: quorumfs, namespace: "quorumfs"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: quorumfs, namespace: "quorumfs"}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: ["quorumfs-state"], verbs: [get, create, patch]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [quorumfs], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: ["quorumfs-0","quorumfs-1","quorumfs-2","quorumfs-3","quorumfs-4","quorumfs-5","quorumfs-6"], verbs: [get, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: quorumfs, namespace: "quorumfs"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorumfs}
subjects: [{kind: ServiceAccount, name: quorumfs}]
---
apiVersion: v1
kind: Service
metadata: {name: members, namespace: "quorumfs"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members have to find each other to become ready
  selector: {app: quorumfs-member}
  ports: [{name: members, port: 7400}, {name: metrics, port: 2381}]
---
apiVersion: v1
kind: Service
metadata:
  name: quorumfs
  namespace: "quorumfs"
spec:
  type: ClusterIP
  selector: {app: quorumfs-member}
  ports: [{name: clients, port: 7400, targetPort: members}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorumfs
  namespace: "quorumfs"
  annotations: {quorumfs/config: "{\"settings\":{},\"tokens\":[]}"}
spec:
  replicas: 3
  serviceName: members
  podManagementPolicy: Parallel # the cluster is created when all pods run
  selector: {matchLabels: {app: quorumfs-member}}
  template:
    metadata:
      labels: {app: quorumfs-member, quorumfs/anti-affinity: required}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "2381"}
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 7400
        runAsNonRoot: true
        runAsUser: 7400
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: "quorumfs"
      serviceAccountName: quorumfs
      # A pod stops within a minute. Only one beyond the number of replicas waits until it may go.
      # Karpenter ignores the disruption budget unless this is less than the node's own grace period.
      terminationGracePeriodSeconds: 1800
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: # The rule of a running pod also binds new pods, so it exempts those with "preferred".
                matchLabels: {app: quorumfs-member}
                matchExpressions: [{key: quorumfs/anti-affinity, operator: NotIn, values: [preferred]}]
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: quorumfs-member}}
      containers:
        - name: member
          image: registry.example/quorumfs:0.12.0
          env:
            - {name: ROLE, value: server}
            - {name: STATEFULSET, value: "quorumfs"}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: QUORUMFS_LISTEN, value: "[::]:7400"} # kubectl port-forward comes by loopback
            - {name: QUORUMFS_ADVERTISE, value: "$(POD).members.$(NAMESPACE).svc:7400"}
            - {name: QUORUMFS_METRICS, value: "http://$(POD):2381"}
            - {name: QUORUMFS_ETCD, value: "off"} # or a forwarded port would be root in the tree
          ports: [{name: members, containerPort: 7400}, {name: metrics, containerPort: 2381}]
          resources: {"requests":{"cpu":"100m","memory":"512Mi"}}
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: data, mountPath: /var/lib/quorumfs}, {name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
  volumeClaimTemplates:
    - apiVersion: v1 # without these two, Argo CD's server-side apply is never in sync
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}

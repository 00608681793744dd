# The voters. They need no privilege. A pod without data waits for cluster.sh, and is not ready.
apiVersion: v1
kind: Namespace
metadata:
  name: quorumfs
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: quorumfs}
value: 1000000
description: Pods cannot start without the files that quorumfs keeps.
---
apiVersion: v1
kind: Service
metadata: {name: members, namespace: quorumfs}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members have to find each other to become ready
  selector: {app: quorumfs-member}
  ports: [{name: members, port: 7400}, {name: metrics, port: 2381}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: quorumfs, namespace: quorumfs}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: quorumfs-member}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: quorumfs, namespace: quorumfs}
spec:
  replicas: 3
  serviceName: members
  podManagementPolicy: Parallel # no member is ready alone
  selector: {matchLabels: {app: quorumfs-member}}
  template:
    metadata:
      labels: {app: quorumfs-member}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "2381"}
    spec:
      priorityClassName: quorumfs
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: quorumfs-member}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: quorumfs-member}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: member
          image: registry.example/quorumfs:0.6.0
          env:
            - {name: ROLE, value: server}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: QUORUMFS_LISTEN, value: "[$(IP)]:7400"} # the name may have IPv4 and IPv6
            - {name: QUORUMFS_ADVERTISE, value: "$(POD).members.quorumfs.svc:7400"}
            - {name: QUORUMFS_ETCD_METRICS, value: "http://$(POD):2381"}
          ports: [{name: members, containerPort: 7400}, {name: metrics, containerPort: 2381}]
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          readinessProbe: # it reaches a majority, and has caught up
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            exec: {command: [/member.sh, alive]}
            periodSeconds: 20
            timeoutSeconds: 20
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: data, mountPath: /var/lib/quorumfs}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}

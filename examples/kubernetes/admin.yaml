# A member with a mount and without a vote, for scripts that use "cluster.sh run". Nothing else needs
# it. It is privileged, because Kubernetes gives /dev/fuse to no other pod. "cluster.sh mend" lets it join.
apiVersion: v1
kind: Service
metadata: {name: admin, namespace: quorumfs-mounts}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorumfs-admin}
  ports: [{name: members, port: 7400}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: quorumfs-admin, namespace: quorumfs-mounts}
spec:
  serviceName: admin
  podManagementPolicy: Parallel # an update does not wait for a pod that is not ready
  selector: {matchLabels: {app: quorumfs-admin}}
  template:
    metadata: {labels: {app: quorumfs-admin}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: member
          image: registry.example/quorumfs:0.12.0
          env:
            - {name: ROLE, value: standby}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: QUORUMFS_LISTEN, value: "[$(IP)]:7400"} # the name may have IPv4 and IPv6
            - {name: QUORUMFS_ADVERTISE, value: "$(POD).admin.quorumfs-mounts.svc:7400"}
          resources: {requests: {cpu: 50m, memory: 256Mi}}
          readinessProbe:
            exec: {command: [/member.sh, ready]}
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            exec: {command: [/member.sh, alive]}
            periodSeconds: 20
            timeoutSeconds: 20
          securityContext: {privileged: true}
          volumeMounts: [{name: data, mountPath: /var/lib/quorumfs}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}

# A reader on each node, which mounts the tree on /run/quorumfs/shared/tree. app-mount.yaml uses it.
# Its pods join with the Secret that "cluster.sh readers" makes. It needs setup.yaml. See quorumfs-kubernetes(7).
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: quorumfs-reader, namespace: quorumfs-mounts}
spec:
  selector: {matchLabels: {app: quorumfs-reader}}
  # The new pod starts beside the old one, and takes the mount over.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 50%}}
  template:
    metadata: {labels: {app: quorumfs-reader}}
    spec:
      priorityClassName: quorumfs
      hostPID: true # the daemon looks up in /proc who writes and closes
      automountServiceAccountToken: false
      enableServiceLinks: false
      tolerations: [{operator: Exists}]
      containers:
        - name: reader
          image: registry.example/quorumfs:0.12.0
          command: [sh, -c, 'hostname "$NODE"; exec /entrypoint.sh'] # the reader gets that name
          env:
            - {name: ROLE, value: reader}
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: DATA, value: /var/lib/quorumfs/reader}
            - {name: MOUNT, value: /mnt/shared/tree}
            - {name: INVITATION, value: /etc/quorumfs/line}
          resources: {requests: {cpu: 10m, memory: 64Mi}}
          readinessProbe:
            exec: {command: [/member.sh, ready]}
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            exec: {command: [/member.sh, alive]}
            periodSeconds: 20
            timeoutSeconds: 20
          securityContext: {privileged: true} # only such a container may mount for others
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorumfs}
            - {name: invitation, mountPath: /etc/quorumfs}
            - {name: mounts, mountPath: /mnt, mountPropagation: Bidirectional}
      volumes:
        - {name: data, hostPath: {path: /var/lib/quorumfs, type: DirectoryOrCreate}}
        - {name: invitation, secret: {secretName: invitation, optional: true}}
        # A reboot empties /run, so that no bare mount point is left.
        - {name: mounts, hostPath: {path: /run/quorumfs, type: DirectoryOrCreate}}

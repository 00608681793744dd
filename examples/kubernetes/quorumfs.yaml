# A tree that is mounted on each node, and that pods use like any directory of the node. Fill in the names of three nodes (MEMBERS) and the image
# (examples/container/Containerfile), then:
#
#     kubectl create namespace quorumfs
#     kubectl create secret generic quorumfs -n quorumfs --from-literal=key=$(openssl rand -hex 32)
#     kubectl apply -f quorumfs.yaml
#
# The nodes of MEMBERS make the cluster. Every other node becomes a reader: it has the whole tree, and does not vote, so nodes may come and go. Its pod
# starts once the secret has an invitation for readers. When the members run, add one:
#
#     line=$(kubectl exec -n quorumfs POD_OF_A_MEMBER -- quorumfs invite /mnt/quorumfs/tree --reader --uses 5000 --for 365d)
#     kubectl patch secret quorumfs -n quorumfs -p "{\"stringData\": {\"invitation\": \"$line\"}}"
#
# Root of every node can then read and change the whole tree; with --read-only the readers change nothing. `quorumfs remove NODE` on a member takes
# out a node that is gone for good. Pods see the tree by the volume that the pod at the end of this file has.
#
# No Service is needed, and none may be called "quorumfs": enableServiceLinks is off so that one in the same namespace does no harm.
apiVersion: v1
kind: Namespace
metadata:
  name: quorumfs
  labels: {pod-security.kubernetes.io/enforce: privileged}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: quorumfs, namespace: quorumfs}
spec:
  selector: {matchLabels: {app: quorumfs}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}} # one node after the other
  minReadySeconds: 10
  template:
    metadata: {labels: {app: quorumfs}}
    spec:
      hostNetwork: true # members are known by the names of their nodes
      hostPID: true     # who writes and closes is looked up in /proc
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      tolerations: [{operator: Exists}]
      containers:
        - name: member
          image: registry.example/quorumfs:0.5.0
          securityContext: {privileged: true} # mounts for others are allowed to privileged containers only
          env:
            - {name: MEMBERS, value: "node1 node2 node3"}
            - {name: MOUNT, value: /mnt/quorumfs/tree}
            - {name: OPTIONS, value: protect} # while the member is down, pods cannot write into the directory below
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          command:
            - /bin/sh
            - -euc
            - |
              n=0 id= list=
              for member in $MEMBERS; do
                  n=$((n + 1))
                  list=$list${list:+,}$n=$member:7400
                  [ "$member" != "$NODE" ] || id=$n
              done
              if [ -n "$id" ]; then
                  export INIT="--id $id --cluster $list --key /run/quorumfs/key"
              else
                  export INIT="--join-file /run/quorumfs/invitation --listen $NODE:7400"
              fi
              exec /entrypoint.sh
          # Ready: this node reaches a majority. Not `health`, which also tells of the others: an update
          # replaces all pods that are not ready at once, so one bad pod would take the rest with it.
          readinessProbe:
            exec: {command: [timeout, "5", cat, /mnt/quorumfs/tree/.quorum/revision]}
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorumfs}
            - {name: secret, mountPath: /run/quorumfs}
            - {name: mounts, mountPath: /mnt/quorumfs, mountPropagation: Bidirectional}
      volumes:
        - {name: secret, secret: {secretName: quorumfs}}
        - {name: data, hostPath: {path: /var/lib/quorumfs, type: DirectoryOrCreate}}
        - {name: mounts, hostPath: {path: /mnt/quorumfs, type: DirectoryOrCreate}}
---
# A pod that uses the tree, in whatever namespace.
apiVersion: v1
kind: Pod
metadata: {name: app, namespace: default}
spec:
  containers:
    - name: app
      image: debian:12
      command: [sh, -c, "while sleep 10; do cat /quorumfs/tree/greeting; done"]
      volumeMounts: [{name: tree, mountPath: /quorumfs, mountPropagation: HostToContainer}]
  volumes: [{name: tree, hostPath: {path: /mnt/quorumfs, type: Directory}}]

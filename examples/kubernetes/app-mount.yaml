# An application that uses the mount of readers.yaml, as /quorumfs/tree. The policy "baseline" refuses it.
apiVersion: v1
kind: Pod
metadata: {name: app-mount}
spec:
  securityContext: {runAsUser: 1000} # root in this pod would be root in the tree
  initContainers:
    - name: wait
      image: debian:12
      command: [sh, -c, "until cat /quorumfs/tree/.quorum/revision; do sleep 1; done"]
      volumeMounts: &tree [{name: tree, mountPath: /quorumfs, mountPropagation: HostToContainer}]
  containers:
    - name: app
      image: debian:12
      command: [sh, -c, "trap exit TERM; while sleep 5; do cat /quorumfs/tree/conf/site.conf; done"]
      volumeMounts: *tree
  # This directory exists only when the mount point in it is protected. The pod waits for it.
  volumes: [{name: tree, hostPath: {path: /run/quorumfs/shared, type: Directory}}]

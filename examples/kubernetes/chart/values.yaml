# See "man quorumfs-kubernetes" for the tasks.

image: registry.example/quorumfs:0.12.0
imagePullSecrets: [] # like [{name: registry}]

# 3 members tolerate the loss of one, and 5 of two. You can change this at any time.
members: 3
# "required" puts each member on a node of its own. With fewer nodes than members choose "preferred".
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""

storage: # Kubernetes lets you change neither after the installation
  size: 20Gi
  class: "" # the default class

# The memory is enough for the largest publish. Read the manual before you set a limit.
resources:
  requests: {cpu: 100m, memory: 512Mi}

# OpenShift assigns the user itself, so there the chart leaves the three ids out while runAsUser is 7400.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 7400
  runAsGroup: 7400
  fsGroup: 7400
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Settings of the cluster and of the members, like {quota: 4G, timeout: 10s}.
settings: {}

# Access tokens. The members put each into a Secret, under the key "token". For example:
#
#   ci:
#     publish: [conf]     # the rights are read, announce, history, publish and lock, and "backup: true"
#   app:
#     read: [conf]
#     namespace: shop     # of the Secret; default: that of the members
#     secret: conf        # its name; default: RELEASE-app
tokens: {}

# The Service for clients. LoadBalancer or NodePort opens it to machines outside of Kubernetes.
service:
  type: ClusterIP
  port: 7400
  annotations: {}

backup:
  schedule: "" # like "17 3 * * *"; empty means no backups
  keep: 7
  size: 20Gi
  class: ""
  claim: "" # an existing volume claim, in place of size and class

# The Service by which the members find each other; default: RELEASE-members. It cannot be changed later.
peerService: ""

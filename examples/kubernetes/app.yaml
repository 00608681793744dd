# An application that gets the directory conf of the tree as /config/live. It needs no privilege,
# and starts only when the files are there. "cluster.sh line default conf --only conf" makes its Secret.
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      shareProcessNamespace: true # so --reload can signal the application
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000 # of both containers, since the files belong to the sidecar's user
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: follow
          restartPolicy: Always # this makes it a sidecar
          image: registry.example/quorumfs:0.6.0
          command: [quorumfs, follow, conf, /config/live, --line, /etc/quorumfs/line]
          args: [--check, test -s site.conf]
          startupProbe:
            exec: {command: [test, -e, /config/live/..data]}
            periodSeconds: 1
            failureThreshold: 3600
          resources: {requests: {cpu: 5m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config}, {name: line, mountPath: /etc/quorumfs}]
      containers:
        - name: app
          image: debian:12
          command: [sh, -c, "trap exit TERM; while cat /config/live/site.conf; do sleep 5; done"]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config, readOnly: true}]
      volumes:
        - {name: config, emptyDir: {}}
        - {name: line, secret: {secretName: conf}}

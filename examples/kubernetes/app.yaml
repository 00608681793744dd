# An application that gets the directory conf of the tree as /config/live. It needs no privilege,
# and starts only when the files are there. These values of the chart make its Secret:
#     tokens: {app: {read: [conf], namespace: default, secret: conf}}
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
          image: registry.example/quorumfs:0.12.0
          command: [quorumfs, follow, conf, /config/live, --state, /config/.state, --token-file, /etc/quorumfs/token]
          args:
            - --check
            - test -s site.conf
            - --reload # an application that does not run yet, or has crashed, reads the files when it starts
            - pid=$(cat /run/app/pid 2>/dev/null) && test -d /proc/$pid || exit 0; kill -HUP $pid
          startupProbe:
            exec: {command: [test, -e, /config/live/..data]}
            periodSeconds: 1
            failureThreshold: 3600
          resources: {requests: {cpu: 5m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /config}
            - {name: run, mountPath: /run/app, readOnly: true}
            - {name: token, mountPath: /etc/quorumfs}
      containers:
        - name: app
          image: debian:12
          command:
            - sh
            - -c
            - | # like nginx, it writes a pid file, and reads its files at the start and after SIGHUP
              load() { echo "loaded: $(cat /config/live/site.conf)"; }
              trap load HUP
              trap exit TERM
              echo $$$$ >/run/app/pid # Kubernetes makes $$ of that
              load
              while :; do sleep 1; done
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config, readOnly: true}, {name: run, mountPath: /run/app}]
      volumes:
        - {name: config, emptyDir: {}}
        - {name: run, emptyDir: {}}
        - {name: token, secret: {secretName: conf}}

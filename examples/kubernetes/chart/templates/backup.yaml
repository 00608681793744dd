{{- if (.Values.backup).schedule }}
apiVersion: batch/v1
kind: CronJob
metadata: {name: {{ .Release.Name }}-backup, namespace: {{ quote .Release.Namespace }}}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3600 # or one job that hangs would prevent all later ones
      template:
        spec:
          {{- include "quorumfs.podSpec" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              image: {{ .Values.image }}
              command: [/kubernetes/backup.sh]
              env:
                - {name: KEEP, value: {{ int .Values.backup.keep | quote }}}
                - {name: INSTALLATION, value: "{{ .Release.Namespace }}/{{ .Release.Name }}"}
                - {name: QUORUMFS_TOKEN_FILE, value: /etc/quorumfs/token}
              resources: {{ toJson .Values.resources }}
              {{- include "quorumfs.containerSecurity" . | nindent 14 }}
              volumeMounts: [{name: backups, mountPath: /backups}, {name: token, mountPath: /etc/quorumfs}]
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ include "quorumfs.backupClaim" . }}}}
            # A restore needs this pod while there may be no cluster, and so no token.
            - {name: token, secret: {secretName: {{ .Release.Name }}-backup, optional: true}}
{{- end }}

apiVersion: v1
kind: Service
metadata: {name: {{ include "quorumfs.peerService" . }}, namespace: {{ quote .Release.Namespace }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members have to find each other to become ready
  selector: {app: {{ .Release.Name }}-member}
  ports: [{name: members, port: 7400}, {name: metrics, port: 2381}]
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {app: {{ .Release.Name }}-member}
  ports: [{name: clients, port: {{ .Values.service.port }}, targetPort: members}]

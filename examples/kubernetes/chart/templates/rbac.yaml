{{- $config := include "quorumfs.config" . | fromJson }}
{{- $secrets := dict "" (list (printf "%s-state" .Release.Name)) }}
{{- $pods := list }}
{{- range until 7 }}{{ $pods = append $pods (printf "%s-%d" $.Release.Name .) }}{{ end }}
{{- range $config.tokens }}
  {{- $namespace := .namespace | default "" }}
  {{- $_ := set $secrets $namespace (append (get $secrets $namespace | default list) .secret) }}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ .Release.Name }}, namespace: {{ quote .Release.Namespace }}}
{{- range $other, $names := $secrets }}
{{- $name := empty $other | ternary $.Release.Name (printf "%s.%s" $.Release.Name $.Release.Namespace) }}
{{- $namespace := $other | default $.Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: {{ $name }}, namespace: {{ quote $namespace }}}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $names }}, verbs: [get, create, patch]}
  {{- if not $other }}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete]}
  {{- with $config.claim }}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [{{ .metadata.name }}], verbs: [get, create, patch]}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: {{ $name }}, namespace: {{ quote $namespace }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $.Release.Name }}{{ if $other }}, namespace: {{ quote $.Release.Namespace }}{{ end }}}]
{{- end }}

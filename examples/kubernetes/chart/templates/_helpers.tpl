{{- define "quorumfs.peerService" -}}
{{ .Values.peerService | default (printf "%s-members" .Release.Name) }}
{{- end }}

{{- define "quorumfs.backupClaim" -}}
{{ .Values.backup.claim | default (printf "%s-backups" .Release.Name) }}
{{- end }}

{{- define "quorumfs.claimSpec" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .class }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What the pods of the members and of the backups have in common. */}}
{{- define "quorumfs.podSpec" -}}
{{- $context := .Values.podSecurityContext | default dict }}
{{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (eq (int $context.runAsUser) 7400) }}
  {{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end -}}
enableServiceLinks: false
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $name, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $name }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorumfs.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The settings as text, in the maps "cluster" and "machine". */}}
{{- define "quorumfs.settings" -}}
{{- $sorted := dict "cluster" dict "machine" dict }}
{{- range $name, $value := .Values.settings }}
  {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
  {{- if kindIs "bool" $value }}{{ $text = ternary "yes" (eq $name "etcd" | ternary "off" "no") $value }}{{ end }}
  {{- if has $name (splitList " " "quota max-value retain session-ttl heartbeat election-timeout") }}
    {{- $_ := set $sorted.cluster $name $text }}
  {{- else if or (has $name (splitList " " "timeout reads feeds auto-replace log-level max-txn-ops etcd")) (hasPrefix "etcd-" $name) }}
    {{- $_ := set $sorted.machine $name $text }}
  {{- else }}
    {{- fail (printf "settings.%s is no setting that the chart takes: see quorumfs-kubernetes(7)" $name) }}
  {{- end }}
{{- end }}
{{- toJson $sorted }}
{{- end }}

{{/* What the leader's pod and cluster.sh read: the cluster's settings, the tokens, and the schedule and claim for backups. */}}
{{- define "quorumfs.config" -}}
{{- $config := dict "settings" (include "quorumfs.settings" . | fromJson).cluster "tokens" list }}
{{- $tokens := deepCopy (.Values.tokens | default dict) }}
{{- if (.Values.backup).schedule }}
  {{- if hasKey $tokens "backup" }}{{ fail "tokens.backup: the CronJob's token has that name" }}{{ end }}
  {{- $_ := set $tokens "backup" (dict "backup" true) }}
  {{- $_ := set $config "schedule" .Values.backup.schedule }}
  {{- if not .Values.backup.claim }}
    {{- $spec := include "quorumfs.claimSpec" .Values.backup | fromYaml }}
    {{- $metadata := dict "name" (include "quorumfs.backupClaim" .) }}
    {{- $_ := set $config "claim" (dict "apiVersion" "v1" "kind" "PersistentVolumeClaim" "metadata" $metadata "spec" $spec) }}
  {{- end }}
{{- end }}
{{- $taken := dict (printf "%s/%s-state" .Release.Namespace .Release.Name) "the members' state" }}
{{- range $name, $token := $tokens }}
  {{- $rights := $token.backup | default false | ternary (list "--backup") list }}
  {{- range $right := list "read" "announce" "history" "publish" "lock" }}
    {{- range get $token $right | default list }}{{ $rights = append $rights (printf "--%s=%s" $right .) }}{{ end }}
  {{- end }}
  {{- if not $rights }}{{ fail (printf "tokens.%s needs a right: read, announce, history, publish, lock or backup" $name) }}{{ end }}
  {{- $row := dict "name" $name "rights" $rights "secret" ($token.secret | default (printf "%s-%s" $.Release.Name $name)) }}
  {{- $namespace := $token.namespace | default $.Release.Namespace }}
  {{- if ne $namespace $.Release.Namespace }}{{ $_ := set $row "namespace" $namespace }}{{ end }}
  {{- $place := printf "%s/%s" $namespace $row.secret }}
  {{- if hasKey $taken $place }}{{ fail (printf "tokens.%s: the Secret %s is for %s" $name $place (get $taken $place)) }}{{ end }}
  {{- $_ := set $taken $place (printf "tokens.%s" $name) }}
  {{- $_ := set $config "tokens" (append $config.tokens $row) }}
{{- end }}
{{- toJson $config }}
{{- end }}

{{/* Kubernetes adds 11 characters to the name of a StatefulSet, for a label of at most 63. */}}
{{- define "lode.name" -}}
{{- $name := contains "lode" .Release.Name | ternary .Release.Name (print .Release.Name "-lode") -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "lode.selector" -}}
app.kubernetes.io/name: lode
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* It ends with the labels, so that more can follow. */}}
{{- define "lode.metadata" -}}
namespace: {{ quote .Release.Namespace }}
labels:
  {{- include "lode.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ quote .Chart.AppVersion }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* All secrets by their variables: a text, a key of another Secret, or nothing for a random one. */}}
{{- define "lode.secrets" -}}
{{- $before := (lookup "v1" "Secret" .Release.Namespace (include "lode.name" .)).data | default dict }}
{{- $user := coalesce .Values.rootUser (get $before "LODE_ROOT_KEY" | b64dec) "admin" }}
{{- $all := dict "LODE_ROOT_KEY" $user "LODE_ROOT_SECRET" .Values.rootPassword }}
{{- with .Values.encryptionKey | default (get $before "LODE_ENCRYPTION_KEY" | b64dec) }}{{ $_ := set $all "LODE_ENCRYPTION_KEY" . }}{{ end }}
{{- with .Values.cluster }}
  {{- if and .rabbitmq .postgres }}
    {{- $_ := set $all "RABBITMQ_SERVER" .rabbitmq }}
    {{- $_ := set $all "LODE_CATALOG" .postgres }}
    {{- $_ := set $all "LODE_CLUSTER_KEY" .key }}
  {{- else if or .rabbitmq .postgres (gt (int $.Values.machines) 1) }}
    {{- fail "Several machines share a broker and a database: set both cluster.rabbitmq and cluster.postgres." }}
  {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
  {{- $_ := set $all "PROMETHEUS_USER" "lode-prometheus" }}
  {{- $_ := set $all "PROMETHEUS_PASSWORD" .Values.serviceMonitor.password }}
{{- end }}
{{- range concat .Values.users .Values.serviceAccounts }}
  {{- $_ := required (print "Set the secret of " (.id | default .name) ".") .secret | set $all (include "lode.variable" .) }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The variable with the secret of a user or a service account. With a number, a pod that restarts during an upgrade could
give a user the secret of another. */}}
{{- define "lode.variable" -}}
SECRET_{{ .id | default .name | toString | sha256sum | trunc 16 | upper }}
{{- end }}

{{/* The Secret and the key that have a secret. It takes a list: the context, the variable, and the value. */}}
{{- define "lode.reference" -}}
{{- if kindIs "map" (last .) }}
  {{- dict "name" (last .).secretName "key" (last .).key | toJson }}
{{- else }}
  {{- dict "name" (include "lode.name" (first .)) "key" (index . 1) | toJson }}
{{- end }}
{{- end }}

{{/* The file of --apply. It has only the variables of secrets. */}}
{{- define "lode.declared" -}}
{{- $file := pick .Values "buckets" "policies" "groups" "users" | deepCopy }}
{{- $_ := set $file "service_accounts" (deepCopy .Values.serviceAccounts) }}
{{- range concat $file.users $file.service_accounts }}
  {{- $_ := set . "secret" (dict "env" (include "lode.variable" .)) }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
  {{- $user := dict "name" "lode-prometheus" "secret" (dict "env" "PROMETHEUS_PASSWORD") "policies" (list "diagnostics") }}
  {{- $_ := set $file "users" (append $file.users $user) }}
{{- end }}
{{- toPrettyJson $file }}
{{- end }}

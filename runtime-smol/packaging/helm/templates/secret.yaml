{{- $before := (lookup "v1" "Secret" .Release.Namespace (include "lode.name" .)).data | default dict }}
{{- with .Values.rootPassword }}
  {{- if and (kindIs "string" .) (lt (len .) 8) }}{{ fail "rootPassword needs at least 8 characters." }}{{ end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
  annotations:
    # The volumes outlast the release, so their keys must, too.
    helm.sh/resource-policy: keep
data:
  {{- range $variable, $value := include "lode.secrets" . | fromJson }}
  {{- if not $value }}
  {{ $variable }}: {{ get $before $variable | default (randBytes 32 | sha256sum | b64enc) | quote }}
  {{- else if kindIs "string" $value }}
  {{ $variable }}: {{ b64enc $value | quote }}
  {{- end }}
  {{- end }}

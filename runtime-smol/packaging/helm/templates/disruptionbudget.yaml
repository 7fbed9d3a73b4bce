{{- if gt (int .Values.machines) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "lode.selector" . | nindent 6 }}
{{- end }}

apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
data:
  store.json: |
    {{- include "lode.declared" . | nindent 4 }}

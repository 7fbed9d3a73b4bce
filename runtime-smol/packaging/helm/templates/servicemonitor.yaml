{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "lode.selector" . | nindent 6 }}
      app.kubernetes.io/component: pods
  endpoints:
    - port: console
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      basicAuth:
        username: {{ include "lode.reference" (list . "PROMETHEUS_USER" "") }}
        password: {{ include "lode.reference" (list . "PROMETHEUS_PASSWORD" .Values.serviceMonitor.password) }}
      {{- if .Values.tlsSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "lode.name" . }}.{{ .Release.Namespace }}.svc
        ca:
          secret: { name: {{ quote .Values.tlsSecret }}, key: ca.crt }
      {{- end }}
      relabelings:
        # The alerts expect one job for each store, whose name begins with `lode`.
        - { action: replace, targetLabel: job, replacement: lode/{{ .Release.Namespace }}/{{ .Release.Name }} }
{{- end }}

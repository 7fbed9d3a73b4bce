apiVersion: v1
kind: Service
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "lode.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: {{ .Values.service.port }}, targetPort: s3 }
    - { name: console, port: {{ .Values.service.consolePort }}, targetPort: console }
    {{- if .Values.ingress.websiteHosts }}
    - { name: website, port: 9003, targetPort: website }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "lode.name" . }}-pods
  {{- include "lode.metadata" . | nindent 2 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  # Machines must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "lode.selector" . | nindent 4 }}
  ports:
    - { name: console, port: 9001, targetPort: console }
    {{- if .Values.cluster.postgres }}
    - { name: cluster, port: 9002, targetPort: cluster }
    {{- end }}

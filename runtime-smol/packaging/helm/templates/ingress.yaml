{{- $ingress := .Values.ingress }}
{{- $hosts := concat (list $ingress.s3Host $ingress.consoleHost) $ingress.websiteHosts | compact }}
{{- if ne (len $hosts) (len (uniq $hosts)) }}
  {{- fail "S3, the console and each website need a host of their own in `ingress`." }}
{{- else if $hosts }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "lode.name" . }}
  {{- include "lode.metadata" . | nindent 2 }}
  annotations: {{ toJson $ingress.annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - { secretName: {{ quote . }}, hosts: {{ toJson $hosts }} }
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "lode.name" $ }}
                port:
                  name: {{ get (dict $ingress.s3Host "s3" $ingress.consoleHost "console") . | default "website" }}
    {{- end }}
{{- end }}

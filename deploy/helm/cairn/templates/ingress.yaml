{{- with .Values.ingress }}
{{- if .host }}
{{- $name := printf "%s-console" $.Release.Name }}
{{- /* The release's own Service also lists pods that are not ready. This one has no label, so that the ServiceMonitor
does not scrape each pod twice. */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- with .serviceAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  selector: {{ include "cairn.labels" $ }}
  ports:
    - {name: https, appProtocol: https, port: 9404}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{ include "cairn.labels" $ }}
  {{- $nginx := dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" }}
  annotations: {{ merge (dict) (.annotations | default dict) $nginx | toJson }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote .host }}]
      {{- with .tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {number: 9404}}
{{- end }}
{{- end }}

{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.enabled }}
{{- $job := $monitoring.job | default .Release.Name }}
{{- $labels := merge (dict) $monitoring.labels (dict "app" .Release.Name) | toJson }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {{ include "cairn.labels" . }}
  endpoints:
    - port: {{ include "cairn.scheme" . }}
      scheme: {{ include "cairn.scheme" . }}
      path: /metrics
      interval: {{ $monitoring.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: namespace, replacement: {{ quote .Release.Namespace }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ .Release.Name }}.{{ .Release.Namespace }}.svc
        ca:
          secret:
            name: {{ .Release.Name }}-tls-1
            key: {{ eq .Values.tls.layout "cairn" | ternary "nodes-ca.crt" "ca.crt" }}
      {{- end }}
      {{- with $monitoring.credentialsSecret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
---
{{- $rules := .Files.Get "files/alerts.yml" }}
{{- with $monitoring.consoleUrl }}
{{- $rules = replace "{{ $externalLabels.cairn }}" (trimSuffix "/" .) $rules }}
{{- end }}
{{- /* Each release has its own copy of the rules, so every selector is limited to its own nodes. */}}
{{- $own := printf "job=%q, namespace=%q" $job .Release.Namespace }}
{{- $spec := fromYaml $rules }}
{{- range $group := $spec.groups }}
{{- range $rule := $group.rules }}
{{- $expr := regexReplaceAll "\\bcairn_\\w+" $rule.expr "${0}{job=\"cairn\"}" | replace "}{" ", " }}
{{- $_ := set $rule "expr" (replace "job=\"cairn\"" $own $expr) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ $labels }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}

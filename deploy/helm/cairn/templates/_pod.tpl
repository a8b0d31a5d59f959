{{/* What the nodes' pods and the Job's pod have in common. */}}
{{- define "cairn.podSpec" -}}
serviceAccountName: {{ .Release.Name }}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
securityContext:
  {{- include "cairn.podSecurityContext" . | nindent 2 }}
{{- end -}}

{{- define "cairn.container" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* OpenShift's default policy refuses fixed IDs, and assigns its own. Pods that run there with fsGroup 7400 were given
another policy, which may assign nothing, and their files belong to that group. */}}
{{- define "cairn.podSecurityContext" -}}
{{- $omitIds := .Values.openshift -}}
{{- if not (kindIs "bool" $omitIds) -}}
{{- $installed := include "cairn.installed" . | fromJson -}}
{{- $group := dig "spec" "template" "spec" "securityContext" "fsGroup" 0 $installed | int -}}
{{- $admitted := and (eq $group 7400) (dig "status" "replicas" 0 $installed) -}}
{{- $omitIds = and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (not $admitted) -}}
{{- end -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not $omitIds -}}
{{- $context = merge $context (dict "runAsUser" 7400 "runAsGroup" 7400 "fsGroup" 7400) -}}
{{- end -}}
{{- range $field, $value := .Values.podSecurityContext -}}
{{- $context = kindIs "invalid" $value | ternary (omit $context $field) (set $context $field $value) -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/* The sources of the volume with the certificates, which has a directory for each pod. All pods share one template.
It names the Secret of every possible pod, so that scaling restarts no pod. */}}
{{- define "cairn.certificateSources" -}}
{{- $files := dict "tls.crt" "node.crt" "tls.key" "node.key" "ca.crt" "nodes-ca.crt" -}}
{{- if eq .Values.tls.layout "cairn" -}}
{{- $files = dict -}}
{{- range list "node.crt" "node.key" "nodes-ca.crt" "clients-ca.crt" "server.crt" "server.key" -}}
{{- $files = set $files . . -}}
{{- end -}}
{{- range .Values.config -}} {{- /* Before there was extraVolumes, these Secrets were the only place for other files. */ -}}
{{- if regexMatch "^/etc/cairn/tls/[0-9]+/[^/]+$" (toString .) }}{{ $files = set $files (base .) (base .) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $clientCas := list -}}
{{- range $n := untilStep 1 129 1 -}}
{{- $items := list -}}
{{- range $key, $file := $files }}{{ $items = printf "{key: %s, path: %d/%s}" $key $n $file | append $items }}{{ end -}}
{{- $clientCas = printf "{key: ca.crt, path: %d/clients-ca.crt}" $n | append $clientCas }}
- secret: {name: {{ $.Release.Name }}-tls-{{ $n }}, optional: true, items: [{{ join ", " $items }}]}
{{- end }}
{{- with .Values.tls.clientCaSecret }}
- secret: {name: {{ quote . }}, items: [{{ join ", " $clientCas }}]}
{{- end }}
{{- end -}}

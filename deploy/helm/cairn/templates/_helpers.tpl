{{/* "helm upgrade --reuse-values" lacks the values that are newer than the installed chart. Templates read those in a way
that allows for this, such as (.Values.bucket).url. */}}

{{/* The node ID of a pod. Takes (list $ NUMBER). */}}
{{- define "cairn.nodeId" -}}
{{- $number := index . 1 -}}
{{- get (first .).Values.nodeIds (toString $number) | default $number | int -}}
{{- end -}}

{{/* The name under which clients outside Kubernetes reach a pod. Takes (list $ NUMBER). */}}
{{- define "cairn.externalHost" -}}
{{- (first .).Values.external.host | replace "{n}" (toString (index . 1)) -}}
{{- end -}}

{{/* The labels of every object, which also select the pods. */}}
{{- define "cairn.labels" -}}
{app: {{ .Release.Name | quote }}}
{{- end -}}

{{- define "cairn.scheme" -}}
{{- ternary "https" "http" .Values.tls.enabled -}}
{{- end -}}

{{/* The first three nodes bootstrap the cluster, and the others join through them. */}}
{{- define "cairn.seeds" -}}
{{- $seeds := list -}}
{{- range $n := untilStep 1 (min .Values.replicas 3 | add1 | int) 1 -}}
{{- $seeds = printf "%s@%s-%d.$(DOMAIN):7500" (include "cairn.nodeId" (list $ $n)) $.Release.Name $n | append $seeds -}}
{{- end -}}
{{- join "," $seeds -}}
{{- end -}}

{{/* A size such as 1.5Gi, in bytes. */}}
{{- define "cairn.bytes" -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]+$" .)) | int64 -}}
{{- end -}}

{{/* A list of the values, as further items of a YAML list. Takes (list ITEMS INDENTATION). */}}
{{- define "cairn.items" -}}
{{- with first . }}{{ toYaml . | nindent (last $) }}{{ end -}}
{{- end -}}

{{- define "cairn.disks" -}}
{{- .Values.persistence.disks | default 1 -}}
{{- end -}}

{{/* The installed StatefulSet as JSON: {} if there is none, or if Helm does not ask the cluster. */}}
{{- define "cairn.installed" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | toJson -}}
{{- end -}}

{{/* Not empty if the Job runs "cairn apply". With prune, an empty declaration has an effect too. */}}
{{- define "cairn.applies" -}}
{{- with .Values.apply }}{{ if and (ne .enabled false) (or .declaration .files .prune) }}true{{ end }}{{ end -}}
{{- end -}}

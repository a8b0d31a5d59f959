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

{{/* A container's variables: the chart's own as text, followed by a list from the values. Server-side apply refuses a
name that appears twice. So where the list has one of the chart's names, the chart's variable gets the prefix CHART_, and
so do the references up to there. An escaped $$(NAME) is no reference. */}}
{{- define "cairn.env" -}}
{{- $text := first . | replace "$$" "\x00" }}
{{- range last . }}
{{- $renamed := regexReplaceAll (printf "(?m)^( *- \\{?name: )(%s)([, ]|$)" (regexQuoteMeta .name)) $text "${1}CHART_${2}${3}" }}
{{- $isOwn := ne $renamed $text }}
{{- $text = print $renamed (toYaml (list .) | nindent 12 | replace "$$" "\x00") }}
{{- if $isOwn }}{{ $text = replace (printf "$(%s)" .name) (printf "$(CHART_%s)" .name) $text }}{{ end }}
{{- end }}
{{- replace "\x00" "$$" $text }}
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

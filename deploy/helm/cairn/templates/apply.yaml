{{- $name := .Release.Name }}
{{- $apply := .Values.apply | default dict }}
{{- $applies := include "cairn.applies" . }}
{{- $bucket := .Values.bucket | default dict }}
{{- /* Helm reads numbers as floats, which rounds Kafka's usual value for "no limit". */}}
{{- $rounded := "9223372036854776000" }}
{{- $longMax := "9223372036854775807" }}
{{- if or $applies $bucket.url }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  labels: {{ include "cairn.labels" . }}
data:
  apply.sh: |
    {{- .Files.Get "files/job/apply.sh" | trim | nindent 4 }}
  {{- if $bucket.url }}
  {{- $configs := dict "bucket.url" $bucket.url "bucket.endpoint" (get $bucket "endpoint") "bucket.region" (get $bucket "region") }}
  {{- with $bucket.key }}{{ $configs = set $configs "bucket.key" . }}{{ end }}
  bucket: |
    {{- range $key, $value := merge $configs ($bucket.configs | default dict) }}
    {{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value | replace $rounded $longMax) | toString | trim }}
    {{- end }}
  {{- end }}
  {{- if $applies }}
  {{- if or $apply.declaration (not $apply.files) }}
  declaration.yaml: |
    {{- $text := $apply.declaration | default dict | toYaml }}
    {{- regexReplaceAll (printf `(?m)^( *[\w.-]+: )%s$` $rounded) $text (print "${1}" $longMax) | nindent 4 }}
  {{- end }}
  {{- range $file, $text := $apply.files }}
  files.{{ $file }}.yaml: {{ quote $text }}
  {{- end }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  labels: {{ include "cairn.labels" . }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0 # a mistake in the declaration fails at once, but an evicted pod is replaced
  podFailurePolicy:
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
  ttlSecondsAfterFinished: 86400 # its log has the plan
  template:
    metadata:
      # Without the label "app", which would make it one of the nodes for the Service and the disruption budget.
      labels: {{ merge (dict) (.Values.podLabels | default dict) (dict "cairn-apply" $name) | toJson }}
      {{- /* An ordinary sidecar would keep the Job running for ever. A namespace may ask for one, too. */}}
      {{- $exits := dict "sidecar.istio.io/nativeSidecar" "true" }}
      {{- range list "config" "config.beta" "config.alpha" }}
      {{- $_ := set $exits (print . ".linkerd.io/proxy-enable-native-sidecar") "true" }}
      {{- end }}
      {{- $annotations := merge (dict) ($apply.podAnnotations | default dict) (.Values.podAnnotations | default dict) }}
      {{- range list "vault.hashicorp.com" "openbao.org" }}
      {{- if hasKey $annotations (print . "/agent-inject") }}{{ $_ := set $exits (print . "/agent-pre-populate-only") "true" }}{{ end }}
      {{- end }}
      annotations: {{ merge (dict) ($apply.podAnnotations | default dict) $exits $annotations | toJson }}
    spec:
      restartPolicy: Never
      {{- include "cairn.podSpec" . | nindent 6 }}
      containers:
        - name: apply
          {{- include "cairn.container" . | nindent 10 }}
          command: [bash, /etc/cairn/apply/apply.sh]
          {{- if $applies }}
          args:
            - --name={{ $name }}
            {{- if $apply.prune }}
            - --prune
            {{- end }}
            {{- if $apply.adopt }}
            - --adopt
            {{- end }}
            {{- if $apply.authoritative }}
            - --authoritative
            {{- end }}
            {{- if $apply.allowDataLoss }}
            - --allow-data-loss
            {{- end }}
          {{- end }}
          env:
            {{- include "cairn.env" (list (include "cairn.applyVariables" .) $apply.extraEnv) }}
          resources: {{ $apply.resources | default dict | toJson }}
          volumeMounts:
            - {name: pod, mountPath: /etc/cairn/pod, readOnly: true}
            - {name: apply, mountPath: /etc/cairn/apply, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: certificates, mountPath: /etc/cairn/tls, readOnly: true}
            {{- end }}
            {{- if (.Values.admin).secret }}
            - {name: cairn-admin, mountPath: /etc/cairn/admin, readOnly: true}
            {{- end }}
            {{- include "cairn.items" (list $apply.extraVolumeMounts 12) }}
      volumes:
        - {name: pod, configMap: {name: {{ $name }}}}
        - {name: apply, configMap: {name: {{ $name }}-apply}}
        {{- if .Values.tls.enabled }}
        - name: certificates
          secret:
            secretName: {{ $name }}-tls-1
            items: [{key: {{ eq .Values.tls.layout "cairn" | ternary "nodes-ca.crt" "ca.crt" }}, path: ca.crt}]
        {{- end }}
        {{- with (.Values.admin).secret }}
        - {name: cairn-admin, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- include "cairn.items" (list $apply.extraVolumes 8) }}
{{- end }}

{{- define "cairn.applyVariables" }}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: STATEFULSET, value: {{ quote .Release.Name }}}
            - {name: CAIRN_BOOTSTRAP, value: "{{ .Release.Name }}.$(NAMESPACE).svc:7400"}
{{- end }}

{{- /* The checks that values.schema.json cannot express, or could not explain. This file renders nothing. */ -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the release name must begin with a letter, and have at most 40 letters, digits and hyphens" }}
{{- end }}

{{- $reserved := list "node.id" "node.rack" "data.dir" "cluster.seeds" "peer.listen" "peer.advertised" "listeners"
    "kafka.listeners" "advertised.listeners" "http.listen" "tls.dir" "insecure" }}
{{- range $key, $_ := .Values.config }}
{{- if has $key $reserved }}
{{- fail (printf "config: the chart sets %q itself" $key) }}
{{- else if not (regexMatch (printf "(?m)^#?%s = " (regexQuoteMeta $key)) ($.Files.Get "files/cairnd.conf")) }}
{{- fail (printf "config: %q is not a key of cairnd.conf" $key) }}
{{- end }}
{{- end }}
{{- $config := .Values.config | default dict }}
{{- range .Values.extraEnv }}
{{- $key := trimPrefix "CAIRND_" .name | lower | replace "_" "." }}
{{- if and (hasPrefix "CAIRND_" .name) (or (has $key $reserved) (eq $key "config") (hasKey $config $key)) }}
{{- fail (printf "extraEnv: the chart sets %q itself" .name) }}
{{- end }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if regexMatch "^(data(-[0-9]+)?|pod|certificates|cairn-.*)$" .name }}
{{- fail (printf "extraVolumes: the name %q is reserved for the chart's volumes" .name) }}
{{- end }}
{{- end }}

{{- $disks := include "cairn.disks" . | int }}
{{- $claims := include "cairn.installed" . | fromJson | dig "spec" "volumeClaimTemplates" list }}
{{- if lt $disks (len $claims) }}
{{- fail (printf "persistence.disks must be at least %d: the chart cannot remove a disk. Restore or mirror into a new release" (len $claims)) }}
{{- else if and $claims (gt $disks (len $claims)) }}
{{- fail (printf (print "persistence.disks: Kubernetes cannot add a volume to a StatefulSet. Run \"kubectl delete statefulset %s "
    "--cascade=orphan\", which keeps the pods. Repeat this upgrade, and then delete the pods one at a time, from the first") .Release.Name) }}
{{- else if and (gt $disks 1) (hasKey $config "log.dirs") }}
{{- fail "config: with persistence.disks, the chart sets \"log.dirs\" itself" }}
{{- else if mod (get $config "shards" | int) $disks }}
{{- fail "config: shards must be a multiple of persistence.disks, so that the disks fill evenly" }}
{{- end }}

{{- $bucket := .Values.bucket | default dict }}
{{- if and (not $bucket.url) (or $bucket.endpoint $bucket.region $bucket.key $bucket.configs) }}
{{- fail "bucket.endpoint, bucket.region, bucket.key and bucket.configs need bucket.url" }}
{{- else if and $bucket.key (not $bucket.keysSecret) (not (hasKey $config "bucket.keys.file")) }}
{{- fail "bucket.key needs bucket.keysSecret" }}
{{- else if and .Values.tls.enabled (not (.Values.admin).secret) (or $bucket.url (include "cairn.applies" .)) }}
{{- fail (print "admin.secret is required: with TLS, the Job that sets the bucket and applies the declaration needs a login. "
    "Run \"kubectl create secret generic NAME --from-literal username=admin --from-file password\", and set admin.secret=NAME") }}
{{- end }}

{{- range $section, $entries := (.Values.apply).declaration }}
{{- range $entry := kindIs "slice" $entries | ternary $entries list }}
{{- range $field, $value := pick (kindIs "map" $entry | ternary $entry dict) "name" "user" "client" "subject" }}
{{- if or (kindIs "bool" $value) (kindIs "float64" $value) }}
{{- fail (printf "apply.declaration.%s: put quotes around the %s that Helm has read as %v" $section $field $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas must be 1, or 3 to 128: with 2, the loss of either node stops the cluster" }}
{{- end }}
{{- range $number, $id := .Values.nodeIds }}
{{- if and (le (int $id) (int $.Values.replicas)) (not (hasKey $.Values.nodeIds (toString (int $id)))) }}
{{- fail (printf "nodeIds: pods %s and %d have the same node ID; give pod %d another one" $number (int $id) (int $id)) }}
{{- end }}
{{- end }}
{{- if ne (len .Values.nodeIds) (values .Values.nodeIds | uniq | len) }}
{{- fail "nodeIds: two pods have the same node ID" }}
{{- end }}
{{- if lt (include "cairn.bytes" .Values.resources.limits.memory | int64) 268435456 }}
{{- fail "resources.limits.memory must be at least 256Mi" }}
{{- end }}
{{- if lt (include "cairn.bytes" .Values.persistence.size | int64) 1073741824 }}
{{- fail "persistence.size must be at least 1Gi" }}
{{- end }}
{{- if hasKey .Values.podLabels "app" }}
{{- fail "podLabels: the chart sets \"app\" itself" }}
{{- end }}

{{- with .Values.tls }}
{{- if and (not .enabled) (or .issuer.name .clientCaSecret (eq .layout "cairn")) }}
{{- fail "tls.issuer, tls.clientCaSecret and tls.layout need tls.enabled=true" }}
{{- else if and (eq .layout "cairn") (or .issuer.name .clientCaSecret) }}
{{- fail "tls.issuer and tls.clientCaSecret need tls.layout=cert-manager" }}
{{- else if and .enabled $.Values.monitoring.enabled (not $.Values.monitoring.credentialsSecret) }}
{{- fail "monitoring.credentialsSecret is required: with TLS, the metrics need a login" }}
{{- end }}
{{- end }}

{{- with .Values.ingress }}
{{- if and (not .host) (or .className .tlsSecret .annotations .serviceAnnotations) }}
{{- fail "ingress.host is required: it is the name by which browsers reach the console" }}
{{- else if and .host (not $.Values.tls.enabled) }}
{{- fail "ingress needs tls.enabled=true: without TLS, the console does not answer other machines" }}
{{- end }}
{{- end }}

{{- with .Values.external }}
{{- if and (eq .type "None") (or .host .annotations) }}
{{- fail "external.host and external.annotations need external.type=LoadBalancer or NodePort" }}
{{- else if and (ne .type "None") (not .host) }}
{{- fail "external.host is required: it is the address that the nodes advertise to clients" }}
{{- else if and (eq .type "LoadBalancer") (gt (int $.Values.replicas) 1) (not (contains "{n}" .host)) }}
{{- fail "external.host must contain {n}: each pod has a load balancer of its own" }}
{{- end }}
{{- $ports := list }}
{{- range $first := .nodePorts }}
{{- $ports = untilStep (int $first) (add $first $.Values.replicas | int) 1 | concat $ports }}
{{- end }}
{{- if and (eq .type "NodePort") (ne (len $ports) (uniq $ports | len)) }}
{{- fail "external.nodePorts overlap: they must differ by at least the number of replicas" }}
{{- end }}
{{- end }}

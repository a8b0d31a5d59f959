{{- $name := .Release.Name }}
{{- $labels := include "cairn.labels" . }}
{{- $bucket := .Values.bucket | default dict }}
{{- $secrets := dict "admin" (.Values.admin).secret "bucket" $bucket.credentialsSecret "bucket-keys" $bucket.keysSecret }}
{{- $disks := include "cairn.disks" . | int }}
{{- $tls := .Values.tls -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  ordinals: {start: 1}
  # No pod can become ready alone, so they must start together. With this policy a rollout deletes a pod even while
  # another one is down; run.sh then keeps the node running until it can stop safely.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0} # so that a broken pod that you delete during a rollout returns with the new template
  minReadySeconds: 5
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels:
        app: {{ quote $name }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/scripts: {{ (.Files.Glob "files/*.sh").AsConfig | sha256sum | trunc 16 | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ int64 .Values.terminationGracePeriodSeconds }}
      {{- include "cairn.podSpec" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $labels }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $labels }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{ $labels }}
      containers:
        - name: cairnd
          {{- include "cairn.container" . | nindent 10 }}
          command: [bash, /etc/cairn/pod/run.sh]
          workingDir: /dev/shm # writable, for the files of commands that "kubectl exec" runs
          env:
            {{- include "cairn.env" (list (include "cairn.nodeVariables" .) .Values.extraEnv) }}
          {{- if or $bucket.credentialsSecret .Values.extraEnvFrom }}
          envFrom:
            {{- with $bucket.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
            {{- include "cairn.items" (list .Values.extraEnvFrom 12) }}
          {{- end }}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7500}
            - {name: kafka, containerPort: 9092}
            - {name: {{ include "cairn.scheme" . }}, containerPort: 9404}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          # Ready means that all replicas have caught up. There is no liveness probe: a node exits by itself when it
          # cannot continue, and a probe could kill all nodes at once.
          readinessProbe:
            httpGet: {path: /ready, port: 9404, scheme: {{ include "cairn.scheme" . | upper }}}
            timeoutSeconds: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            {{- range $n := untilStep 2 (add1 $disks | int) 1 }}
            - {name: data-{{ $n }}, mountPath: /var/lib/cairn-{{ $n }}}
            {{- end }}
            - {name: pod, mountPath: /etc/cairn/pod, readOnly: true}
            {{- if $tls.enabled }}
            - {name: certificates, mountPath: /etc/cairn/tls, readOnly: true}
            {{- end }}
            {{- range $directory, $secret := $secrets }}
            {{- if $secret }}
            - {name: cairn-{{ $directory }}, mountPath: /etc/cairn/{{ $directory }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- include "cairn.items" (list .Values.extraVolumeMounts 12) }}
      volumes:
        - {name: pod, configMap: {name: {{ $name }}}}
        {{- if $tls.enabled }}
        - name: certificates
          projected:
            defaultMode: 0440
            sources:
              {{- include "cairn.certificateSources" . | trim | nindent 14 }}
        {{- end }}
        {{- range $directory, $secret := $secrets }}
        {{- if $secret }}
        - {name: cairn-{{ $directory }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
        {{- end }}
        {{- end }}
        {{- include "cairn.items" (list .Values.extraVolumes 8) }}
  volumeClaimTemplates:
    {{- range $n := untilStep 1 (add1 $disks | int) 1 }}
    - metadata:
        name: data{{ if gt $n 1 }}-{{ $n }}{{ end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.persistence.size }}}
    {{- end }}

{{- define "cairn.nodeVariables" }}
            {{- $name := .Release.Name }}
            {{- $external := .Values.external }}
            - name: POD_NUMBER
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: POD_ZONE # empty where Kubernetes does not copy this label to pods
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: MEMORY_LIMIT_BYTES
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
            - {name: VOLUME_REQUEST_BYTES, value: "{{ include "cairn.bytes" .Values.persistence.size }}"}
            - {name: DISKS, value: "{{ include "cairn.disks" . | int }}"}
            - {name: STATEFULSET, value: {{ quote $name }}}
            - {name: DOMAIN, value: "{{ $name }}.$(NAMESPACE).svc"}
            - {name: HOST, value: "{{ $name }}-$(POD_NUMBER).$(DOMAIN)"}
            - {name: REBALANCE, value: "{{ .Values.rebalanceOnScaleUp }}"}
            {{- if ne $external.type "None" }}
            - {name: EXTERNAL_HOST, value: {{ $external.host | replace "{n}" "$(POD_NUMBER)" | quote }}}
            {{- end }}
            {{- if eq $external.type "NodePort" }}
            - {name: CLIENT_NODE_PORT_BASE, value: "{{ int $external.nodePorts.client }}"}
            - {name: KAFKA_NODE_PORT_BASE, value: "{{ int $external.nodePorts.kafka }}"}
            {{- end }}
            # configure.sh writes it. With an emptyDir, "kubectl drain" and autoscalers would refuse to evict the pod.
            - {name: CAIRND_CONFIG, value: /dev/shm/cairnd.conf}
            - {name: CAIRND_CLUSTER_SEEDS, value: "{{ include "cairn.seeds" . }}"}
            - {name: CAIRND_INSECURE, value: "{{ not .Values.tls.enabled }}"}
            - {name: CAIRND_DATA_DIR, value: /var/lib/cairn/data} # the volume itself belongs to root
            - {name: CAIRN_BOOTSTRAP, value: "unix:$(CAIRND_DATA_DIR)/admin.sock"}
            {{- $config := deepCopy (.Values.config | default dict) }}
            {{- with (.Values.ingress).host }}
            {{- $_ := set $config "http.hosts" (list (get $config "http.hosts") . | compact | join ",") }}
            {{- end }}
            {{- range $key, $value := $config }}
            - name: CAIRND_{{ $key | replace "." "_" | upper }}
              {{- /* Kubernetes would expand $(NAME), and turn $$ into $. */}}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | replace "$" "$$" | toJson }}
            {{- end }}
{{- end }}

# Three nodes with TLS and authentication, for Kubernetes 1.31 or newer. deploy/site/run/kubernetes.md has the steps.
# Generated from the Helm chart: deploy/kubernetes/render >deploy/kubernetes/cairn.yaml
---
# Source: cairn/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
  labels: {app: "cairn"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: "cairn"}

---
# Source: cairn/templates/rbac.yaml
# A pod reads the number of replicas, its zone and the size of its volume. It changes nothing in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cairn
  labels: {app: "cairn"}
---
# Source: cairn/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: cairn
  labels: {app: "cairn"}
data:
  api.sh: |
    # shellcheck shell=bash
    # Questions to the Kubernetes API. A pod also starts and stops without the answers.
    
    # api PATH RESOURCE: prints the HTTP response for a resource in the pod's namespace. Its JSON has no white space.
    api() {
        local account=/var/run/secrets/kubernetes.io/serviceaccount host=${KUBERNETES_SERVICE_HOST-} response
        [[ $host != *:* ]] || host="[$host]"
        for _ in 1 2 3; do
            response=$(printf 'GET /%s/namespaces/%s/%s HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n' \
                "$1" "$NAMESPACE" "$2" "$(<"$account/token")" |
                timeout 5 socat -t 5 - "OPENSSL:$host:${KUBERNETES_SERVICE_PORT-},cafile=$account/ca.crt,shut-none" 2>&1)
            if [[ $response = 'HTTP/1.'?' '@(200|404)* ]]; then
                printf '%s' "$response"
                return
            fi
            sleep 1
        done
        say "cannot read $2 from the Kubernetes API: ${response%%[$'\r\n']*}"
        return 1
    }
    
    # Prints the number of pods that the StatefulSet should have: 0 if it has been deleted.
    wanted_replicas() {
        local response
        response=$(api apis/apps/v1 "statefulsets/$STATEFULSET") || return
        if [[ $response = 'HTTP/1.'?' 404'* || $response = *'"deletionTimestamp":"'* ]]; then
            echo 0
        else
            [[ $response =~ '"spec":{"replicas":'([0-9]+) ]] && echo "${BASH_REMATCH[1]}"
        fi
    }
    
    # Prints the zone of the pod's machine, which may be empty. Reading the Node would need cluster-wide permissions, but
    # the EndpointSlices of the Service have the zone too, soon after the pod has its address.
    machine_zone() {
        local response
        if [ -n "$POD_ZONE" ]; then
            echo "$POD_ZONE"
            return
        fi
        for _ in {1..60}; do
            response=$(api apis/discovery.k8s.io/v1 \
                "endpointslices?labelSelector=kubernetes.io/service-name=$STATEFULSET") || return
            if [[ $response =~ "\"nodeName\":\"$MACHINE\""(',"zone":"'([^\"]*))? ]]; then
                echo "${BASH_REMATCH[2]}"
                return
            fi
            sleep 1
        done
        return 1
    }
    
    # Prints the capacity of the pod's volume in bytes. It grows when the PersistentVolumeClaim is expanded.
    volume_bytes() {
        [[ $(api api/v1 "persistentvolumeclaims/data-$STATEFULSET-$POD_NUMBER") =~ '"capacity":{"storage":"'([^\"]+) ]] &&
            numfmt --from=auto "${BASH_REMATCH[1]/k/K}"
    }
  configure.sh: |
    # shellcheck shell=bash
    # Writes cairnd.conf from what the pod knows about itself. The chart's value "config" overrides it, through the
    # environment.
    
    # remembered NAME COMMAND: prints the output of the command or, if it fails, the output at the previous start.
    remembered() {
        local file=/var/lib/cairn/$1 value
        if value=$("$2"); then
            echo "$value"
            echo "$value" >"$file.new" && mv "$file.new" "$file"
        else
            cat "$file" 2>/dev/null
        fi
    }
    
    # 80% of the volume. A local volume can claim to be larger than its file system, or share a much larger one.
    log_max_bytes() {
        local volume file_system
        volume=$(remembered volume-bytes volume_bytes)
        volume=${volume:-$VOLUME_REQUEST_BYTES}
        file_system=$(($(stat --file-system --format '%b * %S' /var/lib/cairn)))
        echo $(((volume < file_system ? volume : file_system) * 4 / 5))
    }
    
    await_certificate() {
        until [ -s "$1/node.crt" ] && [ -s "$1/node.key" ] && [ -s "$1/nodes-ca.crt" ]; do
            say_once "waiting for the Secret $STATEFULSET-tls-$POD_NUMBER with a certificate for CN=cairn-node-$node." \
                "It needs tls.crt, tls.key and ca.crt, or with tls.layout=cairn node.crt, node.key and nodes-ca.crt."
            sleep 1
        done
    }
    
    print_listeners() {
        local listeners=client@0.0.0.0:7400 kafka=kafka@0.0.0.0:9092 advertised=client@$HOST:7400,kafka@$HOST:9092
        local client_port=7400 kafka_port=9092
        if [ -n "${CLIENT_NODE_PORT_BASE-}" ]; then
            client_port=$((CLIENT_NODE_PORT_BASE + POD_NUMBER))
            kafka_port=$((KAFKA_NODE_PORT_BASE + POD_NUMBER))
        fi
        if [ -n "${EXTERNAL_HOST-}" ]; then
            listeners+=,externalclient@0.0.0.0:17400
            kafka+=,externalkafka@0.0.0.0:19092
            advertised+=,externalclient@$EXTERNAL_HOST:$client_port,externalkafka@$EXTERNAL_HOST:$kafka_port
        fi
        printf '%s = %s\n' listeners "$listeners" kafka.listeners "$kafka" advertised.listeners "$advertised" \
            peer.listen 0.0.0.0:7500 peer.advertised "$HOST:7500" http.listen 0.0.0.0:9404
    }
    
    # Also sets $node, the node ID.
    configure() {
        local tls_dir=/etc/cairn/tls/$POD_NUMBER rack
        node=$(cat "/etc/cairn/pod/node-id-$POD_NUMBER" 2>/dev/null || echo "$POD_NUMBER")
        [ "$CAIRND_INSECURE" = true ] || await_certificate "$tls_dir"
        rack=$(remembered zone machine_zone)
        [ -n "$rack" ] || say "node $node has no rack: the label topology.kubernetes.io/zone of $MACHINE is missing or unknown"
        {
            print_listeners
            printf '%s = %s\n' node.id "$node" log.max.bytes "$(log_max_bytes)" \
                memory.max.bytes $((MEMORY_LIMIT_BYTES / 2)) cache.bytes $((MEMORY_LIMIT_BYTES / 8))
            [ -z "$rack" ] || echo "node.rack = $rack"
            [ "$CAIRND_INSECURE" = true ] || echo "tls.dir = $tls_dir"
        } >"$CAIRND_CONFIG"
    }
  run.sh: |
    #!/bin/bash
    # The main process of a pod. It configures and starts cairnd, and decides when to pass SIGTERM on to it.
    # shellcheck disable=SC2317 # it does not see that retry calls functions
    set -uo pipefail
    
    say() {
        printf '%(%FT%TZ)T pod: %s\n' -1 "$*" >&2
    }
    
    # For loops: says the text unless it was also the previous one.
    say_once() {
        [ "$*" = "${last_said-}" ] || say "$*"
        last_said=$*
    }
    
    # shellcheck source-path=SCRIPTDIR source=api.sh
    source "${0%/*}/api.sh"
    # shellcheck source-path=SCRIPTDIR source=configure.sh
    source "${0%/*}/configure.sh"
    # shellcheck source-path=SCRIPTDIR source=stop.sh
    source "${0%/*}/stop.sh"
    
    readonly rebalance_due=/var/lib/cairn/rebalance-due # on the volume, to outlast a restart
    
    running() {
        kill -0 "$cairnd" 2>/dev/null
    }
    
    # Lets the node lead partitions again if it has caught up.
    undrain() {
        [[ $(cairn node undrain "$node" --dry-run --json 2>/dev/null) = *'"behind": 0,'* ]] && cairn node undrain "$node"
    }
    
    # Of the pods that a scale-up adds, the last one starts the rebalance, when all have joined. A plan leaves out
    # partitions that are moving or lack a replica, so it also waits until there are none.
    rebalance() {
        local replicas nodes
        replicas=$(wanted_replicas) || replicas=$POD_NUMBER
        if [ "$POD_NUMBER" -eq "$replicas" ]; then
            say_once "the rebalance starts when $replicas nodes are up, and all partitions are in sync"
            nodes=$(cairn node list --json) &&
                [ "$(grep -c '"alive": true' <<<"$nodes")" -ge "$replicas" ] &&
                [[ $(cairn rebalance plan --json) = *'"left_out": 0'* ]] &&
                cairn rebalance apply --yes --detach || return 1
        fi
        rm "$rebalance_due"
    }
    
    # Repeats a command until it succeeds, cairnd exits or the pod is deleted.
    retry() {
        while running && ! $deleted && ! "$@"; do
            sleep 2
        done
    }
    
    trap 'exit 0' TERM INT
    configure || exit 2
    if [ "$REBALANCE" = true ] && [ ! -e "$CAIRND_DATA_DIR" ]; then
        touch "$rebalance_due"
    fi
    
    deleted=false
    trap 'deleted=true' TERM INT
    cairnd &
    cairnd=$!
    
    retry undrain
    if [ -e "$rebalance_due" ]; then
        retry rebalance
    fi
    while running && ! $deleted; do
        sleep 1
    done
    if $deleted; then
        await_safe_stop
        kill -TERM "$cairnd" 2>/dev/null
    fi
    trap '' TERM INT
    wait "$cairnd"
    status=$?
    if [ $status -eq 2 ] && ! $deleted && [ "$POD_NUMBER" -gt 3 ]; then
        say "if an earlier scale-down has removed node $node: give this pod a new ID with the chart's value" \
            "nodeIds.$POD_NUMBER, then delete the claim data-$STATEFULSET-$POD_NUMBER and the pod"
    fi
    exit $status
  stop.sh: |
    # shellcheck shell=bash disable=SC2154 # configure() sets $node
    # What a deleted pod does before its node stops.
    
    readonly stop_now=/dev/shm/stop-now # an operator creates it to end the wait
    readonly isolated_limit_s=30
    
    # Whether all other nodes are up, undrained and in sync. A partition that still needs this node then has only two
    # replicas, and waiting would not help it.
    others_are_healthy() {
        local nodes other
        nodes=$(cairn node list --json) && [[ $nodes != *'"alive": false'* ]] || return 1
        while read -r other; do
            [[ $(cairn node undrain "$other" --dry-run --json) = *'"drained": false'*'"behind": 0,'* ]] || return 1
        done < <(grep -oP '"node": \K\d+' <<<"$nodes" | grep -vx "$node")
    }
    
    may_stop() {
        local reason
        if ! reason=$(cairn node drain "$node" --dry-run 2>&1) && ! others_are_healthy 2>/dev/null; then
            say_once "waiting to stop: $reason"
            return 1
        fi
    }
    
    # Drains the node, and fails unless it can then stop. A drained node counts as stopped when the others ask, so of
    # several pods that are deleted together only those pass that the cluster can spare. The others undrain and try again.
    drain() {
        local state
        may_stop || return 1
        for _ in {1..30}; do
            state=$(cairn node drain "$node" --json) || return 1
            [[ $state != *'"leading": 0,'* ]] || break
            sleep 1
        done
        may_stop
    }
    
    # Whether the node has been without any peer for a while. No majority depends on it then, and the restart may be the
    # cure, for a wrong certificate for example.
    is_isolated() {
        if [ "$(cairn node list --json 2>/dev/null | grep -c '"alive": true')" -gt 1 ]; then
            connected_at_s=$SECONDS
        fi
        [ $((SECONDS - connected_at_s)) -ge $isolated_limit_s ]
    }
    
    # Returns when cairnd may be stopped. A decommissioned node exits by itself.
    await_safe_stop() {
        local replicas=$POD_NUMBER answer leaving=false connected_at_s=$SECONDS
        while running && [ ! -e "$stop_now" ] && ! is_isolated; do
            if answer=$(wanted_replicas); then
                replicas=$answer
            elif ! getent hosts "$DOMAIN" >/dev/null; then
                replicas=0 # uninstalling removes the Service, and the pod's permissions with it
            fi
    
            if [ "$replicas" -eq 0 ]; then
                say "stopping with the whole cluster"
                return
            elif [ "$POD_NUMBER" -gt "$replicas" ]; then
                leaving=true
                say_once "decommissioning: $(cairn node decommission "$node" --yes 2>&1)"
            elif $leaving; then
                cairn node decommission "$node" --cancel && leaving=false
            elif drain; then
                say "node $node is drained, and the cluster can spare it"
                return
            else
                undrain >/dev/null
            fi
            sleep $((1 + RANDOM % 4))
        done
    }

---
# Source: cairn/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cairn
  labels: {app: "cairn"}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [cairn], verbs: [get]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get]}
---
# Source: cairn/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cairn
  labels: {app: "cairn"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cairn}
subjects:
  - {kind: ServiceAccount, name: cairn}

---
# Source: cairn/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: {app: "cairn"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the seeds must meet before any is ready, and a deleted pod serves until it stops
  selector: {app: "cairn"}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7500}
    - {name: kafka, port: 9092}
    - {name: https, port: 9404}

---
# Source: cairn/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
  labels: {app: "cairn"}
spec:
  serviceName: cairn
  replicas: 3
  ordinals: {start: 1}
  # No pod can become ready alone, so they must start together. With this policy a rollout deletes a pod even while
  # another one is down; run.sh then keeps the node running until it can stop safely.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0} # so that a broken pod that you delete during a rollout returns with the new template
  minReadySeconds: 5
  selector:
    matchLabels: {app: "cairn"}
  template:
    metadata:
      labels:
        app: "cairn"
      annotations:
        checksum/scripts: "50df07ce6b345784"
    spec:
      terminationGracePeriodSeconds: 2592000
      serviceAccountName: cairn
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: "cairn"}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: "cairn"}
      containers:
        - name: cairnd
          image: "localhost/cairn:latest"
          imagePullPolicy: IfNotPresent
          command: [bash, /etc/cairn/pod/run.sh]
          env:
            - name: POD_NUMBER
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: POD_ZONE # empty where Kubernetes does not copy this label to pods
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: MEMORY_LIMIT_BYTES
              valueFrom:
                resourceFieldRef: {resource: limits.memory}
            - {name: VOLUME_REQUEST_BYTES, value: "107374182400"}
            - {name: STATEFULSET, value: "cairn"}
            - {name: DOMAIN, value: "cairn.$(NAMESPACE).svc"}
            - {name: HOST, value: "cairn-$(POD_NUMBER).$(DOMAIN)"}
            - {name: REBALANCE, value: "true"}
            # configure.sh writes it. With an emptyDir, "kubectl drain" and autoscalers would refuse to evict the pod.
            - {name: CAIRND_CONFIG, value: /dev/shm/cairnd.conf}
            - {name: CAIRND_CLUSTER_SEEDS, value: "1@cairn-1.$(DOMAIN):7500,2@cairn-2.$(DOMAIN):7500,3@cairn-3.$(DOMAIN):7500"}
            - {name: CAIRND_INSECURE, value: "false"}
            - {name: CAIRND_DATA_DIR, value: /var/lib/cairn/data} # the volume itself belongs to root
            - {name: CAIRN_BOOTSTRAP, value: "unix:$(CAIRND_DATA_DIR)/admin.sock"}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7500}
            - {name: kafka, containerPort: 9092}
            - {name: https, containerPort: 9404}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Ready means that all replicas have caught up. There is no liveness probe: a node exits by itself when it
          # cannot continue, and a probe could kill all nodes at once.
          readinessProbe:
            httpGet: {path: /ready, port: 9404, scheme: HTTPS}
            timeoutSeconds: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: pod, mountPath: /etc/cairn/pod, readOnly: true}
            - {name: certificate-1, mountPath: /etc/cairn/tls/1, readOnly: true}
            - {name: certificate-2, mountPath: /etc/cairn/tls/2, readOnly: true}
            - {name: certificate-3, mountPath: /etc/cairn/tls/3, readOnly: true}
            - {name: certificate-4, mountPath: /etc/cairn/tls/4, readOnly: true}
            - {name: certificate-5, mountPath: /etc/cairn/tls/5, readOnly: true}
            - {name: certificate-6, mountPath: /etc/cairn/tls/6, readOnly: true}
            - {name: certificate-7, mountPath: /etc/cairn/tls/7, readOnly: true}
            - {name: certificate-8, mountPath: /etc/cairn/tls/8, readOnly: true}
            - {name: certificate-9, mountPath: /etc/cairn/tls/9, readOnly: true}
            - {name: certificate-10, mountPath: /etc/cairn/tls/10, readOnly: true}
            - {name: certificate-11, mountPath: /etc/cairn/tls/11, readOnly: true}
            - {name: certificate-12, mountPath: /etc/cairn/tls/12, readOnly: true}
            - {name: certificate-13, mountPath: /etc/cairn/tls/13, readOnly: true}
            - {name: certificate-14, mountPath: /etc/cairn/tls/14, readOnly: true}
            - {name: certificate-15, mountPath: /etc/cairn/tls/15, readOnly: true}
            - {name: certificate-16, mountPath: /etc/cairn/tls/16, readOnly: true}
      volumes:
        - {name: pod, configMap: {name: cairn}}
        # All pods share one template. It names the Secret of every possible pod, so that scaling restarts no pod.
        - {name: certificate-1, secret: {secretName: cairn-tls-1, optional: true, defaultMode: 0440}}
        - {name: certificate-2, secret: {secretName: cairn-tls-2, optional: true, defaultMode: 0440}}
        - {name: certificate-3, secret: {secretName: cairn-tls-3, optional: true, defaultMode: 0440}}
        - {name: certificate-4, secret: {secretName: cairn-tls-4, optional: true, defaultMode: 0440}}
        - {name: certificate-5, secret: {secretName: cairn-tls-5, optional: true, defaultMode: 0440}}
        - {name: certificate-6, secret: {secretName: cairn-tls-6, optional: true, defaultMode: 0440}}
        - {name: certificate-7, secret: {secretName: cairn-tls-7, optional: true, defaultMode: 0440}}
        - {name: certificate-8, secret: {secretName: cairn-tls-8, optional: true, defaultMode: 0440}}
        - {name: certificate-9, secret: {secretName: cairn-tls-9, optional: true, defaultMode: 0440}}
        - {name: certificate-10, secret: {secretName: cairn-tls-10, optional: true, defaultMode: 0440}}
        - {name: certificate-11, secret: {secretName: cairn-tls-11, optional: true, defaultMode: 0440}}
        - {name: certificate-12, secret: {secretName: cairn-tls-12, optional: true, defaultMode: 0440}}
        - {name: certificate-13, secret: {secretName: cairn-tls-13, optional: true, defaultMode: 0440}}
        - {name: certificate-14, secret: {secretName: cairn-tls-14, optional: true, defaultMode: 0440}}
        - {name: certificate-15, secret: {secretName: cairn-tls-15, optional: true, defaultMode: 0440}}
        - {name: certificate-16, secret: {secretName: cairn-tls-16, optional: true, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}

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
    
    # volume_bytes NAME: prints the capacity of one of the pod's volumes. It grows when the PersistentVolumeClaim is expanded.
    volume_bytes() {
        [[ $(api api/v1 "persistentvolumeclaims/$1-$STATEFULSET-$POD_NUMBER") =~ '"capacity":{"storage":"'([^\"]+) ]] &&
            numfmt --from=auto "${BASH_REMATCH[1]/k/K}"
    }
  common.sh: |
    # shellcheck shell=bash
    # What the nodes' pods and the Job share.
    
    say() {
        printf '%(%FT%TZ)T pod: %s\n' -1 "$*" >&2
    }
    
    # For loops: says the text unless it was also the previous one.
    say_once() {
        [ "$*" = "${last_said-}" ] || say "$*"
        last_said=$*
    }
    
    # admin_value KEY: prints the first line of a key of the Secret admin.secret, without a byte order mark or a CR.
    admin_value() {
        LC_ALL=C sed 's/^\xef\xbb\xbf//; s/\r$//; q' "/etc/cairn/admin/$1" 2>/dev/null | grep -a . ||
            { say_once "the Secret that admin.secret names has no $1" && false; }
    }
  configure.sh: |
    # shellcheck shell=bash
    # Writes cairnd.conf from what the pod knows about itself. The chart's value "config" overrides it, through the
    # environment.
    
    # remembered NAME COMMAND...: prints the output of the command or, if it fails, the output at the previous start.
    remembered() {
        local file=/var/lib/cairn/$1 value
        if value=$("${@:2}"); then
            echo "$value"
            echo "$value" >"$file.new" && mv "$file.new" "$file"
        else
            cat "$file" 2>/dev/null
        fi
    }
    
    # disk_bytes SUFFIX: the size of a volume. A local volume can claim to be larger than its file system, or share a much
    # larger one.
    disk_bytes() {
        local volume file_system
        volume=$(remembered "volume$1-bytes" volume_bytes "data$1")
        volume=${volume:-$VOLUME_REQUEST_BYTES}
        file_system=$(($(stat --file-system --format '%b * %S' "/var/lib/cairn$1")))
        echo $((volume < file_system ? volume : file_system))
    }
    
    count_logs() {
        local logs=("$1"/shard-*)
        if [ -e "${logs[0]}" ]; then echo ${#logs[@]}; else echo 0; fi
    }
    
    # log.max.bytes is divided among the disks by their numbers of shards. So a new disk gets as many shards as the others
    # have, and no disk gets more than 95% of the smallest.
    print_disks() {
        local disks=${DISKS-1} dirs=() smallest bytes dir n logs shards=0 most=0 fewest=16
        smallest=$(disk_bytes '')
        if [ "$disks" -eq 1 ]; then
            echo "log.max.bytes = $((smallest * 95 / 100))"
            return
        fi
        dirs=(/var/lib/cairn/log)
        [ ! -e "$CAIRND_DATA_DIR/shard-0" ] || dirs=("$CAIRND_DATA_DIR") # the node began with one disk
        for ((n = 2; n <= disks; n++)); do
            bytes=$(disk_bytes "-$n")
            smallest=$((bytes < smallest ? bytes : smallest))
            dirs+=("/var/lib/cairn-$n/log")
        done
        for dir in "${dirs[@]}"; do
            mkdir -p "$dir"
            logs=$(count_logs "$dir")
            shards=$((shards + logs)) most=$((logs > most ? logs : most)) fewest=$((logs < fewest ? logs : fewest))
        done
        [ "$fewest" -gt 0 ] || shards=$((most * disks < 16 ? most * disks : 16))
        if [[ ${CAIRND_SHARDS-} =~ ^[0-9]+$ ]]; then
            shards=$((CAIRND_SHARDS > shards ? CAIRND_SHARDS : shards))
            export CAIRND_SHARDS=$shards
        elif [ "$fewest" -eq 0 ] && [ "$most" -gt 0 ]; then
            export CAIRND_SHARDS=$shards
        fi
        if [ $((most * disks)) -gt "$shards" ]; then
            echo "log.max.bytes = $((smallest * shards * 95 / (100 * most)))"
        else
            echo "log.max.bytes = $((smallest * disks * 95 / 100))"
        fi
        (IFS=, && echo "log.dirs = ${dirs[*]}")
    }
    
    await_certificate() {
        until [ -s "$1/node.crt" ] && [ -s "$1/node.key" ] && [ -s "$1/nodes-ca.crt" ]; do
            say_once "waiting for the Secret $STATEFULSET-tls-$POD_NUMBER with a certificate for CN=cairn-node-$node." \
                "It needs tls.crt, tls.key and ca.crt, or with tls.layout=cairn node.crt, node.key and nodes-ca.crt."
            sleep 1
        done
    }
    
    # The pod's first address decides. [::] also accepts IPv4, but cannot be bound where the kernel has no IPv6.
    print_listeners() {
        local any=0.0.0.0
        [[ ${POD_IP-} != *:* ]] || any='[::]'
        local listeners=client@$any:7400 kafka=kafka@$any:9092 advertised=client@$HOST:7400,kafka@$HOST:9092
        local client_port=7400 kafka_port=9092
        if [ -n "${CLIENT_NODE_PORT_BASE-}" ]; then
            client_port=$((CLIENT_NODE_PORT_BASE + POD_NUMBER))
            kafka_port=$((KAFKA_NODE_PORT_BASE + POD_NUMBER))
        fi
        if [ -n "${EXTERNAL_HOST-}" ]; then
            listeners+=,externalclient@$any:17400
            kafka+=,externalkafka@$any:19092
            advertised+=,externalclient@$EXTERNAL_HOST:$client_port,externalkafka@$EXTERNAL_HOST:$kafka_port
        fi
        printf '%s = %s\n' listeners "$listeners" kafka.listeners "$kafka" advertised.listeners "$advertised" \
            peer.listen "$any:7500" peer.advertised "$HOST:7500" http.listen "$any:9404"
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
            print_disks
            printf '%s = %s\n' node.id "$node" \
                memory.max.bytes $((MEMORY_LIMIT_BYTES / 2)) cache.bytes $((MEMORY_LIMIT_BYTES / 8))
            [ -z "$rack" ] || echo "node.rack = $rack"
            [ ! -e /etc/cairn/bucket/credentials ] || echo 'bucket.credentials.file = /etc/cairn/bucket/credentials'
            [ ! -d /etc/cairn/bucket-keys ] || echo 'bucket.keys.file = /etc/cairn/bucket-keys/keys'
            [ "$CAIRND_INSECURE" = true ] || echo "tls.dir = $tls_dir"
        } >"$CAIRND_CONFIG"
    }
  run.sh: |
    #!/bin/bash
    # The main process of a pod. It configures and starts cairnd, and decides when to pass SIGTERM on to it.
    # shellcheck disable=SC2317 # it does not see that retry calls functions
    set -uo pipefail
    
    # shellcheck source-path=SCRIPTDIR source=common.sh
    source "${0%/*}/common.sh"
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
    
    # Unlike admin.user in cairnd.conf, this also works in a cluster that has another administrator.
    create_admin() {
        local name output
        name=$(admin_value username) || return 0
        if output=$(admin_value password | cairn user create --admin -- "$name" 2>&1); then
            say "$output"
        elif [[ $output != *'exists already'* ]]; then
            say_once "cannot create the administrator of admin.secret: $output"
            return 1
        fi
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
                cairn rebalance apply --yes --no-wait || return 1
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
    if [ -d /etc/cairn/admin ]; then
        retry create_admin
    fi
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
            "nodeIds.$POD_NUMBER, then delete its claims, such as data-$STATEFULSET-$POD_NUMBER, and the pod"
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
        checksum/scripts: "e1a55f519af222b9"
    spec:
      terminationGracePeriodSeconds: 2592000
      serviceAccountName: cairn
      enableServiceLinks: false
      securityContext:
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 7400
        runAsNonRoot: true
        runAsUser: 7400
        seccompProfile:
          type: RuntimeDefault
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [bash, /etc/cairn/pod/run.sh]
          workingDir: /dev/shm # writable, for the files of commands that "kubectl exec" runs
          env:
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
            - {name: VOLUME_REQUEST_BYTES, value: "107374182400"}
            - {name: DISKS, value: "1"}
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
          # Ready means that all replicas have caught up. There is no liveness probe: a node exits by itself when it
          # cannot continue, and a probe could kill all nodes at once.
          readinessProbe:
            httpGet: {path: /ready, port: 9404, scheme: HTTPS}
            timeoutSeconds: 6
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: pod, mountPath: /etc/cairn/pod, readOnly: true}
            - {name: certificates, mountPath: /etc/cairn/tls, readOnly: true}
      volumes:
        - {name: pod, configMap: {name: cairn}}
        - name: certificates
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: cairn-tls-1, optional: true, items: [{key: clients-ca.crt, path: 1/clients-ca.crt}, {key: node.crt, path: 1/node.crt}, {key: node.key, path: 1/node.key}, {key: nodes-ca.crt, path: 1/nodes-ca.crt}, {key: server.crt, path: 1/server.crt}, {key: server.key, path: 1/server.key}]}
              - secret: {name: cairn-tls-2, optional: true, items: [{key: clients-ca.crt, path: 2/clients-ca.crt}, {key: node.crt, path: 2/node.crt}, {key: node.key, path: 2/node.key}, {key: nodes-ca.crt, path: 2/nodes-ca.crt}, {key: server.crt, path: 2/server.crt}, {key: server.key, path: 2/server.key}]}
              - secret: {name: cairn-tls-3, optional: true, items: [{key: clients-ca.crt, path: 3/clients-ca.crt}, {key: node.crt, path: 3/node.crt}, {key: node.key, path: 3/node.key}, {key: nodes-ca.crt, path: 3/nodes-ca.crt}, {key: server.crt, path: 3/server.crt}, {key: server.key, path: 3/server.key}]}
              - secret: {name: cairn-tls-4, optional: true, items: [{key: clients-ca.crt, path: 4/clients-ca.crt}, {key: node.crt, path: 4/node.crt}, {key: node.key, path: 4/node.key}, {key: nodes-ca.crt, path: 4/nodes-ca.crt}, {key: server.crt, path: 4/server.crt}, {key: server.key, path: 4/server.key}]}
              - secret: {name: cairn-tls-5, optional: true, items: [{key: clients-ca.crt, path: 5/clients-ca.crt}, {key: node.crt, path: 5/node.crt}, {key: node.key, path: 5/node.key}, {key: nodes-ca.crt, path: 5/nodes-ca.crt}, {key: server.crt, path: 5/server.crt}, {key: server.key, path: 5/server.key}]}
              - secret: {name: cairn-tls-6, optional: true, items: [{key: clients-ca.crt, path: 6/clients-ca.crt}, {key: node.crt, path: 6/node.crt}, {key: node.key, path: 6/node.key}, {key: nodes-ca.crt, path: 6/nodes-ca.crt}, {key: server.crt, path: 6/server.crt}, {key: server.key, path: 6/server.key}]}
              - secret: {name: cairn-tls-7, optional: true, items: [{key: clients-ca.crt, path: 7/clients-ca.crt}, {key: node.crt, path: 7/node.crt}, {key: node.key, path: 7/node.key}, {key: nodes-ca.crt, path: 7/nodes-ca.crt}, {key: server.crt, path: 7/server.crt}, {key: server.key, path: 7/server.key}]}
              - secret: {name: cairn-tls-8, optional: true, items: [{key: clients-ca.crt, path: 8/clients-ca.crt}, {key: node.crt, path: 8/node.crt}, {key: node.key, path: 8/node.key}, {key: nodes-ca.crt, path: 8/nodes-ca.crt}, {key: server.crt, path: 8/server.crt}, {key: server.key, path: 8/server.key}]}
              - secret: {name: cairn-tls-9, optional: true, items: [{key: clients-ca.crt, path: 9/clients-ca.crt}, {key: node.crt, path: 9/node.crt}, {key: node.key, path: 9/node.key}, {key: nodes-ca.crt, path: 9/nodes-ca.crt}, {key: server.crt, path: 9/server.crt}, {key: server.key, path: 9/server.key}]}
              - secret: {name: cairn-tls-10, optional: true, items: [{key: clients-ca.crt, path: 10/clients-ca.crt}, {key: node.crt, path: 10/node.crt}, {key: node.key, path: 10/node.key}, {key: nodes-ca.crt, path: 10/nodes-ca.crt}, {key: server.crt, path: 10/server.crt}, {key: server.key, path: 10/server.key}]}
              - secret: {name: cairn-tls-11, optional: true, items: [{key: clients-ca.crt, path: 11/clients-ca.crt}, {key: node.crt, path: 11/node.crt}, {key: node.key, path: 11/node.key}, {key: nodes-ca.crt, path: 11/nodes-ca.crt}, {key: server.crt, path: 11/server.crt}, {key: server.key, path: 11/server.key}]}
              - secret: {name: cairn-tls-12, optional: true, items: [{key: clients-ca.crt, path: 12/clients-ca.crt}, {key: node.crt, path: 12/node.crt}, {key: node.key, path: 12/node.key}, {key: nodes-ca.crt, path: 12/nodes-ca.crt}, {key: server.crt, path: 12/server.crt}, {key: server.key, path: 12/server.key}]}
              - secret: {name: cairn-tls-13, optional: true, items: [{key: clients-ca.crt, path: 13/clients-ca.crt}, {key: node.crt, path: 13/node.crt}, {key: node.key, path: 13/node.key}, {key: nodes-ca.crt, path: 13/nodes-ca.crt}, {key: server.crt, path: 13/server.crt}, {key: server.key, path: 13/server.key}]}
              - secret: {name: cairn-tls-14, optional: true, items: [{key: clients-ca.crt, path: 14/clients-ca.crt}, {key: node.crt, path: 14/node.crt}, {key: node.key, path: 14/node.key}, {key: nodes-ca.crt, path: 14/nodes-ca.crt}, {key: server.crt, path: 14/server.crt}, {key: server.key, path: 14/server.key}]}
              - secret: {name: cairn-tls-15, optional: true, items: [{key: clients-ca.crt, path: 15/clients-ca.crt}, {key: node.crt, path: 15/node.crt}, {key: node.key, path: 15/node.key}, {key: nodes-ca.crt, path: 15/nodes-ca.crt}, {key: server.crt, path: 15/server.crt}, {key: server.key, path: 15/server.key}]}
              - secret: {name: cairn-tls-16, optional: true, items: [{key: clients-ca.crt, path: 16/clients-ca.crt}, {key: node.crt, path: 16/node.crt}, {key: node.key, path: 16/node.key}, {key: nodes-ca.crt, path: 16/nodes-ca.crt}, {key: server.crt, path: 16/server.crt}, {key: server.key, path: 16/server.key}]}
              - secret: {name: cairn-tls-17, optional: true, items: [{key: clients-ca.crt, path: 17/clients-ca.crt}, {key: node.crt, path: 17/node.crt}, {key: node.key, path: 17/node.key}, {key: nodes-ca.crt, path: 17/nodes-ca.crt}, {key: server.crt, path: 17/server.crt}, {key: server.key, path: 17/server.key}]}
              - secret: {name: cairn-tls-18, optional: true, items: [{key: clients-ca.crt, path: 18/clients-ca.crt}, {key: node.crt, path: 18/node.crt}, {key: node.key, path: 18/node.key}, {key: nodes-ca.crt, path: 18/nodes-ca.crt}, {key: server.crt, path: 18/server.crt}, {key: server.key, path: 18/server.key}]}
              - secret: {name: cairn-tls-19, optional: true, items: [{key: clients-ca.crt, path: 19/clients-ca.crt}, {key: node.crt, path: 19/node.crt}, {key: node.key, path: 19/node.key}, {key: nodes-ca.crt, path: 19/nodes-ca.crt}, {key: server.crt, path: 19/server.crt}, {key: server.key, path: 19/server.key}]}
              - secret: {name: cairn-tls-20, optional: true, items: [{key: clients-ca.crt, path: 20/clients-ca.crt}, {key: node.crt, path: 20/node.crt}, {key: node.key, path: 20/node.key}, {key: nodes-ca.crt, path: 20/nodes-ca.crt}, {key: server.crt, path: 20/server.crt}, {key: server.key, path: 20/server.key}]}
              - secret: {name: cairn-tls-21, optional: true, items: [{key: clients-ca.crt, path: 21/clients-ca.crt}, {key: node.crt, path: 21/node.crt}, {key: node.key, path: 21/node.key}, {key: nodes-ca.crt, path: 21/nodes-ca.crt}, {key: server.crt, path: 21/server.crt}, {key: server.key, path: 21/server.key}]}
              - secret: {name: cairn-tls-22, optional: true, items: [{key: clients-ca.crt, path: 22/clients-ca.crt}, {key: node.crt, path: 22/node.crt}, {key: node.key, path: 22/node.key}, {key: nodes-ca.crt, path: 22/nodes-ca.crt}, {key: server.crt, path: 22/server.crt}, {key: server.key, path: 22/server.key}]}
              - secret: {name: cairn-tls-23, optional: true, items: [{key: clients-ca.crt, path: 23/clients-ca.crt}, {key: node.crt, path: 23/node.crt}, {key: node.key, path: 23/node.key}, {key: nodes-ca.crt, path: 23/nodes-ca.crt}, {key: server.crt, path: 23/server.crt}, {key: server.key, path: 23/server.key}]}
              - secret: {name: cairn-tls-24, optional: true, items: [{key: clients-ca.crt, path: 24/clients-ca.crt}, {key: node.crt, path: 24/node.crt}, {key: node.key, path: 24/node.key}, {key: nodes-ca.crt, path: 24/nodes-ca.crt}, {key: server.crt, path: 24/server.crt}, {key: server.key, path: 24/server.key}]}
              - secret: {name: cairn-tls-25, optional: true, items: [{key: clients-ca.crt, path: 25/clients-ca.crt}, {key: node.crt, path: 25/node.crt}, {key: node.key, path: 25/node.key}, {key: nodes-ca.crt, path: 25/nodes-ca.crt}, {key: server.crt, path: 25/server.crt}, {key: server.key, path: 25/server.key}]}
              - secret: {name: cairn-tls-26, optional: true, items: [{key: clients-ca.crt, path: 26/clients-ca.crt}, {key: node.crt, path: 26/node.crt}, {key: node.key, path: 26/node.key}, {key: nodes-ca.crt, path: 26/nodes-ca.crt}, {key: server.crt, path: 26/server.crt}, {key: server.key, path: 26/server.key}]}
              - secret: {name: cairn-tls-27, optional: true, items: [{key: clients-ca.crt, path: 27/clients-ca.crt}, {key: node.crt, path: 27/node.crt}, {key: node.key, path: 27/node.key}, {key: nodes-ca.crt, path: 27/nodes-ca.crt}, {key: server.crt, path: 27/server.crt}, {key: server.key, path: 27/server.key}]}
              - secret: {name: cairn-tls-28, optional: true, items: [{key: clients-ca.crt, path: 28/clients-ca.crt}, {key: node.crt, path: 28/node.crt}, {key: node.key, path: 28/node.key}, {key: nodes-ca.crt, path: 28/nodes-ca.crt}, {key: server.crt, path: 28/server.crt}, {key: server.key, path: 28/server.key}]}
              - secret: {name: cairn-tls-29, optional: true, items: [{key: clients-ca.crt, path: 29/clients-ca.crt}, {key: node.crt, path: 29/node.crt}, {key: node.key, path: 29/node.key}, {key: nodes-ca.crt, path: 29/nodes-ca.crt}, {key: server.crt, path: 29/server.crt}, {key: server.key, path: 29/server.key}]}
              - secret: {name: cairn-tls-30, optional: true, items: [{key: clients-ca.crt, path: 30/clients-ca.crt}, {key: node.crt, path: 30/node.crt}, {key: node.key, path: 30/node.key}, {key: nodes-ca.crt, path: 30/nodes-ca.crt}, {key: server.crt, path: 30/server.crt}, {key: server.key, path: 30/server.key}]}
              - secret: {name: cairn-tls-31, optional: true, items: [{key: clients-ca.crt, path: 31/clients-ca.crt}, {key: node.crt, path: 31/node.crt}, {key: node.key, path: 31/node.key}, {key: nodes-ca.crt, path: 31/nodes-ca.crt}, {key: server.crt, path: 31/server.crt}, {key: server.key, path: 31/server.key}]}
              - secret: {name: cairn-tls-32, optional: true, items: [{key: clients-ca.crt, path: 32/clients-ca.crt}, {key: node.crt, path: 32/node.crt}, {key: node.key, path: 32/node.key}, {key: nodes-ca.crt, path: 32/nodes-ca.crt}, {key: server.crt, path: 32/server.crt}, {key: server.key, path: 32/server.key}]}
              - secret: {name: cairn-tls-33, optional: true, items: [{key: clients-ca.crt, path: 33/clients-ca.crt}, {key: node.crt, path: 33/node.crt}, {key: node.key, path: 33/node.key}, {key: nodes-ca.crt, path: 33/nodes-ca.crt}, {key: server.crt, path: 33/server.crt}, {key: server.key, path: 33/server.key}]}
              - secret: {name: cairn-tls-34, optional: true, items: [{key: clients-ca.crt, path: 34/clients-ca.crt}, {key: node.crt, path: 34/node.crt}, {key: node.key, path: 34/node.key}, {key: nodes-ca.crt, path: 34/nodes-ca.crt}, {key: server.crt, path: 34/server.crt}, {key: server.key, path: 34/server.key}]}
              - secret: {name: cairn-tls-35, optional: true, items: [{key: clients-ca.crt, path: 35/clients-ca.crt}, {key: node.crt, path: 35/node.crt}, {key: node.key, path: 35/node.key}, {key: nodes-ca.crt, path: 35/nodes-ca.crt}, {key: server.crt, path: 35/server.crt}, {key: server.key, path: 35/server.key}]}
              - secret: {name: cairn-tls-36, optional: true, items: [{key: clients-ca.crt, path: 36/clients-ca.crt}, {key: node.crt, path: 36/node.crt}, {key: node.key, path: 36/node.key}, {key: nodes-ca.crt, path: 36/nodes-ca.crt}, {key: server.crt, path: 36/server.crt}, {key: server.key, path: 36/server.key}]}
              - secret: {name: cairn-tls-37, optional: true, items: [{key: clients-ca.crt, path: 37/clients-ca.crt}, {key: node.crt, path: 37/node.crt}, {key: node.key, path: 37/node.key}, {key: nodes-ca.crt, path: 37/nodes-ca.crt}, {key: server.crt, path: 37/server.crt}, {key: server.key, path: 37/server.key}]}
              - secret: {name: cairn-tls-38, optional: true, items: [{key: clients-ca.crt, path: 38/clients-ca.crt}, {key: node.crt, path: 38/node.crt}, {key: node.key, path: 38/node.key}, {key: nodes-ca.crt, path: 38/nodes-ca.crt}, {key: server.crt, path: 38/server.crt}, {key: server.key, path: 38/server.key}]}
              - secret: {name: cairn-tls-39, optional: true, items: [{key: clients-ca.crt, path: 39/clients-ca.crt}, {key: node.crt, path: 39/node.crt}, {key: node.key, path: 39/node.key}, {key: nodes-ca.crt, path: 39/nodes-ca.crt}, {key: server.crt, path: 39/server.crt}, {key: server.key, path: 39/server.key}]}
              - secret: {name: cairn-tls-40, optional: true, items: [{key: clients-ca.crt, path: 40/clients-ca.crt}, {key: node.crt, path: 40/node.crt}, {key: node.key, path: 40/node.key}, {key: nodes-ca.crt, path: 40/nodes-ca.crt}, {key: server.crt, path: 40/server.crt}, {key: server.key, path: 40/server.key}]}
              - secret: {name: cairn-tls-41, optional: true, items: [{key: clients-ca.crt, path: 41/clients-ca.crt}, {key: node.crt, path: 41/node.crt}, {key: node.key, path: 41/node.key}, {key: nodes-ca.crt, path: 41/nodes-ca.crt}, {key: server.crt, path: 41/server.crt}, {key: server.key, path: 41/server.key}]}
              - secret: {name: cairn-tls-42, optional: true, items: [{key: clients-ca.crt, path: 42/clients-ca.crt}, {key: node.crt, path: 42/node.crt}, {key: node.key, path: 42/node.key}, {key: nodes-ca.crt, path: 42/nodes-ca.crt}, {key: server.crt, path: 42/server.crt}, {key: server.key, path: 42/server.key}]}
              - secret: {name: cairn-tls-43, optional: true, items: [{key: clients-ca.crt, path: 43/clients-ca.crt}, {key: node.crt, path: 43/node.crt}, {key: node.key, path: 43/node.key}, {key: nodes-ca.crt, path: 43/nodes-ca.crt}, {key: server.crt, path: 43/server.crt}, {key: server.key, path: 43/server.key}]}
              - secret: {name: cairn-tls-44, optional: true, items: [{key: clients-ca.crt, path: 44/clients-ca.crt}, {key: node.crt, path: 44/node.crt}, {key: node.key, path: 44/node.key}, {key: nodes-ca.crt, path: 44/nodes-ca.crt}, {key: server.crt, path: 44/server.crt}, {key: server.key, path: 44/server.key}]}
              - secret: {name: cairn-tls-45, optional: true, items: [{key: clients-ca.crt, path: 45/clients-ca.crt}, {key: node.crt, path: 45/node.crt}, {key: node.key, path: 45/node.key}, {key: nodes-ca.crt, path: 45/nodes-ca.crt}, {key: server.crt, path: 45/server.crt}, {key: server.key, path: 45/server.key}]}
              - secret: {name: cairn-tls-46, optional: true, items: [{key: clients-ca.crt, path: 46/clients-ca.crt}, {key: node.crt, path: 46/node.crt}, {key: node.key, path: 46/node.key}, {key: nodes-ca.crt, path: 46/nodes-ca.crt}, {key: server.crt, path: 46/server.crt}, {key: server.key, path: 46/server.key}]}
              - secret: {name: cairn-tls-47, optional: true, items: [{key: clients-ca.crt, path: 47/clients-ca.crt}, {key: node.crt, path: 47/node.crt}, {key: node.key, path: 47/node.key}, {key: nodes-ca.crt, path: 47/nodes-ca.crt}, {key: server.crt, path: 47/server.crt}, {key: server.key, path: 47/server.key}]}
              - secret: {name: cairn-tls-48, optional: true, items: [{key: clients-ca.crt, path: 48/clients-ca.crt}, {key: node.crt, path: 48/node.crt}, {key: node.key, path: 48/node.key}, {key: nodes-ca.crt, path: 48/nodes-ca.crt}, {key: server.crt, path: 48/server.crt}, {key: server.key, path: 48/server.key}]}
              - secret: {name: cairn-tls-49, optional: true, items: [{key: clients-ca.crt, path: 49/clients-ca.crt}, {key: node.crt, path: 49/node.crt}, {key: node.key, path: 49/node.key}, {key: nodes-ca.crt, path: 49/nodes-ca.crt}, {key: server.crt, path: 49/server.crt}, {key: server.key, path: 49/server.key}]}
              - secret: {name: cairn-tls-50, optional: true, items: [{key: clients-ca.crt, path: 50/clients-ca.crt}, {key: node.crt, path: 50/node.crt}, {key: node.key, path: 50/node.key}, {key: nodes-ca.crt, path: 50/nodes-ca.crt}, {key: server.crt, path: 50/server.crt}, {key: server.key, path: 50/server.key}]}
              - secret: {name: cairn-tls-51, optional: true, items: [{key: clients-ca.crt, path: 51/clients-ca.crt}, {key: node.crt, path: 51/node.crt}, {key: node.key, path: 51/node.key}, {key: nodes-ca.crt, path: 51/nodes-ca.crt}, {key: server.crt, path: 51/server.crt}, {key: server.key, path: 51/server.key}]}
              - secret: {name: cairn-tls-52, optional: true, items: [{key: clients-ca.crt, path: 52/clients-ca.crt}, {key: node.crt, path: 52/node.crt}, {key: node.key, path: 52/node.key}, {key: nodes-ca.crt, path: 52/nodes-ca.crt}, {key: server.crt, path: 52/server.crt}, {key: server.key, path: 52/server.key}]}
              - secret: {name: cairn-tls-53, optional: true, items: [{key: clients-ca.crt, path: 53/clients-ca.crt}, {key: node.crt, path: 53/node.crt}, {key: node.key, path: 53/node.key}, {key: nodes-ca.crt, path: 53/nodes-ca.crt}, {key: server.crt, path: 53/server.crt}, {key: server.key, path: 53/server.key}]}
              - secret: {name: cairn-tls-54, optional: true, items: [{key: clients-ca.crt, path: 54/clients-ca.crt}, {key: node.crt, path: 54/node.crt}, {key: node.key, path: 54/node.key}, {key: nodes-ca.crt, path: 54/nodes-ca.crt}, {key: server.crt, path: 54/server.crt}, {key: server.key, path: 54/server.key}]}
              - secret: {name: cairn-tls-55, optional: true, items: [{key: clients-ca.crt, path: 55/clients-ca.crt}, {key: node.crt, path: 55/node.crt}, {key: node.key, path: 55/node.key}, {key: nodes-ca.crt, path: 55/nodes-ca.crt}, {key: server.crt, path: 55/server.crt}, {key: server.key, path: 55/server.key}]}
              - secret: {name: cairn-tls-56, optional: true, items: [{key: clients-ca.crt, path: 56/clients-ca.crt}, {key: node.crt, path: 56/node.crt}, {key: node.key, path: 56/node.key}, {key: nodes-ca.crt, path: 56/nodes-ca.crt}, {key: server.crt, path: 56/server.crt}, {key: server.key, path: 56/server.key}]}
              - secret: {name: cairn-tls-57, optional: true, items: [{key: clients-ca.crt, path: 57/clients-ca.crt}, {key: node.crt, path: 57/node.crt}, {key: node.key, path: 57/node.key}, {key: nodes-ca.crt, path: 57/nodes-ca.crt}, {key: server.crt, path: 57/server.crt}, {key: server.key, path: 57/server.key}]}
              - secret: {name: cairn-tls-58, optional: true, items: [{key: clients-ca.crt, path: 58/clients-ca.crt}, {key: node.crt, path: 58/node.crt}, {key: node.key, path: 58/node.key}, {key: nodes-ca.crt, path: 58/nodes-ca.crt}, {key: server.crt, path: 58/server.crt}, {key: server.key, path: 58/server.key}]}
              - secret: {name: cairn-tls-59, optional: true, items: [{key: clients-ca.crt, path: 59/clients-ca.crt}, {key: node.crt, path: 59/node.crt}, {key: node.key, path: 59/node.key}, {key: nodes-ca.crt, path: 59/nodes-ca.crt}, {key: server.crt, path: 59/server.crt}, {key: server.key, path: 59/server.key}]}
              - secret: {name: cairn-tls-60, optional: true, items: [{key: clients-ca.crt, path: 60/clients-ca.crt}, {key: node.crt, path: 60/node.crt}, {key: node.key, path: 60/node.key}, {key: nodes-ca.crt, path: 60/nodes-ca.crt}, {key: server.crt, path: 60/server.crt}, {key: server.key, path: 60/server.key}]}
              - secret: {name: cairn-tls-61, optional: true, items: [{key: clients-ca.crt, path: 61/clients-ca.crt}, {key: node.crt, path: 61/node.crt}, {key: node.key, path: 61/node.key}, {key: nodes-ca.crt, path: 61/nodes-ca.crt}, {key: server.crt, path: 61/server.crt}, {key: server.key, path: 61/server.key}]}
              - secret: {name: cairn-tls-62, optional: true, items: [{key: clients-ca.crt, path: 62/clients-ca.crt}, {key: node.crt, path: 62/node.crt}, {key: node.key, path: 62/node.key}, {key: nodes-ca.crt, path: 62/nodes-ca.crt}, {key: server.crt, path: 62/server.crt}, {key: server.key, path: 62/server.key}]}
              - secret: {name: cairn-tls-63, optional: true, items: [{key: clients-ca.crt, path: 63/clients-ca.crt}, {key: node.crt, path: 63/node.crt}, {key: node.key, path: 63/node.key}, {key: nodes-ca.crt, path: 63/nodes-ca.crt}, {key: server.crt, path: 63/server.crt}, {key: server.key, path: 63/server.key}]}
              - secret: {name: cairn-tls-64, optional: true, items: [{key: clients-ca.crt, path: 64/clients-ca.crt}, {key: node.crt, path: 64/node.crt}, {key: node.key, path: 64/node.key}, {key: nodes-ca.crt, path: 64/nodes-ca.crt}, {key: server.crt, path: 64/server.crt}, {key: server.key, path: 64/server.key}]}
              - secret: {name: cairn-tls-65, optional: true, items: [{key: clients-ca.crt, path: 65/clients-ca.crt}, {key: node.crt, path: 65/node.crt}, {key: node.key, path: 65/node.key}, {key: nodes-ca.crt, path: 65/nodes-ca.crt}, {key: server.crt, path: 65/server.crt}, {key: server.key, path: 65/server.key}]}
              - secret: {name: cairn-tls-66, optional: true, items: [{key: clients-ca.crt, path: 66/clients-ca.crt}, {key: node.crt, path: 66/node.crt}, {key: node.key, path: 66/node.key}, {key: nodes-ca.crt, path: 66/nodes-ca.crt}, {key: server.crt, path: 66/server.crt}, {key: server.key, path: 66/server.key}]}
              - secret: {name: cairn-tls-67, optional: true, items: [{key: clients-ca.crt, path: 67/clients-ca.crt}, {key: node.crt, path: 67/node.crt}, {key: node.key, path: 67/node.key}, {key: nodes-ca.crt, path: 67/nodes-ca.crt}, {key: server.crt, path: 67/server.crt}, {key: server.key, path: 67/server.key}]}
              - secret: {name: cairn-tls-68, optional: true, items: [{key: clients-ca.crt, path: 68/clients-ca.crt}, {key: node.crt, path: 68/node.crt}, {key: node.key, path: 68/node.key}, {key: nodes-ca.crt, path: 68/nodes-ca.crt}, {key: server.crt, path: 68/server.crt}, {key: server.key, path: 68/server.key}]}
              - secret: {name: cairn-tls-69, optional: true, items: [{key: clients-ca.crt, path: 69/clients-ca.crt}, {key: node.crt, path: 69/node.crt}, {key: node.key, path: 69/node.key}, {key: nodes-ca.crt, path: 69/nodes-ca.crt}, {key: server.crt, path: 69/server.crt}, {key: server.key, path: 69/server.key}]}
              - secret: {name: cairn-tls-70, optional: true, items: [{key: clients-ca.crt, path: 70/clients-ca.crt}, {key: node.crt, path: 70/node.crt}, {key: node.key, path: 70/node.key}, {key: nodes-ca.crt, path: 70/nodes-ca.crt}, {key: server.crt, path: 70/server.crt}, {key: server.key, path: 70/server.key}]}
              - secret: {name: cairn-tls-71, optional: true, items: [{key: clients-ca.crt, path: 71/clients-ca.crt}, {key: node.crt, path: 71/node.crt}, {key: node.key, path: 71/node.key}, {key: nodes-ca.crt, path: 71/nodes-ca.crt}, {key: server.crt, path: 71/server.crt}, {key: server.key, path: 71/server.key}]}
              - secret: {name: cairn-tls-72, optional: true, items: [{key: clients-ca.crt, path: 72/clients-ca.crt}, {key: node.crt, path: 72/node.crt}, {key: node.key, path: 72/node.key}, {key: nodes-ca.crt, path: 72/nodes-ca.crt}, {key: server.crt, path: 72/server.crt}, {key: server.key, path: 72/server.key}]}
              - secret: {name: cairn-tls-73, optional: true, items: [{key: clients-ca.crt, path: 73/clients-ca.crt}, {key: node.crt, path: 73/node.crt}, {key: node.key, path: 73/node.key}, {key: nodes-ca.crt, path: 73/nodes-ca.crt}, {key: server.crt, path: 73/server.crt}, {key: server.key, path: 73/server.key}]}
              - secret: {name: cairn-tls-74, optional: true, items: [{key: clients-ca.crt, path: 74/clients-ca.crt}, {key: node.crt, path: 74/node.crt}, {key: node.key, path: 74/node.key}, {key: nodes-ca.crt, path: 74/nodes-ca.crt}, {key: server.crt, path: 74/server.crt}, {key: server.key, path: 74/server.key}]}
              - secret: {name: cairn-tls-75, optional: true, items: [{key: clients-ca.crt, path: 75/clients-ca.crt}, {key: node.crt, path: 75/node.crt}, {key: node.key, path: 75/node.key}, {key: nodes-ca.crt, path: 75/nodes-ca.crt}, {key: server.crt, path: 75/server.crt}, {key: server.key, path: 75/server.key}]}
              - secret: {name: cairn-tls-76, optional: true, items: [{key: clients-ca.crt, path: 76/clients-ca.crt}, {key: node.crt, path: 76/node.crt}, {key: node.key, path: 76/node.key}, {key: nodes-ca.crt, path: 76/nodes-ca.crt}, {key: server.crt, path: 76/server.crt}, {key: server.key, path: 76/server.key}]}
              - secret: {name: cairn-tls-77, optional: true, items: [{key: clients-ca.crt, path: 77/clients-ca.crt}, {key: node.crt, path: 77/node.crt}, {key: node.key, path: 77/node.key}, {key: nodes-ca.crt, path: 77/nodes-ca.crt}, {key: server.crt, path: 77/server.crt}, {key: server.key, path: 77/server.key}]}
              - secret: {name: cairn-tls-78, optional: true, items: [{key: clients-ca.crt, path: 78/clients-ca.crt}, {key: node.crt, path: 78/node.crt}, {key: node.key, path: 78/node.key}, {key: nodes-ca.crt, path: 78/nodes-ca.crt}, {key: server.crt, path: 78/server.crt}, {key: server.key, path: 78/server.key}]}
              - secret: {name: cairn-tls-79, optional: true, items: [{key: clients-ca.crt, path: 79/clients-ca.crt}, {key: node.crt, path: 79/node.crt}, {key: node.key, path: 79/node.key}, {key: nodes-ca.crt, path: 79/nodes-ca.crt}, {key: server.crt, path: 79/server.crt}, {key: server.key, path: 79/server.key}]}
              - secret: {name: cairn-tls-80, optional: true, items: [{key: clients-ca.crt, path: 80/clients-ca.crt}, {key: node.crt, path: 80/node.crt}, {key: node.key, path: 80/node.key}, {key: nodes-ca.crt, path: 80/nodes-ca.crt}, {key: server.crt, path: 80/server.crt}, {key: server.key, path: 80/server.key}]}
              - secret: {name: cairn-tls-81, optional: true, items: [{key: clients-ca.crt, path: 81/clients-ca.crt}, {key: node.crt, path: 81/node.crt}, {key: node.key, path: 81/node.key}, {key: nodes-ca.crt, path: 81/nodes-ca.crt}, {key: server.crt, path: 81/server.crt}, {key: server.key, path: 81/server.key}]}
              - secret: {name: cairn-tls-82, optional: true, items: [{key: clients-ca.crt, path: 82/clients-ca.crt}, {key: node.crt, path: 82/node.crt}, {key: node.key, path: 82/node.key}, {key: nodes-ca.crt, path: 82/nodes-ca.crt}, {key: server.crt, path: 82/server.crt}, {key: server.key, path: 82/server.key}]}
              - secret: {name: cairn-tls-83, optional: true, items: [{key: clients-ca.crt, path: 83/clients-ca.crt}, {key: node.crt, path: 83/node.crt}, {key: node.key, path: 83/node.key}, {key: nodes-ca.crt, path: 83/nodes-ca.crt}, {key: server.crt, path: 83/server.crt}, {key: server.key, path: 83/server.key}]}
              - secret: {name: cairn-tls-84, optional: true, items: [{key: clients-ca.crt, path: 84/clients-ca.crt}, {key: node.crt, path: 84/node.crt}, {key: node.key, path: 84/node.key}, {key: nodes-ca.crt, path: 84/nodes-ca.crt}, {key: server.crt, path: 84/server.crt}, {key: server.key, path: 84/server.key}]}
              - secret: {name: cairn-tls-85, optional: true, items: [{key: clients-ca.crt, path: 85/clients-ca.crt}, {key: node.crt, path: 85/node.crt}, {key: node.key, path: 85/node.key}, {key: nodes-ca.crt, path: 85/nodes-ca.crt}, {key: server.crt, path: 85/server.crt}, {key: server.key, path: 85/server.key}]}
              - secret: {name: cairn-tls-86, optional: true, items: [{key: clients-ca.crt, path: 86/clients-ca.crt}, {key: node.crt, path: 86/node.crt}, {key: node.key, path: 86/node.key}, {key: nodes-ca.crt, path: 86/nodes-ca.crt}, {key: server.crt, path: 86/server.crt}, {key: server.key, path: 86/server.key}]}
              - secret: {name: cairn-tls-87, optional: true, items: [{key: clients-ca.crt, path: 87/clients-ca.crt}, {key: node.crt, path: 87/node.crt}, {key: node.key, path: 87/node.key}, {key: nodes-ca.crt, path: 87/nodes-ca.crt}, {key: server.crt, path: 87/server.crt}, {key: server.key, path: 87/server.key}]}
              - secret: {name: cairn-tls-88, optional: true, items: [{key: clients-ca.crt, path: 88/clients-ca.crt}, {key: node.crt, path: 88/node.crt}, {key: node.key, path: 88/node.key}, {key: nodes-ca.crt, path: 88/nodes-ca.crt}, {key: server.crt, path: 88/server.crt}, {key: server.key, path: 88/server.key}]}
              - secret: {name: cairn-tls-89, optional: true, items: [{key: clients-ca.crt, path: 89/clients-ca.crt}, {key: node.crt, path: 89/node.crt}, {key: node.key, path: 89/node.key}, {key: nodes-ca.crt, path: 89/nodes-ca.crt}, {key: server.crt, path: 89/server.crt}, {key: server.key, path: 89/server.key}]}
              - secret: {name: cairn-tls-90, optional: true, items: [{key: clients-ca.crt, path: 90/clients-ca.crt}, {key: node.crt, path: 90/node.crt}, {key: node.key, path: 90/node.key}, {key: nodes-ca.crt, path: 90/nodes-ca.crt}, {key: server.crt, path: 90/server.crt}, {key: server.key, path: 90/server.key}]}
              - secret: {name: cairn-tls-91, optional: true, items: [{key: clients-ca.crt, path: 91/clients-ca.crt}, {key: node.crt, path: 91/node.crt}, {key: node.key, path: 91/node.key}, {key: nodes-ca.crt, path: 91/nodes-ca.crt}, {key: server.crt, path: 91/server.crt}, {key: server.key, path: 91/server.key}]}
              - secret: {name: cairn-tls-92, optional: true, items: [{key: clients-ca.crt, path: 92/clients-ca.crt}, {key: node.crt, path: 92/node.crt}, {key: node.key, path: 92/node.key}, {key: nodes-ca.crt, path: 92/nodes-ca.crt}, {key: server.crt, path: 92/server.crt}, {key: server.key, path: 92/server.key}]}
              - secret: {name: cairn-tls-93, optional: true, items: [{key: clients-ca.crt, path: 93/clients-ca.crt}, {key: node.crt, path: 93/node.crt}, {key: node.key, path: 93/node.key}, {key: nodes-ca.crt, path: 93/nodes-ca.crt}, {key: server.crt, path: 93/server.crt}, {key: server.key, path: 93/server.key}]}
              - secret: {name: cairn-tls-94, optional: true, items: [{key: clients-ca.crt, path: 94/clients-ca.crt}, {key: node.crt, path: 94/node.crt}, {key: node.key, path: 94/node.key}, {key: nodes-ca.crt, path: 94/nodes-ca.crt}, {key: server.crt, path: 94/server.crt}, {key: server.key, path: 94/server.key}]}
              - secret: {name: cairn-tls-95, optional: true, items: [{key: clients-ca.crt, path: 95/clients-ca.crt}, {key: node.crt, path: 95/node.crt}, {key: node.key, path: 95/node.key}, {key: nodes-ca.crt, path: 95/nodes-ca.crt}, {key: server.crt, path: 95/server.crt}, {key: server.key, path: 95/server.key}]}
              - secret: {name: cairn-tls-96, optional: true, items: [{key: clients-ca.crt, path: 96/clients-ca.crt}, {key: node.crt, path: 96/node.crt}, {key: node.key, path: 96/node.key}, {key: nodes-ca.crt, path: 96/nodes-ca.crt}, {key: server.crt, path: 96/server.crt}, {key: server.key, path: 96/server.key}]}
              - secret: {name: cairn-tls-97, optional: true, items: [{key: clients-ca.crt, path: 97/clients-ca.crt}, {key: node.crt, path: 97/node.crt}, {key: node.key, path: 97/node.key}, {key: nodes-ca.crt, path: 97/nodes-ca.crt}, {key: server.crt, path: 97/server.crt}, {key: server.key, path: 97/server.key}]}
              - secret: {name: cairn-tls-98, optional: true, items: [{key: clients-ca.crt, path: 98/clients-ca.crt}, {key: node.crt, path: 98/node.crt}, {key: node.key, path: 98/node.key}, {key: nodes-ca.crt, path: 98/nodes-ca.crt}, {key: server.crt, path: 98/server.crt}, {key: server.key, path: 98/server.key}]}
              - secret: {name: cairn-tls-99, optional: true, items: [{key: clients-ca.crt, path: 99/clients-ca.crt}, {key: node.crt, path: 99/node.crt}, {key: node.key, path: 99/node.key}, {key: nodes-ca.crt, path: 99/nodes-ca.crt}, {key: server.crt, path: 99/server.crt}, {key: server.key, path: 99/server.key}]}
              - secret: {name: cairn-tls-100, optional: true, items: [{key: clients-ca.crt, path: 100/clients-ca.crt}, {key: node.crt, path: 100/node.crt}, {key: node.key, path: 100/node.key}, {key: nodes-ca.crt, path: 100/nodes-ca.crt}, {key: server.crt, path: 100/server.crt}, {key: server.key, path: 100/server.key}]}
              - secret: {name: cairn-tls-101, optional: true, items: [{key: clients-ca.crt, path: 101/clients-ca.crt}, {key: node.crt, path: 101/node.crt}, {key: node.key, path: 101/node.key}, {key: nodes-ca.crt, path: 101/nodes-ca.crt}, {key: server.crt, path: 101/server.crt}, {key: server.key, path: 101/server.key}]}
              - secret: {name: cairn-tls-102, optional: true, items: [{key: clients-ca.crt, path: 102/clients-ca.crt}, {key: node.crt, path: 102/node.crt}, {key: node.key, path: 102/node.key}, {key: nodes-ca.crt, path: 102/nodes-ca.crt}, {key: server.crt, path: 102/server.crt}, {key: server.key, path: 102/server.key}]}
              - secret: {name: cairn-tls-103, optional: true, items: [{key: clients-ca.crt, path: 103/clients-ca.crt}, {key: node.crt, path: 103/node.crt}, {key: node.key, path: 103/node.key}, {key: nodes-ca.crt, path: 103/nodes-ca.crt}, {key: server.crt, path: 103/server.crt}, {key: server.key, path: 103/server.key}]}
              - secret: {name: cairn-tls-104, optional: true, items: [{key: clients-ca.crt, path: 104/clients-ca.crt}, {key: node.crt, path: 104/node.crt}, {key: node.key, path: 104/node.key}, {key: nodes-ca.crt, path: 104/nodes-ca.crt}, {key: server.crt, path: 104/server.crt}, {key: server.key, path: 104/server.key}]}
              - secret: {name: cairn-tls-105, optional: true, items: [{key: clients-ca.crt, path: 105/clients-ca.crt}, {key: node.crt, path: 105/node.crt}, {key: node.key, path: 105/node.key}, {key: nodes-ca.crt, path: 105/nodes-ca.crt}, {key: server.crt, path: 105/server.crt}, {key: server.key, path: 105/server.key}]}
              - secret: {name: cairn-tls-106, optional: true, items: [{key: clients-ca.crt, path: 106/clients-ca.crt}, {key: node.crt, path: 106/node.crt}, {key: node.key, path: 106/node.key}, {key: nodes-ca.crt, path: 106/nodes-ca.crt}, {key: server.crt, path: 106/server.crt}, {key: server.key, path: 106/server.key}]}
              - secret: {name: cairn-tls-107, optional: true, items: [{key: clients-ca.crt, path: 107/clients-ca.crt}, {key: node.crt, path: 107/node.crt}, {key: node.key, path: 107/node.key}, {key: nodes-ca.crt, path: 107/nodes-ca.crt}, {key: server.crt, path: 107/server.crt}, {key: server.key, path: 107/server.key}]}
              - secret: {name: cairn-tls-108, optional: true, items: [{key: clients-ca.crt, path: 108/clients-ca.crt}, {key: node.crt, path: 108/node.crt}, {key: node.key, path: 108/node.key}, {key: nodes-ca.crt, path: 108/nodes-ca.crt}, {key: server.crt, path: 108/server.crt}, {key: server.key, path: 108/server.key}]}
              - secret: {name: cairn-tls-109, optional: true, items: [{key: clients-ca.crt, path: 109/clients-ca.crt}, {key: node.crt, path: 109/node.crt}, {key: node.key, path: 109/node.key}, {key: nodes-ca.crt, path: 109/nodes-ca.crt}, {key: server.crt, path: 109/server.crt}, {key: server.key, path: 109/server.key}]}
              - secret: {name: cairn-tls-110, optional: true, items: [{key: clients-ca.crt, path: 110/clients-ca.crt}, {key: node.crt, path: 110/node.crt}, {key: node.key, path: 110/node.key}, {key: nodes-ca.crt, path: 110/nodes-ca.crt}, {key: server.crt, path: 110/server.crt}, {key: server.key, path: 110/server.key}]}
              - secret: {name: cairn-tls-111, optional: true, items: [{key: clients-ca.crt, path: 111/clients-ca.crt}, {key: node.crt, path: 111/node.crt}, {key: node.key, path: 111/node.key}, {key: nodes-ca.crt, path: 111/nodes-ca.crt}, {key: server.crt, path: 111/server.crt}, {key: server.key, path: 111/server.key}]}
              - secret: {name: cairn-tls-112, optional: true, items: [{key: clients-ca.crt, path: 112/clients-ca.crt}, {key: node.crt, path: 112/node.crt}, {key: node.key, path: 112/node.key}, {key: nodes-ca.crt, path: 112/nodes-ca.crt}, {key: server.crt, path: 112/server.crt}, {key: server.key, path: 112/server.key}]}
              - secret: {name: cairn-tls-113, optional: true, items: [{key: clients-ca.crt, path: 113/clients-ca.crt}, {key: node.crt, path: 113/node.crt}, {key: node.key, path: 113/node.key}, {key: nodes-ca.crt, path: 113/nodes-ca.crt}, {key: server.crt, path: 113/server.crt}, {key: server.key, path: 113/server.key}]}
              - secret: {name: cairn-tls-114, optional: true, items: [{key: clients-ca.crt, path: 114/clients-ca.crt}, {key: node.crt, path: 114/node.crt}, {key: node.key, path: 114/node.key}, {key: nodes-ca.crt, path: 114/nodes-ca.crt}, {key: server.crt, path: 114/server.crt}, {key: server.key, path: 114/server.key}]}
              - secret: {name: cairn-tls-115, optional: true, items: [{key: clients-ca.crt, path: 115/clients-ca.crt}, {key: node.crt, path: 115/node.crt}, {key: node.key, path: 115/node.key}, {key: nodes-ca.crt, path: 115/nodes-ca.crt}, {key: server.crt, path: 115/server.crt}, {key: server.key, path: 115/server.key}]}
              - secret: {name: cairn-tls-116, optional: true, items: [{key: clients-ca.crt, path: 116/clients-ca.crt}, {key: node.crt, path: 116/node.crt}, {key: node.key, path: 116/node.key}, {key: nodes-ca.crt, path: 116/nodes-ca.crt}, {key: server.crt, path: 116/server.crt}, {key: server.key, path: 116/server.key}]}
              - secret: {name: cairn-tls-117, optional: true, items: [{key: clients-ca.crt, path: 117/clients-ca.crt}, {key: node.crt, path: 117/node.crt}, {key: node.key, path: 117/node.key}, {key: nodes-ca.crt, path: 117/nodes-ca.crt}, {key: server.crt, path: 117/server.crt}, {key: server.key, path: 117/server.key}]}
              - secret: {name: cairn-tls-118, optional: true, items: [{key: clients-ca.crt, path: 118/clients-ca.crt}, {key: node.crt, path: 118/node.crt}, {key: node.key, path: 118/node.key}, {key: nodes-ca.crt, path: 118/nodes-ca.crt}, {key: server.crt, path: 118/server.crt}, {key: server.key, path: 118/server.key}]}
              - secret: {name: cairn-tls-119, optional: true, items: [{key: clients-ca.crt, path: 119/clients-ca.crt}, {key: node.crt, path: 119/node.crt}, {key: node.key, path: 119/node.key}, {key: nodes-ca.crt, path: 119/nodes-ca.crt}, {key: server.crt, path: 119/server.crt}, {key: server.key, path: 119/server.key}]}
              - secret: {name: cairn-tls-120, optional: true, items: [{key: clients-ca.crt, path: 120/clients-ca.crt}, {key: node.crt, path: 120/node.crt}, {key: node.key, path: 120/node.key}, {key: nodes-ca.crt, path: 120/nodes-ca.crt}, {key: server.crt, path: 120/server.crt}, {key: server.key, path: 120/server.key}]}
              - secret: {name: cairn-tls-121, optional: true, items: [{key: clients-ca.crt, path: 121/clients-ca.crt}, {key: node.crt, path: 121/node.crt}, {key: node.key, path: 121/node.key}, {key: nodes-ca.crt, path: 121/nodes-ca.crt}, {key: server.crt, path: 121/server.crt}, {key: server.key, path: 121/server.key}]}
              - secret: {name: cairn-tls-122, optional: true, items: [{key: clients-ca.crt, path: 122/clients-ca.crt}, {key: node.crt, path: 122/node.crt}, {key: node.key, path: 122/node.key}, {key: nodes-ca.crt, path: 122/nodes-ca.crt}, {key: server.crt, path: 122/server.crt}, {key: server.key, path: 122/server.key}]}
              - secret: {name: cairn-tls-123, optional: true, items: [{key: clients-ca.crt, path: 123/clients-ca.crt}, {key: node.crt, path: 123/node.crt}, {key: node.key, path: 123/node.key}, {key: nodes-ca.crt, path: 123/nodes-ca.crt}, {key: server.crt, path: 123/server.crt}, {key: server.key, path: 123/server.key}]}
              - secret: {name: cairn-tls-124, optional: true, items: [{key: clients-ca.crt, path: 124/clients-ca.crt}, {key: node.crt, path: 124/node.crt}, {key: node.key, path: 124/node.key}, {key: nodes-ca.crt, path: 124/nodes-ca.crt}, {key: server.crt, path: 124/server.crt}, {key: server.key, path: 124/server.key}]}
              - secret: {name: cairn-tls-125, optional: true, items: [{key: clients-ca.crt, path: 125/clients-ca.crt}, {key: node.crt, path: 125/node.crt}, {key: node.key, path: 125/node.key}, {key: nodes-ca.crt, path: 125/nodes-ca.crt}, {key: server.crt, path: 125/server.crt}, {key: server.key, path: 125/server.key}]}
              - secret: {name: cairn-tls-126, optional: true, items: [{key: clients-ca.crt, path: 126/clients-ca.crt}, {key: node.crt, path: 126/node.crt}, {key: node.key, path: 126/node.key}, {key: nodes-ca.crt, path: 126/nodes-ca.crt}, {key: server.crt, path: 126/server.crt}, {key: server.key, path: 126/server.key}]}
              - secret: {name: cairn-tls-127, optional: true, items: [{key: clients-ca.crt, path: 127/clients-ca.crt}, {key: node.crt, path: 127/node.crt}, {key: node.key, path: 127/node.key}, {key: nodes-ca.crt, path: 127/nodes-ca.crt}, {key: server.crt, path: 127/server.crt}, {key: server.key, path: 127/server.key}]}
              - secret: {name: cairn-tls-128, optional: true, items: [{key: clients-ca.crt, path: 128/clients-ca.crt}, {key: node.crt, path: 128/node.crt}, {key: node.key, path: 128/node.key}, {key: nodes-ca.crt, path: 128/nodes-ca.crt}, {key: server.crt, path: 128/server.crt}, {key: server.key, path: 128/server.key}]}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}

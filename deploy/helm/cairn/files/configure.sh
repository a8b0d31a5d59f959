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

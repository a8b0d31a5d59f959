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

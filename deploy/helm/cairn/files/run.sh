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

#!/bin/bash
# The Job that follows each installation and upgrade. It waits for the cluster, sets its bucket, and runs "cairn apply"
# if it has arguments for that.
set -uo pipefail

# shellcheck source-path=SCRIPTDIR source=../common.sh
source /etc/cairn/pod/common.sh
# shellcheck source-path=SCRIPTDIR source=../api.sh
source /etc/cairn/pod/api.sh

readonly admin=/etc/cairn/admin login_limit_s=120
export CAIRN_PROFILE=/dev/shm/profile

# The nodes test a new bucket, so they must already have this release's credentials. Without the Kubernetes API, the Job
# only waits until the cluster answers.
await_rollout() {
    local response
    while response=$(api apis/apps/v1 "statefulsets/$STATEFULSET"); do
        [[ $response = 'HTTP/1.'?' 200'* ]] || return 1
        [[ $response =~ '"spec":{"replicas":'([0-9]+) ]] && local replicas=${BASH_REMATCH[1]}
        [[ $response =~ '"generation":'([0-9]+) ]] && local generation=${BASH_REMATCH[1]}
        if [[ $response = *"\"observedGeneration\":$generation"[!0-9]* &&
            $response = *"\"updatedReplicas\":$replicas"[!0-9]* && $response = *"\"readyReplicas\":$replicas"[!0-9]* ]]; then
            return
        fi
        say_once "waiting until the $replicas pods of $STATEFULSET are up to date and ready"
        sleep 3
    done
}

print_profile() {
    if [ -e /etc/cairn/tls/ca.crt ]; then
        echo "tls_ca_file = $([ -e $admin/ca.crt ] && echo $admin || echo /etc/cairn/tls)/ca.crt"
    fi
    if [ -d $admin ]; then
        admin_value username | sed 's/.*/user = "&"/' && admin_value password | sed 's/.*/password = "&"/'
    fi
}

# A pod creates the administrator shortly after it has become ready.
await_login() {
    local error deadline_s=$((SECONDS + login_limit_s))
    until error=$(cairn node list 2>&1 >/dev/null); do
        say_once "waiting for the cluster: $error"
        [ $SECONDS -lt $deadline_s ] || return 1
        sleep 3
    done
}

fail() {
    say "$*"
    exit 1
}

trap 'exit 143' TERM INT
umask 077
print_profile >"$CAIRN_PROFILE" || exit 1
await_rollout || fail "the StatefulSet $STATEFULSET has been deleted"
await_login || fail "cannot log in: check that admin.secret has the user's current password, and that port 7400 is reachable"
cd /etc/cairn/apply || exit
if [ -e bucket ]; then # in one change, so that no object is written without its encryption
    mapfile -t configs <bucket
    cairn config alter --yes --timeout 2m "${configs[@]}" || exit
fi
if [ $# -gt 0 ]; then
    exec cairn apply --timeout 2m "$@" ./*.yaml
fi

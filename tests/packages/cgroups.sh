# shellcheck shell=bash
# Cgroups for a simulated machine that runs containers, so that it leaves none behind.

cgroups=()

# Exports CGROUPS, for enter_cgroups.
create_cgroups() {
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then # cgroup v2 passes no controllers down from a cgroup with processes
        cgroups=("/sys/fs/cgroup/cairn-test-$$")
    else
        while IFS=: read -r _ controllers path; do
            [ -z "$controllers" ] || cgroups+=("/sys/fs/cgroup/${controllers#name=}${path%/}/cairn-test-$$")
        done </proc/self/cgroup
    fi
    mkdir "${cgroups[@]}"
    export CGROUPS=${cgroups[*]}
}

remove_cgroups() {
    for cgroup in "${cgroups[@]}"; do
        for _ in {1..120}; do # a cgroup is busy until its last process has exited
            find "$cgroup" -depth -type d -delete 2>/dev/null && break
            sleep 0.5
        done
    done
}

delegate_controllers() {
    sed 's/[a-z_]\+/+&/g' "$1/cgroup.controllers" >"$1/cgroup.subtree_control"
}

# enter_cgroups MACHINE: call it before creating the cgroup namespace.
enter_cgroups() {
    for parent in $CGROUPS; do
        if [ -e "$parent/cgroup.controllers" ]; then
            delegate_controllers "$parent"
        fi
        mkdir "$parent/$1"
        if [ -e "$parent/cpuset.cpu_exclusive" ]; then # in cgroup v1, a new cpuset is empty
            for file in cpuset.cpus cpuset.mems; do
                tee "$parent/$file" "$parent/$1/$file" <"$parent/../$file" >/dev/null
            done
        fi
        echo $$ >"$parent/$1/cgroup.procs"
    done
}

# Mounted anew, the cgroup file systems show only this machine's part.
mount_cgroups() {
    [ -e /sys/fs/cgroup/cgroup.controllers ] && version=2 || version=1
    umount --recursive /sys/fs/cgroup
    mount -t sysfs -o ro sysfs /sys
    if [ "$version" = 2 ]; then
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        mkdir /sys/fs/cgroup/system
        echo $$ >/sys/fs/cgroup/system/cgroup.procs
        delegate_controllers /sys/fs/cgroup
    else
        mount -t tmpfs tmpfs /sys/fs/cgroup
        while IFS=: read -r _ controllers _; do
            [ -n "$controllers" ] || continue
            mkdir "/sys/fs/cgroup/${controllers#name=}"
            mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
        done </proc/self/cgroup
    fi
}

# shellcheck shell=bash
# expect STATUS TEXT COMMAND...
expect() {
    local said status=0
    said=$("${@:3}" 2>&1) || status=$?
    if [ $status != "$1" ] || [[ $said != *"$2"* ]]; then
        printf '%s\nshould exit with %s and print "%s", but exits with %s and prints:\n%s\n' "${*:3}" "$1" "$2" $status "$said"
        exit 1
    fi
}

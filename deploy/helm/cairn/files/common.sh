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

#include "node/mirror/mirror_status.h"

#include <stddef.h>

const char *mirror_copy_state_name(enum mirror_copy_state state)
{
    static const char *const names[] = {
        [MIRROR_COPY_STARTING] = "starting", [MIRROR_COPY_FIRST] = "first_copy", [MIRROR_COPY_FOLLOWING] = "following",
        [MIRROR_COPY_PAUSED] = "paused",     [MIRROR_COPY_WAITING] = "waiting",  [MIRROR_COPY_STOPPED] = "stopped",
    };
    return names[state];
}

const char *mirror_cause_name(enum mirror_cause cause)
{
    static const char *const names[] = {
#define X(name, text) text,
        MIRROR_CAUSES(X)
#undef X
    };
    /* The cause may come from a newer node. */
    return (size_t)cause < sizeof names / sizeof names[0] ? names[cause] : "unknown";
}

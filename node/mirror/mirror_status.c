#include "node/mirror/mirror_status.h"

#include <stddef.h>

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

#include "node/daemon/replaced.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "node/service/service_view.h"

#define DELETED " (deleted)" /* proc(5) */

void replaced_check(struct check_hook *hook, struct check *c)
{
    char path[PATH_MAX];
    /* The kernel answers from memory, so a slow disk cannot stall the loop here. */
    ssize_t length = readlink("/proc/self/exe", path, sizeof path) - (ssize_t)strlen(DELETED);

    if (length > 0 && memcmp(path + length, DELETED, strlen(DELETED)) == 0) {
        check_add(c, CHECK_WARNING, "program_old", "restart one node after the other: cairn-rolling-restart --help",
                  "Node %u still runs the older program: its file was replaced after the start",
                  service_self(c->service));
    }
}

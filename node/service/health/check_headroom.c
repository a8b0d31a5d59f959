/* Reports a cluster that is too full to heal the loss of a node. It is only a note, so that deploy gates keep passing.
 */
#include <inttypes.h>
#include <stdio.h>

#include "node/service/balance/service_balance.h"
#include "node/service/health/service_check.h"

#define MB 1000000

void check_headroom(struct check *c)
{
    struct balance_headroom headroom = service_balance_headroom(c->service);
    char others[64] = "";

    if (headroom.nodes == 0) {
        return;
    }
    if (headroom.nodes > 1) {
        (void)snprintf(others, sizeof others, ". Room is also missing for %u other node%s", headroom.nodes - 1,
                       headroom.nodes == 2 ? "" : "s");
    }
    check_add(c, CHECK_NOTE, "no_room_for_node_loss",
              "add a node, enlarge the logs, or lower the retention. For details: cairn cluster what-if",
              "If node %u were lost, self-healing would lack %" PRId64 " MB, and partitions would stay "
              "under-replicated%s",
              headroom.worst_node, (headroom.missing_bytes + MB - 1) / MB, others);
}

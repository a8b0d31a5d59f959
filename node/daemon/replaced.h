/* An upgrade of the package never restarts the node. So "cairn cluster check" has to say that a restart is due. */
#ifndef CAIRN_NODE_REPLACED_H
#define CAIRN_NODE_REPLACED_H

#include "node/service/health/service_check.h"

/* For a check_hook: finds that the file of the running program was replaced or removed. Hub thread. */
void replaced_check(struct check_hook *hook, struct check *c);

#endif

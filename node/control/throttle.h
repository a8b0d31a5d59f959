/* What the throttle of this node's bulk copies means for a new copy. Hub thread. */
#ifndef CAIRN_CONTROL_THROTTLE_H
#define CAIRN_CONTROL_THROTTLE_H

#include "node/control/control.h"

/* For how long the copy of a replica that has left its disk would get nothing. The end of a copy does not wait for the
 * throttle, so the next copy waits until the rate has covered it. */
uint64_t control_throttle_delay_ms(const struct control *c);

#endif

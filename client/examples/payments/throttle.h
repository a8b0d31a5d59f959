/* How many calls the adapter makes at once. */
#ifndef EXAMPLES_THROTTLE_H
#define EXAMPLES_THROTTLE_H

#include "client/examples/common/http.h"

/* Call these for each call to the gateway. @limited: its rate limit applies to this kind of call. */
void throttle_begin(void);
void throttle_end(const struct reply *reply, bool limited);
void throttle_status(struct request *request);

#endif

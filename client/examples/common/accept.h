/* The front door of a system: turns an HTTP request into an event, and answers when the log has it. */
#ifndef EXAMPLES_ACCEPT_H
#define EXAMPLES_ACCEPT_H

#include "client/examples/common/http.h"
#include "client/examples/common/writer.h"

#define ACCEPT_ID_SIZE 32

/* Opens the producer with time limits that suit a caller who waits. */
void accept_init(void);
/* Makes an id from the caller's Idempotency-Key, so that a retry gets the same. Callers with different @scope can use
 * the same keys. If there is no valid key, this answers the request and returns false. */
bool accept_id(struct request *request, const char *prefix, const char *scope, char id[ACCEPT_ID_SIZE]);
/* Publishes @draft in the caller's trace. Answers 202 with the correlation id, or 503 if the outcome is not known. */
void accept_event(struct request *request, struct draft draft);

#endif

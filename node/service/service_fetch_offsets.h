/* A part of a fetch that reads __consumer_offsets. It is an operation of its own, outside the fetch sets. */
#ifndef CAIRN_SERVICE_FETCH_OFFSETS_H
#define CAIRN_SERVICE_FETCH_OFFSETS_H

#include "node/service/service_fetch.h"

/* Allocates part->offsets, and runs @done when part->cursor has the results and is marked as visited. Errors, without
 * @done: ERR_INVALID the partition is named twice, which would let a small request copy a page many times; ERR_NOMEM.
 */
int service_offsets_fetch_submit(struct service_fetch *request, struct service_fetch_part *part,
                                 void (*done)(struct service_fetch *request)) MUST_USE;
/* Stop waiting. @done still runs; keep the request until @cancelled has run, too. */
void service_offsets_fetch_cancel(struct service_fetch_part *part, void (*cancelled)(struct service_fetch *request));
void service_offsets_fetch_free(struct service_offsets_fetch *f); /* NULL is allowed */

#endif

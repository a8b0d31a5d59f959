/* The producer of a simulated worker's results: what client/src/worker.c does around the engine. */
#ifndef CAIRN_SIM_REAL_CLIENT_RESULTS_H
#define CAIRN_SIM_REAL_CLIENT_RESULTS_H

#include "client/src/engine/accum.h"

struct engine_queue;
struct job;
struct real_driver;

struct real_results {
    struct producer_host host;
    struct real_driver *driver;
    struct engine_queue *queue;
    struct producer *producer;
    int refusal;     /* not 0: the worker gets this error for the results that were written */
    bool is_refused; /* the last delivery has had it */

    const char *refusing_topic; /* not NULL: @refusal applies only to this one */
};

void real_results_open(struct real_results *r, struct real_driver *driver, struct engine_queue *queue);
/* Like cairn_job_send(), with a value of at most 10,000 bytes. */
void real_results_send(struct real_results *r, struct job *job, const char *topic, uint32_t size_bytes);
void real_results_close(struct real_results *r); /* before the queue stops */

#endif

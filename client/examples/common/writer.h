/* The program's connection to the cluster, at the setting "bootstrap", and its one producer. */
#ifndef EXAMPLES_WRITER_H
#define EXAMPLES_WRITER_H

#include "client/examples/common/event.h"

#define WAIT_MS 60000 /* for the cluster; then the program dies */
#define EXIT_FENCED 3 /* a newer copy of the program has taken over: do not start this one again */

struct cairn_client *cluster(void);
/* Ends the program unless @code is 0. */
void cluster_check(int code, const struct cairn_error *error);
/* @pairs are names and values, and end with NULL. The caller frees the result. */
struct cairn_options *options_of(const char *const *pairs);

/* Opens the producer with these options. Without this call, the first record opens it with the defaults. With a
 * transactional_id, older copies of the program are fenced and their transactions have ended when this returns. */
void writer_open(const char *const *options);

/* Runs on the loop when a record has its result. @code is 0 if it is durable. */
typedef void (*written_fn)(void *arg, int code);

struct draft {
    const char *topic, *key, *type, *correlation_id;
    int version;               /* 0 means 1 */
    json_t *data;              /* borrowed */
    const struct trace *cause; /* NULL: a new trace begins */
    const char *once_id;       /* for a topic with once.by=header:once-id; NULL: none */
    int64_t deliver_at_ms;     /* for a schedule topic: when its target gets the event; otherwise 0 */
    written_fn written;        /* NULL: the program dies if the record fails */
    void *arg;
};

/* Neither waits for the result. A transactional producer begins a transaction if none is open. */
void publish(const struct draft *draft);
void writer_send(struct cairn_message message, written_fn written, void *arg);

/* Waits until all records are durable. */
void writer_flush(void);
/* Commits the open transaction, with the offsets of @consumer unless that is NULL. */
void writer_commit(struct cairn_consumer *consumer);
void writer_abort(void);

#endif

/* A fetch session of a simulated consumer. It turns a full fetch into an incremental one, and the response back into a
 * full one: a partition that was left out counts as answered like the last time, without records. So the oracles for
 * full fetches also find changes that a session has missed. On top of that, it checks that no partition starves. */
#ifndef CAIRN_SIM_CLIENT_SESSION_H
#define CAIRN_SIM_CLIENT_SESSION_H

#include "tests/sim/workload/client.h"

#define SESSION_PARTS_MAX (CLIENT_TOPICS_MAX * 16)

struct client_session_part {
    struct uuid topic_id;
    uint32_t partition;
    int64_t offset;
    uint32_t max_bytes;
    bool named;                               /* in the last request */
    unsigned passed_over;                     /* responses in a row with records of others, but none of its own */
    Cairn__Native__FetchPartitionResult last; /* without its pointers */
};

struct client_session {
    bool busy;
    uint32_t id;
    int32_t epoch;
    unsigned n;
    struct client_session_part parts[SESSION_PARTS_MAX]; /* in the order of the last full fetch */
};

/* Send the full fetch @m as the session's next one. A partition whose offset is unchanged keeps its old max_bytes,
 * which is written to @m. Like client_request(). */
int client_session_fetch(struct client_session *s, struct client_net *net, unsigned node,
                         const Cairn__Native__FetchRequest *m, uint32_t timeout_ms,
                         void (*on_answer)(void *data, int status, const struct frame *frame), void *data);
void client_session_failed(struct client_session *s);

/* @results (SESSION_PARTS_MAX) gets one result for each partition of the full fetch. Returns the records in the same
 * order; the caller frees them. */
uint8_t *client_session_answered(struct client_session *s, struct oracle *o, const Cairn__Native__FetchResponse *m,
                                 const struct frame *frame, Cairn__Native__FetchPartitionResult **results);

#endif

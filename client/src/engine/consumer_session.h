/* A consumer's fetch sessions (FetchSession in native.proto). A session only shortens requests and responses: the
 * consumer decides as always which partitions to fetch, and the session tells the node what differs from last time.
 *
 * A partition stays in its session until its leader's connection changes. All functions run in the engine, locked. */
#ifndef CAIRN_CLIENT_CONSUMER_SESSION_H
#define CAIRN_CLIENT_CONSUMER_SESSION_H

#include "client/src/engine/consumer.h"
#include "client/src/engine/limits.h"
#include "proto/native/native.pb-c.h"

struct consumer_session {
    struct list link;    /* consumer->sessions */
    struct list members; /* struct consumer_partition */
    unsigned n_members;
    uint64_t conn_serial;
    uint32_t id;
    int32_t epoch;              /* of the next request; 0: it opens the session */
    bool busy;                  /* a fetch is under way */
    bool interrupted;           /* ... and the node was asked to answer it now */
    uint64_t declined_until_ns; /* the node keeps no session: the members are fetched without one until then */
    unsigned n_forgotten;
    struct {
        uint8_t topic_id[16];
        uint32_t partition;
    } forgotten[CONSUMER_REQUEST_PARTITIONS_MAX]; /* the node has them in the session, and must drop them */
};

/* The session in which @p is fetched from @conn. NULL: it is fetched without one. */
struct consumer_session *consumer_session_join(struct consumer_partition *p, const struct conn *conn);
void consumer_session_leave(struct consumer_partition *p); /* does nothing if it is in none */
/* A member wants to be fetched, but a session has one fetch at a time: have the node answer that one now. */
void consumer_session_interrupt(struct consumer_session *s, struct consumer *c, struct conn *conn);

/* @m as it is, with @extra_size bytes for the caller. NULL: no memory. */
struct request *consumer_fetch_request(const Cairn__Native__FetchRequest *m, size_t extra_size);
/* @m names @partitions, which are all that the fetch is for. Returns the request that is sent in its place, which has
 * @extra_size bytes for the caller, or NULL if there is no memory. Changes @m. */
struct request *consumer_session_request(struct consumer_session *s, Cairn__Native__FetchRequest *m,
                                         struct consumer_partition *const *partitions, size_t extra_size);
/* The fetch has ended with @m, or has failed (NULL). May free the session. */
void consumer_session_answered(struct consumer_session *s, const struct consumer *c,
                               const Cairn__Native__FetchResponse *m);
void consumer_sessions_free(struct consumer *c); /* after its partitions */

#endif

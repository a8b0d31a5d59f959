/* The client's first contact. It probes all bootstrap addresses at once, so that a dead one does not delay it, and so
 * that it notices a list that names two clusters. It keeps the first healthy connection, and closes the other probes
 * after their greeting. Calls wait only briefly for these greetings, but a later one from another cluster still stops
 * the client. */
#ifndef CAIRN_CLIENT_BOOTSTRAP_H
#define CAIRN_CLIENT_BOOTSTRAP_H

#include <stdbool.h>
#include <stdint.h>

#include "client/src/engine/limits.h"
#include "proto/base/err.h"

struct conn;
struct engine;

struct bootstrap {
    char first[CLIENT_ADDRESS_SIZE]; /* the address that first named a cluster, */
    uint64_t first_ns;               /* and when */
    bool has_healthy;                /* a healthy node has answered, so the other probes are not kept */
    _Atomic bool has_conflict;       /* for ever; read by any thread, and then @conflict too */
    char conflict[ERRMSG_SIZE];
};

/* Connects to each address that has no connection yet. */
void bootstrap_probe(struct engine *engine);
/* The greeting of @conn names the cluster @id. False: the connection is dropped. */
bool bootstrap_greeted(struct conn *conn, const uint8_t id[16], bool is_sick);
/* True while no call may be sent, because a probe may still find another cluster, or has found one. */
bool bootstrap_holds_calls(struct engine *engine);

#endif

/* The connection of a transactional producer that cannot retry a request after a disconnect, such as kafkajs.
 *
 * A coordinator refuses the connections that are older than its leadership (rule 1 in node/fsm/txn/README.md). If that
 * hits an EndTxn, such a producer never recovers. But it reconnects silently if it finds a connection closed between
 * two requests, so a new coordinator closes those that it would refuse. Safety does not depend on this.
 *
 * A protocol handler embeds it in its session. Hub thread. */
#ifndef CAIRN_SERVICE_TXN_CLIENT_H
#define CAIRN_SERVICE_TXN_CLIENT_H

#include "node/service/service.h"

struct txn_client {
    const struct service_context *ctx; /* the connection's, for its age */
    /* The coordinator on this node would refuse the idle connection. Runs at every tick until @link is removed. */
    void (*outdated)(struct txn_client *client);
    uint64_t coordinator; /* the internal group of the transactional id that it named last */
    uint64_t noted_ms;    /* when it did so */
    struct list link;     /* initialize it, and remove it when the connection ends */
};

/* The connection has named the transactional id @id. */
void service_txn_client_note(struct service *s, struct txn_client *client, const char *id);
/* This node leads the internal group @coordinator, which refuses connections that are older than @age_min. */
void service_txn_clients_check(struct service *s, uint64_t coordinator, uint64_t age_min);

#endif

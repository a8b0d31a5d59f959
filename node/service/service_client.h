/* The clients that are connected to this node, and what TLS says about them. The same rules hold for all doors.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_CLIENT_H
#define CAIRN_SERVICE_CLIENT_H

#include "node/service/service.h"
#include "node/service/service_producer.h"

#define SERVICE_PORT_ADMIN PORTS /* admin.sock */

/* What producer.must_reconnect would do to a client. */
enum client_reaction {
    CLIENT_REFRESHES, /* it loses nothing, and asks for metadata */
    CLIENT_MUST_STAY, /* it would ask too, but this connection cannot be closed without harm */
    CLIENT_UNKNOWN    /* it is not known to survive a disconnect */
};

/* A connection embeds it, and fills in the first three members and @reaction. */
struct service_client {
    unsigned port; /* node/cluster/ports.h, or SERVICE_PORT_ADMIN */
    const struct service_context *ctx;
    struct service_identity *who;
    const struct service_identity *last_user; /* HTTP, where each request logs in: of the last one. Otherwise NULL */
    const char *certificate; /* its name; empty: the client has shown none */
    uint64_t entered_ms;
    struct service_producer producer;
    enum client_reaction (*reaction)(const struct service_client *client); /* only if it has used ctx->producer */
    struct list link; /* the connection initializes it, and removes it when it ends */
};

/* For a client that begins with TLS. NULL: the port does not take it. */
const struct tls_context *service_client_context(const struct service *s, const struct service_client *client);
/* The client speaks plaintext (@tls NULL), or has completed its handshake. Sets its identity, and borrows @tls until the
 * connection ends. False: the connection must be closed for @reason (ERRMSG_SIZE). */
bool service_client_enter(struct service *s, struct service_client *client, const struct tls_session *tls,
                          char *reason) MUST_USE;
/* The connection of a client that has entered is ending. */
void service_client_leave(struct service *s, const struct service_client *client);
/* Whether a client that has entered may stay, now that settings may have changed. */
bool service_client_stays(const struct service *s, const struct service_client *client, char *reason) MUST_USE;
/* Whether @rules still give the client the principal that it has. */
bool service_client_keeps_name(const struct service_client *client, const char *rules);

#endif

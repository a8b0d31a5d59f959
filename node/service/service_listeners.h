/* This node's listeners and what they require of clients, for tools that read a broker's configs, and for HTTP.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_LISTENERS_H
#define CAIRN_SERVICE_LISTENERS_H

#include "node/service/service.h"

struct service_listener {
    const char *name;
    const char *bound;      /* "host:port" */
    const char *advertised; /* likewise */
    bool requires_tls;
    bool requires_login;
};

/* Returns how many there are. The texts live as long as the node. */
uint32_t service_kafka_listeners(const struct service *s, struct service_listener out[METADATA_LISTENERS_MAX]);
bool service_enforces_acls(const struct service *s, const char *listener);
/* @listener, unless another one of this node requires a login or enforces ACLs where @listener does not. Any protocol
 * counts. The name lives as long as the node. */
const char *service_strictest_listener(const struct service *s, const char *listener);

#endif

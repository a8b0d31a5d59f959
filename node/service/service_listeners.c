#include "node/service/service_listeners.h"

#include "node/service/service_guard.h"

uint32_t service_kafka_listeners(const struct service *s, struct service_listener out[METADATA_LISTENERS_MAX])
{
    uint32_t all;
    uint32_t n = 0;
    const struct cluster_listener *listeners = cluster_listeners(service_cluster(s), &all);

    for (uint32_t i = 0; i < all; i++) {
        const struct cluster_port *port = cluster_port(service_cluster(s), i);
        if (listeners[i].kafka) {
            out[n++] = (struct service_listener){.name = listeners[i].name,
                                                 .bound = port->address != NULL ? port->address : listeners[i].address,
                                                 .advertised = listeners[i].address,
                                                 .requires_tls = port->mode == TLS_REQUIRED,
                                                 .requires_login = guard_authentication(s, listeners[i].name) ==
                                                                   AUTHENTICATION_REQUIRED};
        }
    }
    return n;
}

bool service_enforces_acls(const struct service *s, const char *listener)
{
    return guard_authorization(s, listener) == AUTHORIZATION_ENFORCE;
}

static int strictness(const struct service *s, const char *listener)
{
    return 2 * (guard_authentication(s, listener) == AUTHENTICATION_REQUIRED) + service_enforces_acls(s, listener);
}

const char *service_strictest_listener(const struct service *s, const char *listener)
{
    uint32_t n = 0;
    const struct cluster_listener *listeners = cluster_listeners(service_cluster(s), &n);
    int own = strictness(s, listener);

    for (uint32_t i = 0; i < n; i++) {
        int other = strictness(s, listeners[i].name);

        if (other > own && (other & own) == own) {
            listener = listeners[i].name;
            own = other;
        }
    }
    return listener;
}

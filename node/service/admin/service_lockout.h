/* Refuses changes of cluster configs that would lock out a node or a connected client. Each node says which of its
 * clients a change would hit (service_census.h), and the node that got the request decides. Private to node/service. */
#ifndef CAIRN_SERVICE_LOCKOUT_H
#define CAIRN_SERVICE_LOCKOUT_H

#include "node/service/admin/service_census.h"
#include "node/service/service_client.h"
#include "node/service/admin/service_config.h"

/* This node's settings as they would be after the changes. */
struct lockout {
    const struct service *service;
    enum tls_mode tls[PORT_PEERS];
    const char *authentication[PORT_PEERS];
    const char *authorization[PORT_PEERS];
    const char *rules;
    const char *unserved; /* a listener that would take nobody; "": none */
    const char *undecided; /* a listener with listener_policy.is_undecided; "": none */
};

void lockout_init(struct lockout *future, const struct service *s, const Cairn__Native__CensusQuestion *q);
bool lockout_hits(const struct lockout *future, const struct service_client *client);

/* The first node whose certificate another one would refuse, with @text (ERRMSG_SIZE). 0: there is none. */
uint32_t lockout_distrust(Cairn__Native__NodeCensus *const *nodes, uint32_t n, char *text);
bool lockout_possible(const struct service_config *c); /* the nodes must be asked */
/* Errors: ERR_INVALID_CONFIG with c->text. */
int lockout_judge(struct service_config *c, Cairn__Native__NodeCensus *const *nodes, uint32_t n) MUST_USE;

#endif

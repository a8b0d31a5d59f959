/* Nodes probe each other's advertised listeners, because no other traffic shows that clients cannot connect. In each
 * round, a node sends every peer a report with its own listeners and their use, and with the results of its probes of
 * that peer. It probes only addresses from such reports, so a node without probes is never
 * probed. Each node reviews its own listeners (listener_review.h), and gives up its leaderships while one is faulty.
 * Hub thread. */
#ifndef CAIRN_SERVICE_PROBES_H
#define CAIRN_SERVICE_PROBES_H

#include "proto/native/listener_probe.h"

struct service;

/* @accept_pauses counts how often no file descriptor was free for a connection. It may be NULL. */
void service_probes_enable(struct service *s, uint32_t (*accept_pauses)(void));
/* This node is at a limit of its connections, so a probe would be refused or take the place of a client. Its reports
 * name no listeners for a while. */
void service_probes_pause(struct service *s);
/* The listeners of @node, which may be this one, and their faults. Valid until the end of the turn. NULL: that node is
 * down, or one of the two does not take part. */
const Cairn__Native__ListenerReport *service_listener_report(const struct service *s, uint32_t node);

#endif

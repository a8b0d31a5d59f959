/* The connections on which this node sends probes (proto/native/listener_probe.h). Hub thread. */
#ifndef CAIRN_SERVICE_PROBE_CONN_H
#define CAIRN_SERVICE_PROBE_CONN_H

#include "proto/native/listener_probe.h"
#include "raft/env/env.h"

struct probe_conns {
    struct env *env;
    struct uuid cluster;
    void (*done)(struct probe_conns *all, uint32_t node, const char *listener, struct probe_result result);
    struct list items;
};

/* Calls `done` once, perhaps inside the call, unless memory is short or the connections are closed first. */
void probe_conns_start(struct probe_conns *all, const Cairn__Native__ProbedListener *listener);
void probe_conns_expire(struct probe_conns *all);  /* ends the probes that have taken too long */
void probe_conns_close(struct probe_conns *all);   /* @all may be freed at once */
void probe_conns_abandon(struct probe_conns *all); /* the node is gone (simulation) */

#endif

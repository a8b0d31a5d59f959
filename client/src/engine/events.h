/* Events tell the program what no call returns: lost nodes that come back or not, refused questions, trouble in a
 * consumer group. The engine notes them while it works and reports them at the end of its turn. */
#ifndef CAIRN_CLIENT_EVENTS_H
#define CAIRN_CLIENT_EVENTS_H

#include <stdint.h>

#include "client/src/engine/limits.h"
#include "proto/base/err.h"
#include "proto/base/list.h"

struct engine;
struct conn;
struct meta_node;

enum engine_event_kind {
    ENGINE_NODE_LOST = 1,
    ENGINE_NODE_BACK,
    ENGINE_CLUSTER_LOST, /* no node can be reached */
    ENGINE_CLUSTER_BACK,
    ENGINE_METADATA_REFUSED,
    ENGINE_GROUP_TROUBLE,
    ENGINE_TOPIC_MISSING,
    ENGINE_JOB_TROUBLE
};

struct engine_event {
    struct list link; /* engine->events */
    enum engine_event_kind kind;
    int code;
    uint32_t node; /* 0: the event is not about a node */
    char address[CLIENT_ADDRESS_SIZE];
    char name[MEMBERSHIP_ID_MAX + 1]; /* topic or group */
    char text[ERRMSG_SIZE];
};

/* Note an event for the end of the turn. @node and @name may be NULL. Does nothing if io->event is NULL. */
void engine_event_post(struct engine *engine, enum engine_event_kind kind, int code, const struct meta_node *node,
                     const char *name, const char *text);
/* Report all present problems again, for a callback that was just set. */
void engine_events_repeat(struct engine *engine);
/* For engine_turn(): pass the events to io->event(). */
void engine_events_tell(struct engine *engine);
void engine_events_drop(struct engine *engine);

/* For conn.c: a connection to a node is established, or has ended. */
void engine_reached(struct engine *engine, struct meta_node *node);
void engine_unreached(struct engine *engine, struct meta_node *node, int err, const char *text);

#endif

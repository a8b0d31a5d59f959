/* What the schema registry needs of the cluster: a current state, commands, and worker threads. Its requests and
 * answers are in node/registry. */
#ifndef CAIRN_SERVICE_SCHEMA_H
#define CAIRN_SERVICE_SCHEMA_H

#include "node/fsm/schema/registry.h"
#include "node/service/service.h"

#define SERVICE_SCHEMAS_JUDGED_MAX 10000u /* at the same time; more are refused */
#define SERVICE_MATCHINGS_MAX 16u /* requests that wait for their regular expressions; more must try again */

/* The caller embeds it and makes one call at a time. @next ends each of them, never inside the call. After it, the
 * caller must look whether the node is closing. */
struct service_schema {
    void (*next)(struct service_schema *c, int error);
    struct metadata_reply reply; /* of the command */
    /* used by the service */
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
    struct service *service;
    struct list link;
    struct env_work work;
    void (*run)(struct service_schema *c);
};

/* Registers a schema with its id and version for a mirror, whatever mode the subject has. The caller embeds it. */
struct service_schema_import {
    const char *target; /* "/subjects/SUBJECT/versions", escaped */
    const char *body;   /* as in Confluent's API */
    void (*done)(struct service_schema_import *import, const char *error); /* once, perhaps inside the call */
};
/* node/registry parses schemas, and stands above this layer. So the node passes its function in. */
typedef void service_schema_importer(struct service *s, struct service_schema_import *import);
void service_set_schema_importer(struct service *s, service_schema_importer *importer);
void service_import_schema(struct service *s, struct service_schema_import *import);

/* This node's copy. Another request may change it as soon as the loop goes on. */
const struct registry *service_registry(const struct service *s);
uint32_t service_registry_version(const struct service *s); /* the cluster's version */
/* The node is closing: the calls below may not be made any more. */
bool service_is_ending(const struct service *s);
/* Wait until this node knows all that was committed before. Errors: those of cluster_barrier(). */
void service_schema_confirm(struct service *s, const struct service_context *ctx, struct service_schema *c,
                            uint32_t timeout_ms);
/* Errors: those of cluster_propose(); c->reply has the text. ERR_BUSY: judge again, with a current state. */
void service_schema_propose(struct service *s, const struct service_context *ctx, struct service_schema *c,
                            Cairn__Command__MetadataCommand *command, uint32_t timeout_ms);
/* Run @run on a worker thread, one at a time, so that the other threads stay free for readers. It must not touch the
 * registry, only schemas that were acquired. */
void service_schema_work(struct service *s, struct service_schema *c, void (*run)(struct service_schema *c));
/* Whether another request may wait for the worker with regular expressions. If so, call service_matching_leave()
 * afterwards. */
bool service_matching_enter(struct service *s);
void service_matching_leave(struct service *s);
/* Whether another schema may be judged now. If so, call service_schema_leave() afterwards. */
bool service_schema_enter(struct service *s);
void service_schema_leave(struct service *s);
/* Whether schema.registrations.per.second allows another new version now. If so, it is counted. */
bool service_schema_may_register(struct service *s);

#endif

/* The audit log: who changed what, who read records, who was refused, and from where. Each event is a log line and,
 * once the cluster has users or rules, a record of JSON in a topic.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_AUDIT_H
#define CAIRN_SERVICE_AUDIT_H

#include "node/service/service_rights.h"

#define SERVICE_AUDIT_TOPIC METADATA_AUDIT_TOPIC
#define SERVICE_AUDIT_DETAIL_SIZE 512    /* of an event that changed nothing */
#define SERVICE_AUDIT_REQUEST_SIZE 65536 /* of one that did; a longer request is cut */
#define SERVICE_AUDIT_WINDOW_MS 60000    /* equal refusals within this time are counted in one record */
#define SERVICE_AUDIT_DIFFERENT_MAX 100  /* further refusals in that time are only counted */
#define SERVICE_AUDIT_READERS_MAX 49152  /* pairs of a user and a topic that a node remembers in an hour */

/* An administrative call has ended. @detail says what it asked for, without secrets. @error is the name of its first
 * error, or NULL. @effective: all or a part of it has happened, or may have. */
void service_audit(struct service *s, const struct service_context *ctx, const char *detail, const char *error,
                   bool effective);
/* The client has read records of @topic through the HTTP API. Each call is an event. */
void service_audit_read(struct service *s, const struct service_context *ctx, const char *topic);
/* The same for the other protocols, also on I/O threads. It is an event only if @topic has audit.reads, and only the
 * first time that this node serves it to the user in an hour. @topic may be NULL. */
void service_audit_fetch(struct service *s, const struct service_context *ctx, const struct metadata_topic *topic);
/* Whether @topic is the audit log, or has a name that would keep the audit log from being created. */
bool service_audit_owns(const char *topic);

#endif

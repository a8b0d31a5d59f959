/* What administrators do with mirrors: look at a source, change a mirror, and read its status. The messages are in
 * proto/native/mirror_calls.proto.
 *
 * Hub thread. Callbacks may run inside the call that starts the operation. */
#ifndef CAIRN_SERVICE_MIRROR_ADMIN_H
#define CAIRN_SERVICE_MIRROR_ADMIN_H

#include "node/service/service.h"
#include "proto/native/mirror_enums.h"

struct partition_size;

/* ---- changes ---- */

/* A mirror's spec after a request. It borrows from the request and from the metadata, until the next apply. */
struct mirror_edit {
    const struct metadata_mirror *mirror; /* NULL: a new one */
    Cairn__Native__MirrorSpec spec;
    Cairn__Native__MirrorSource source;
    Cairn__Native__MirrorRegistry registry;
    char *excluded_groups[MIRROR_LIST_MAX];
    char *local_configs[MIRROR_LIST_MAX];
    char *patterns[2][MIRROR_PATTERNS_MAX];
};
/* Errors, with @text: ERR_NOT_FOUND, ERR_EXISTS, ERR_INVALID. */
int mirror_edit(const struct service *s, const Cairn__Native__ChangeMirrorRequest *request, struct mirror_edit *out,
                char *text) MUST_USE;

/* The caller zeroes it, sets the first part, and keeps it and the request until @done. The request's secrets are
 * wiped by then. */
struct service_mirror_change {
    Cairn__Native__ChangeMirrorRequest *request;
    void (*done)(struct service_mirror_change *c);
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    Cairn__Native__ChangeMirrorResponse *response; /* may be NULL after an error; the caller frees it */
    /* used by the service */
    struct service *service;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
    bool registry_secrets_stored;
    bool secrets_stored;
};
void service_mirror_change(struct service *s, const struct service_context *ctx, struct service_mirror_change *c);

/* ---- a look at the source ---- */

/* Runs once, unless the node is abandoned. @response is borrowed, and NULL with an error. */
typedef void (*service_mirror_checked)(void *data, int error, const char *text,
                                       const Cairn__Native__CheckMirrorResponse *response);
/* Borrows @request until @done, and wipes its secrets. Fails only if the source gives no list of topics; other problems
 * become notes. */
void service_mirror_check(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__ChangeMirrorRequest *request, service_mirror_checked done, void *data);

/* ---- status ---- */

/* Wire values. */
enum mirror_severity { MIRROR_NOTE = 1, MIRROR_WARNING, MIRROR_ERROR };

/* Add a note to a message that has the list "notes". @topic may be NULL. NULL: out of memory. */
Cairn__Native__MirrorNote *mirror_add_note(void *message, enum mirror_severity severity, const char *code,
                                           const char *topic, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* What the shards have reported of a partition. NULL: this node does not lead it. */
typedef const struct partition_size *(*mirror_led_cb)(const void *data, uint64_t group);

/* This node's part of the status of the mirror @name, or with "" of all mirrors. Topics have only the partitions that
 * it leads. Free the result with message_free(). NULL: out of memory. */
Cairn__Native__DescribeMirrorsResponse *service_mirror_describe(struct service *s, const char *name, mirror_led_cb led,
                                                                const void *data);

#endif

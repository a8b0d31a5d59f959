/* The state of "cairn mirror check", which mirror_check.c and source_check_brokers.c share. */
#ifndef CAIRN_SERVICE_MIRROR_SOURCE_CHECK_H
#define CAIRN_SERVICE_MIRROR_SOURCE_CHECK_H

#include <stdio.h>

#include "node/service/mirror/mirror_admin.h"
#include "node/service/mirror/mirror_rules.h"
#include "node/service/mirror/mirror_source.h"
#include "node/service/mirror/source_support.h"
#include "node/service/service_internal.h"
#include "proto/api/mirror_merge.h"
#include "proto/kafka/messages/describe_acls.h"
#include "proto/kafka/messages/describe_groups.h"
#include "proto/kafka/messages/describe_log_dirs.h"
#include "proto/kafka/messages/list_groups.h"

#define BATCH 100 /* topics or groups in one request */

struct source_topic {
    char name[METADATA_NAME_MAX + 1];
    const struct kafka_metadata_response_topic *metadata;
    bool added;    /* the mirror would create it */
    bool exists;   /* here, outside the mirror. Only the permissions are checked, which a reversal needs */
    int64_t bytes; /* of its leaders' logs */
    int32_t sized; /* partitions that count in @bytes */
};

struct source_check {
    struct service *service;
    struct task *task;
    service_mirror_checked done;
    void *data;
    uint64_t mirror; /* its id; 0: it is only planned */
    Cairn__Native__MirrorSpec *spec;
    Cairn__Native__CheckMirrorResponse *response;
    bool out_of_memory;
    struct mirror_client *client;

    struct source_request metadata; /* its response is kept until the end */
    struct kafka_metadata_request metadata_body;
    int selection_error;
    enum mirror_topic_verdict *verdicts;
    bool matched[MIRROR_PATTERNS_MAX];
    struct source_topic *topics; /* sorted by name */
    size_t n_topics;

    size_t next;    /* topic or group */
    int32_t broker; /* index in the Metadata response */
    bool cluster_forbidden;
    bool skips_group_configs; /* the source has none, or there is a note about them */
    struct source_request request;
    struct source_request groups; /* ListGroups, whose response is kept while its groups are described */
    struct kafka_list_groups_request groups_body;
    union {
        struct kafka_api_versions_request versions;
        struct kafka_describe_configs_request configs;
        struct kafka_describe_log_dirs_request log_dirs;
        struct kafka_describe_groups_request described;
        struct kafka_describe_acls_request security;
        struct topic_probe probe;
    } body;
    struct kafka_describe_configs_request_resource resources[BATCH];
    struct kafka_string group_ids[BATCH];
};

#define NOTE(c, severity, code, topic, ...)                                                                            \
    ((c)->out_of_memory |= (c)->response->n_notes < MIRROR_CHECK_NOTES_MAX &&                                          \
                           mirror_add_note((c)->response, severity, code, topic, __VA_ARGS__) == NULL)

static inline const struct kafka_metadata_response *source_of(const struct source_check *c)
{
    return c->metadata.request.response;
}

static inline bool string_is(struct kafka_string s, const char *text)
{
    return kafka_string_equal(s, kafka_string(text));
}

static inline const char *text_of(struct kafka_string s, char *out, size_t size)
{
    snprintf(out, size, "%.*s", s.length > 0 ? s.length : 0, s.length > 0 ? s.data : "");
    return out;
}

void source_check_send(struct source_check *c, struct source_request *r, int16_t api, const void *body,
                       source_response_cb *cb);
struct source_topic *source_check_topic(const struct source_check *c, struct kafka_string name);
/* Checks broker c->broker and those after it, and then concludes. */
void source_check_broker(struct source_check *c);
void source_check_conclude(struct source_check *c);

#endif

/* What the health checks keep on one node. Hub thread. */
#ifndef CAIRN_SERVICE_HEALTH_INTERNAL_H
#define CAIRN_SERVICE_HEALTH_INTERNAL_H

#include "node/service/health/listener_usage.h"
#include "node/service/service_internal.h"
#include "node/shard/limits/limit_report.h"

#define REFUSALS_MAX 16 /* on a node; the oldest makes room */

/* A producer whose batches a topic with once.by, or a schedule topic, has refused lately. Its own client may hide the
 * reason, so "cairn cluster check" names it. */
struct refusal {
    struct uuid topic_id;
    struct produce_sender sender; /* without the port */
    bool wrong_partition;         /* once.by: otherwise a key or the header is missing */
    bool too_large;               /* see struct produce_refusal */
    uint64_t until_ms;            /* it is reported until then */
    char reason[ERRMSG_SIZE];     /* the last one, quoted */
};

/* What the log has said about rules that have no effect. */
struct rule_log {
    uint64_t revision; /* of the metadata */
    uint64_t next_ms;
    bool not_enforced;
    size_t false_wildcards;
};

struct health_feature {
    struct rule_log rule_log;
    struct check_hook *check_hooks;
    struct service_reporter *reporter; /* NULL: none */
    struct refusal refusals[REFUSALS_MAX];
    struct refusal old_clients[REFUSALS_MAX]; /* without a topic */
    uint64_t first_new_group; /* partitions from this id on were created in the last few seconds; 0: not known */
    uint64_t next_new_group;  /* replaces it at @settle_ms */
    uint64_t settle_ms;
    bool probes_listeners;
    uint32_t (*accept_pauses)(void); /* see service_probes_enable() */
    struct listener_usage usage[METADATA_LISTENERS_MAX];
    uint32_t connections; /* see service_note_connections() */
    uint32_t connections_max;
    struct limit_use http; /* see service_note_http() */
    uint64_t http_until_ms;
    uint64_t limits_due_ms;             /* when the limits are measured for the log again */
    uint8_t limits_logged[LIMIT_KINDS]; /* see measured() */
    uint64_t refusal_logged_ms[16];     /* when a client may be named again, by a hash of its connection */
};

struct check;
void check_rules(struct check *c);
void log_rule_warnings(struct service *s);
void service_report_batch_sender(struct service *s, const struct produce_refusal *r);
void service_report_schedule_sender(struct service *s, const struct produce_refusal *r);

#endif

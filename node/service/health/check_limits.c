#include "node/service/health/check_limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/control/control_limits.h"
#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_mirrors.h"
#include "node/fsm/schema/registry.h"
#include "node/service/admin/service_topic.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/health/health_internal.h"
#include "node/service/queue/service_queue.h"
#include "node/service/task/task.h"

#define LOG_EVERY_MS 10000 /* between two measurements for the log */
#define HTTP_KEPT_MS 60000 /* how long the fullest measurement of HTTP connections counts */

enum limit_level { LIMIT_FAR, LIMIT_NEAR, LIMIT_REACHED };
enum limit_owner {
    OF_CLUSTER,
    OF_NODE,
    OF_HOST,
    OF_PARTITION,
    OF_COORDINATOR,
    OF_GROUP,
    OF_SUBJECT,
    OF_ACCESS,
    OF_TOPIC
};

static const struct limit_row {
    const char *name;
    enum limit_owner owner;
    enum check_severity severity; /* at the limit; before it, at most a warning */
    const char *items;
    const char *fix;
} rows[LIMIT_KINDS] = {
    [LIMIT_NODES] = {"nodes", OF_CLUSTER, CHECK_NOTE, "nodes", "use larger nodes, or a second cluster"},
    [LIMIT_REMOVED_NODES] = {"removed_nodes", OF_CLUSTER, CHECK_WARNING, "removed nodes and replaced disks",
                             "move to a new cluster: cairn mirror create"},
    [LIMIT_TOPICS] = {"topics", OF_CLUSTER, CHECK_WARNING, "topics", "delete unused topics: cairn topic list"},
    [LIMIT_PARTITIONS] = {"partitions", OF_CLUSTER, CHECK_WARNING, "partitions",
                          "delete unused topics: cairn topic list"},
    [LIMIT_PARTITION_MEMORY] = {"partition_memory_bytes", OF_NODE, CHECK_WARNING,
                                "bytes of memory reserved for partitions",
                                "add nodes or memory, or delete unused topics"},
    [LIMIT_DELETED_PARTITIONS] = {"deleted_partitions", OF_CLUSTER, CHECK_NOTE, "partitions that can be undeleted",
                                  "undelete what you need: beyond the limit, the oldest deletions become final"},
    [LIMIT_GROUP_CONFIGS] = {"group_configs", OF_CLUSTER, CHECK_WARNING, "group and cluster configs",
                             "reset the configs of unused groups: cairn config describe"},
    [LIMIT_GROUP_CONFIG_BYTES] = {"group_config_bytes", OF_CLUSTER, CHECK_WARNING, "bytes of group and cluster configs",
                                  "reset the configs of unused groups: cairn config describe"},
    [LIMIT_SCHEMA_BYTES] = {"schema_bytes", OF_CLUSTER, CHECK_WARNING, "bytes of schemas",
                            "delete unused subjects permanently: cairn schema delete"},
    [LIMIT_SUBJECT_VERSIONS] = {"subject_versions", OF_SUBJECT, CHECK_WARNING, "versions",
                                "delete old versions permanently: cairn schema delete"},
    [LIMIT_DEK_KEYS] = {"dek_keys", OF_CLUSTER, CHECK_WARNING, "keys in the DEK registry",
                        "permanently delete the keys that no record needs"},
    [LIMIT_DEK_BYTES] = {"dek_bytes", OF_CLUSTER, CHECK_WARNING, "bytes in the DEK registry",
                         "permanently delete the keys that no record needs"},
    [LIMIT_ACCESS_ITEMS] = {"access_items", OF_ACCESS, CHECK_WARNING, "entries",
                            "remove unused ones; a prefix or a role can replace many ACLs"},
    [LIMIT_MIRRORS] = {"mirrors", OF_CLUSTER, CHECK_NOTE, "mirrors",
                       "delete mirrors that are finished: cairn mirror list"},
    [LIMIT_ERASURE_REQUESTS] = {"erasure_requests", OF_TOPIC, CHECK_WARNING, "waiting requests to erase keys",
                                "see what holds up the round: cairn erase describe"},
    [LIMIT_ERASURE_KEYS] = {"erasure_keys", OF_TOPIC, CHECK_WARNING, "keys waiting to be erased",
                            "see what holds up the round: cairn erase describe"},
    [LIMIT_ERASURE_SPELLINGS] = {"erasure_spellings", OF_TOPIC, CHECK_WARNING, "spellings of keys waiting to be erased",
                                 "see what holds up the round: cairn erase describe"},
    [LIMIT_CONNECTIONS] =
        {"connections", OF_NODE, CHECK_WARNING, "client connections",
         "find their clients with cairn client list, or raise connections.max and the open-files limit"},
    [LIMIT_HTTP_CONNECTIONS] = {"http_connections", OF_NODE, CHECK_WARNING, "HTTP connections",
                                "reuse connections, spread them over more nodes, or raise the open-files limit"},
    [LIMIT_SHARE_SESSIONS] = {"share_sessions", OF_NODE, CHECK_ERROR, "share sessions",
                              "run fewer share consumers, or raise the cluster config group.share.max.share.sessions"},
    [LIMIT_PRODUCER_MEMORY] = {"producer_memory_bytes", OF_NODE, CHECK_ERROR, "bytes of memory in use for producer ids",
                               "reuse producers, lower the cluster config producer.id.expiration.ms, or add memory"},
    [LIMIT_PRODUCERS] = {"producers", OF_PARTITION, CHECK_WARNING, "idempotent producers",
                         "reuse producers, or lower the cluster config producer.id.expiration.ms"},
    [LIMIT_SHARE_GROUPS] = {"share_groups", OF_PARTITION, CHECK_ERROR, "share groups",
                            "delete unused groups: cairn group list"},
    [LIMIT_UNFINISHED_RECORDS] =
        {"unfinished_records", OF_GROUP, CHECK_NOTE, "unfinished records in one partition",
         "find out why they are not finished, or raise the group's share.partition.max.unfinished.records"},
    [LIMIT_TRANSACTIONAL_IDS] = {"transactional_ids", OF_COORDINATOR, CHECK_ERROR, "transactional ids",
                                 "reuse ids, or lower the cluster config transactional.id.expiration.ms"},
    [LIMIT_GROUPS] = {"groups", OF_COORDINATOR, CHECK_ERROR, "groups",
                      "delete unused groups, or set offsets.retention.minutes"},
    [LIMIT_NEW_GROUPS] = {"new_groups", OF_HOST, CHECK_ERROR, "new groups in a coordinator that is nearly full",
                          "reuse group ids, and delete unused groups or set offsets.retention.minutes"},
    [LIMIT_GROUP_MEMBERS] = {"group_members", OF_GROUP, CHECK_NOTE, "members",
                             "run fewer consumers, or raise group.max.size if it is set"},
    [LIMIT_GROUP_OFFSETS] = {"group_offsets", OF_GROUP, CHECK_ERROR, "committed offsets",
                             "delete the offsets of topics that it no longer reads"},
    [LIMIT_STREAMS_TOPOLOGY_BYTES] = {"streams_topology_bytes", OF_COORDINATOR, CHECK_WARNING,
                                      "bytes of Streams topologies",
                                      "delete unused streams groups, or raise memory.max.bytes"},
};

const char *limit_name(enum limit_kind kind)
{
    return rows[kind].name;
}

void service_note_connections(struct service *s, uint32_t open, uint32_t max)
{
    s->health->connections = open;
    s->health->connections_max = max;
}

void service_note_http(struct service *s, uint32_t open, uint32_t max, const char *address)
{
    struct limit_use *use = &s->health->http;

    if (env_now_ms(s->env) >= s->health->http_until_ms || open * use->max >= use->used * max) {
        *use = (struct limit_use){.used = open, .max = max};
        if (address != NULL) {
            (void)snprintf(use->name, sizeof use->name, "%s", address);
        }
        s->health->http_until_ms = env_now_ms(s->env) + HTTP_KEPT_MS;
    }
}

static void note_erasure(const struct metadata_erasure *e, struct limit_report *report)
{
    for (uint32_t i = 0; i < e->n_results; i++) {
        if (!erasure_results_is_first(e, i, e->clean_round)) {
            continue;
        }
        const char *topic = e->results[i]->topic;
        struct erasure_load load = erasure_results_waiting(e, e->results[i]);
        limit_note(report, LIMIT_ERASURE_REQUESTS, load.requests, ERASE_PENDING_REQUESTS_MAX, 0, topic);
        limit_note(report, LIMIT_ERASURE_KEYS, load.keys, ERASE_PENDING_KEYS_MAX, 0, topic);
        limit_note(report, LIMIT_ERASURE_SPELLINGS, load.spellings, ERASE_PENDING_SPELLINGS_MAX, 0, topic);
    }
}

static void note_hub(const struct service *s, struct limit_report *report)
{
    const struct metadata_fsm *m = service_metadata(s);
    const struct registry *registry = metadata_fsm_registry(m);
    uint64_t memory_max_bytes = 0;
    uint64_t memory_bytes = control_partition_memory(service_control(s), &memory_max_bytes);
    const uint64_t uses[LIMIT_KINDS][2] = {
        [LIMIT_NODES] = {metadata_fsm_nodes(m), METADATA_MEMBERS_MAX},
        [LIMIT_REMOVED_NODES] = {metadata_fsm_tombstones(m), METADATA_TOMBSTONES_MAX},
        [LIMIT_TOPICS] = {metadata_fsm_topic_count(m), METADATA_TOPICS_MAX},
        [LIMIT_PARTITIONS] = {metadata_fsm_partition_count(m), CONTROL_PARTITIONS_MAX},
        [LIMIT_PARTITION_MEMORY] = {memory_bytes, memory_max_bytes},
        [LIMIT_DELETED_PARTITIONS] = {metadata_fsm_restorable_partitions(m), CONTROL_RESTORABLE_PARTITIONS_MAX},
        [LIMIT_GROUP_CONFIGS] = {cluster_config_count(m), cluster_config_group_max(m)},
        [LIMIT_GROUP_CONFIG_BYTES] = {cluster_config_bytes(m), CLUSTER_CONFIG_BYTES_MAX},
        [LIMIT_SCHEMA_BYTES] = {registry->bytes, REGISTRY_BYTES_MAX},
        [LIMIT_DEK_KEYS] = {registry->keys.n, REGISTRY_KEYS_MAX},
        [LIMIT_DEK_BYTES] = {registry->keys.size_bytes, REGISTRY_KEYS_MAX_BYTES},
        [LIMIT_MIRRORS] = {metadata_fsm_mirrors(m), MIRRORS_MAX},
        [LIMIT_CONNECTIONS] = {s->health->connections, s->health->connections_max},
        [LIMIT_SHARE_SESSIONS] = {service_share_sessions(s),
                                  (uint64_t)cluster_config_number(m, CLUSTER_CONFIG_SHARE_SESSIONS)},
    };

    for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
        limit_note(report, kind, uses[kind][0], uses[kind][1], 0, NULL);
    }
    limit_note(report, LIMIT_HTTP_CONNECTIONS, env_now_ms(s->env) < s->health->http_until_ms ? s->health->http.used : 0,
               s->health->http.max, 0, s->health->http.name);
    for (const struct registry_subject *subject = registry->subjects; subject != NULL; subject = subject->hh.next) {
        limit_note(report, LIMIT_SUBJECT_VERSIONS, subject->n, REGISTRY_VERSIONS_MAX, 0, subject->name);
    }
    note_erasure(metadata_fsm_erasure(m), report);
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        limit_note(report, LIMIT_ACCESS_ITEMS, metadata_fsm_access(m)->tables[table].n, ACCESS_ITEMS_MAX, 0,
                   cairn__native__access_items__descriptor.fields[table].name);
    }
}

void limits_measure(const struct service_survey *survey, struct limit_report *report)
{
    *report = (struct limit_report){0};
    note_hub(survey->service, report);
    for (uint32_t i = 0; i < survey->n_shards; i++) {
        for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
            const struct limit_use *use = &survey->shards[i].limits.uses[kind];
            limit_note(report, kind, use->used, use->max, use->partition, use->name);
        }
    }
}

static enum limit_level level_of(const struct limit_use *use)
{
    if (use->max == 0 || use->used * 100 < use->max * LIMIT_NEAR_PERCENT) {
        return LIMIT_FAR;
    }
    return use->used < use->max ? LIMIT_NEAR : LIMIT_REACHED;
}

/* The address of a client, if the limit is that of its host and one is known. Otherwise "". */
static const char *client_of(const struct service *s, const struct limit_row *row, const struct limit_use *use)
{
    if (row->owner == OF_HOST) {
        return s->consumer->busy_clients[use->partition];
    }
    return row->owner == OF_NODE ? use->name : "";
}

/* A sentence without its full stop. @text has 2 * ERRMSG_SIZE bytes. */
static void describe(const struct service *s, const struct limit_row *row, const struct limit_use *use, char *text)
{
    static const char *const named[] = {
        [OF_GROUP] = "Group", [OF_SUBJECT] = "Subject", [OF_ACCESS] = "The list of", [OF_TOPIC] = "Topic"};
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), use->partition);
    const char *client = client_of(s, row, use);
    const char *port = strrchr(client, ':');
    char owner[LIMIT_NAME_SIZE + 32] = "The cluster";
    char name[LIMIT_NAME_SIZE];

    if (port != NULL) {
        (void)snprintf(owner, sizeof owner, "On node %u, the client host %.*s", service_self(s), (int)(port - client),
                       client);
    } else if (row->owner == OF_HOST || client[0] != '\0') {
        (void)snprintf(owner, sizeof owner, "On node %u, one client host", service_self(s));
    } else if (row->owner == OF_NODE) {
        (void)snprintf(owner, sizeof owner, "Node %u", service_self(s));
    } else if (row->owner == OF_COORDINATOR) {
        (void)snprintf(owner, sizeof owner, "Coordinator %" PRIu64, use->partition - METADATA_COORDINATOR_GROUP_FIRST);
    } else if (row->owner == OF_PARTITION && p != NULL) {
        (void)snprintf(owner, sizeof owner, "Partition %s/%u", p->topic->name, p->partition);
    } else if (row->owner == OF_PARTITION) {
        (void)snprintf(owner, sizeof owner, "A partition of a deleted topic");
    } else if (row->owner != OF_CLUSTER) {
        (void)snprintf(owner, sizeof owner, "%s %s", named[row->owner], log_quote(name, sizeof name, use->name));
    }
    int n = snprintf(text, (size_t)2 * ERRMSG_SIZE, "%s has %" PRIu64 " %s, and the limit is %" PRIu64, owner,
                     use->used, row->items, use->max);
    const struct producer_source *source = service_top_producer_source(s);
    if (row == &rows[LIMIT_PRODUCER_MEMORY] && source->weight > 0) {
        (void)snprintf(text + n, (size_t)(2 * ERRMSG_SIZE - n),
                       ". Of its recent ids, the most went to host %s, last to client %s", source->host,
                       source->client);
    }
}

void check_limits(struct check *c)
{
    struct limit_report report;
    char text[2 * ERRMSG_SIZE];

    limits_measure(c->survey, &report);
    for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
        const struct limit_row *row = &rows[kind];
        enum limit_level level = level_of(&report.uses[kind]);
        bool is_metadata = row->owner == OF_CLUSTER || row->owner >= OF_SUBJECT;
        if (level != LIMIT_FAR && (c->whole || !is_metadata)) {
            describe(c->service, row, &report.uses[kind], text);
            check_add(c, level == LIMIT_REACHED ? row->severity : MIN(row->severity, CHECK_WARNING), "limit_near",
                      row->fix, "%s", text);
        }
    }
}

/* ---- the log ---- */

struct measurement {
    struct shard_op op;
    struct limit_report report;
};

static void measure_shard(struct shard *shard, struct shard_op *op)
{
    limit_report_shard(shard, &container_of(op, struct measurement, op)->report);
    shard_op_complete(op);
}

/* Each change of a level is logged once, and again when the host becomes known. */
static void measured(struct task *t, void *op)
{
    static const char *const events[] = {"limit_cleared", "limit_near", "limit_reached"};
    struct limit_report *report = &container_of(op, struct measurement, op)->report;
    struct service *s = t->service;
    char text[2 * ERRMSG_SIZE];
    char quoted[2 * ERRMSG_SIZE];

    note_hub(s, report);
    for (enum limit_kind kind = 0; kind < LIMIT_KINDS; kind++) {
        const struct limit_row *row = &rows[kind];
        enum limit_level level = level_of(&report->uses[kind]);
        bool is_named = level != LIMIT_FAR && client_of(s, row, &report->uses[kind])[0] != '\0';
        uint8_t logged = (uint8_t)(2 * level + is_named);
        if (logged == s->health->limits_logged[kind]) {
            continue;
        }
        s->health->limits_logged[kind] = logged;
        if (level == LIMIT_FAR) {
            log_event(s->env->logger, LOG_INFO, events[level], "limit=%s", row->name);
            continue;
        }
        describe(s, row, &report->uses[kind], text);
        log_event(s->env->logger, row->severity == CHECK_NOTE ? LOG_INFO : LOG_WARN, events[level],
                  "limit=%s text=%s fix=\"%s\"", row->name, log_quote(quoted, sizeof quoted, text), row->fix);
    }
    s->health->limits_due_ms = env_now_ms(s->env) + LOG_EVERY_MS;
    task_finish(t);
}

void log_limits(struct service *s)
{
    static const struct task_kind kind = {.size = sizeof(struct measurement)};
    struct task *t = env_now_ms(s->env) >= s->health->limits_due_ms ? task_new(s, &kind) : NULL;

    if (t != NULL) {
        struct measurement *m = t->state;
        s->health->limits_due_ms = env_now_ms(s->env) + (uint64_t)30 * LOG_EVERY_MS; /* in case a shard hangs */
        m->op.run = measure_shard;
        task_on_each_shard(t, &m->op, NULL, measured);
    }
}

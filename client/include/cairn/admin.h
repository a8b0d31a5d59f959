/* Creates, deletes and lists topics, and reads the state of the cluster. Each call waits for its answer. Call from any
 * thread except the client's background thread (so not from a callback).
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_topic_spec spec = {.name = "invoices", .partitions = 6};
 *         struct cairn_topic_list *list = NULL;
 *         struct cairn_client *client = NULL;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_admin_create_topic(client, &spec, 10000, &error);
 *         }
 *         if (rv == 0 || rv == CAIRN_ERR_TOPIC_EXISTS) {
 *             rv = cairn_admin_list_topics(client, 10000, &list, &error);
 *         }
 *         for (size_t i = 0; rv == 0 && i < list->count; i++) {
 *             printf("%s: %u partitions\n", list->topics[i].name, list->topics[i].partition_count);
 *         }
 *         if (rv != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         cairn_topic_list_free(list);
 *         cairn_client_close(client);
 *         return rv == 0 ? 0 : 1;
 *     }
 */
#ifndef CAIRN_ADMIN_H
#define CAIRN_ADMIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cairn/client.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_ID_SIZE 16

struct cairn_setting {
    const char *name;
    const char *value;
};

struct cairn_topic_spec {
    const char *name;
    uint32_t partitions;  /* 0: the cluster's default */
    uint32_t replication; /* 0: the cluster's default */
    const struct cairn_setting *configs;
    size_t config_count;
    bool validate_only; /* only check whether the topic could be created */
};

struct cairn_partition_info {
    uint32_t partition;
    uint32_t leader_node; /* 0: no leader is known */
    uint64_t leader_epoch;
    const uint32_t *replicas;
    size_t replica_count;
    uint32_t preferred_node;
    /* What the leader said a moment ago. -1: it has not answered. */
    int64_t log_start;      /* the first offset that can still be read */
    int64_t high_watermark; /* the offset after the last committed record */
    int64_t bytes;          /* of the records that are kept, before the nodes compress them */
    int64_t oldest_ms; /* when the oldest record was stored, in milliseconds since 1970; -1 also if there is none */
    bool moves;        /* its replicas are being changed: some of @replicas will get its data, or lose it */
    const uint32_t *adding;
    size_t adding_count;
    const uint32_t *removing;
    size_t removing_count;
};

struct cairn_topic_info {
    const char *name;
    uint8_t id[CAIRN_ID_SIZE];
    uint32_t partition_count;
    uint32_t replication;
    const struct cairn_partition_info *partitions; /* NULL in a list */
    const struct cairn_setting *configs;           /* only those that were set; NULL in a list */
    size_t config_count;
    /* With the config once.by: sums over the partitions whose leaders have answered. Sizes are those of one replica. */
    struct {
        uint32_t partitions;
        int64_t values; /* in the window */
        int64_t disk_bytes;
        int64_t memory_bytes;
        int64_t dropped; /* repeats, since the topic was created */
    } once;
};

struct cairn_topic_list {
    const struct cairn_topic_info *topics;
    size_t count;
};

struct cairn_node_info {
    uint32_t node;
    const char *address;
    const char *rack;
    bool alive;
    /* How far its clock is ahead of most nodes' clocks; negative: behind. 0: it agrees, or this is not known. */
    int64_t clock_off_ms;
};

struct cairn_shard_status {
    uint32_t shard;
    uint32_t groups;
    uint32_t leading;
    uint32_t groups_damaged;
    uint64_t log_bytes;
    uint64_t log_bytes_max; /* the node refuses records while log_bytes is above this; 0: no limit */
    /* After how many seconds the log is full, if it grows as fast as in the last 24 hours. 315360000 (ten years): it
     * does not grow, or this is not known yet. */
    uint64_t log_full_in_s;
    uint64_t scrub_pass_bytes; /* what the search for damage reads in its present or last pass; 0: it is off */
    uint64_t scrub_left_bytes;
    uint64_t log_dead_bytes; /* of log_bytes: not needed any more, and freed when the space is wanted */
};

/* The health of the cluster, as the node that answers sees it. The shards are those of this node. */
struct cairn_cluster_status {
    uint8_t cluster_id[CAIRN_ID_SIZE];
    uint32_t node; /* the node that answers */
    const char *node_version;
    uint64_t uptime_ms;
    uint32_t metadata_leader_node; /* 0: no leader is known */
    uint64_t metadata_term;
    const uint32_t *metadata_voters;
    size_t metadata_voter_count;
    const struct cairn_node_info *nodes;
    size_t node_count;
    uint32_t topics;
    uint32_t partitions;
    uint32_t partitions_without_leader;
    const struct cairn_shard_status *shards;
    size_t shard_count;
    uint32_t cluster_version;          /* decides which commands and formats the nodes use */
    uint32_t cluster_version_possible; /* more than cluster_version: an upgrade is not finalized */
};

/* What would happen if a node stopped now. */
struct cairn_drain_info {
    bool drained;
    uint32_t replicas; /* that the node should have */
    uint32_t leading;  /* partitions that it leads, with those that clients never see */
    uint32_t behind;   /* its replicas that still lack records, or whose leader did not answer */
    uint32_t stopping; /* partitions with several replicas that would stop without it */
    uint32_t single;   /* partitions whose only replica it has */
    const char *const *names; /* some of those that would stop, as TOPIC/PARTITION */
    size_t name_count;
    const char *single_names; /* for people: some of those with one replica, each after a blank */
};

/* A topic with records, for which finalizing an upgrade switches on retention or compaction. */
struct cairn_upgrade_topic {
    const char *topic;
    uint64_t expired_records;     /* retention would delete these */
    uint64_t compactable_records; /* compaction would keep only the newest of each key among these */
    uint32_t unknown_partitions;  /* not counted, because their leaders have not answered */
    int64_t retention_ms;         /* -1: no limit */
    int64_t retention_bytes;
};

struct cairn_upgrade_preview {
    uint32_t cluster_version;
    uint32_t cluster_version_possible;
    bool known; /* always true */
    const struct cairn_upgrade_topic *topics;
    size_t topic_count;
};

enum cairn_drain {
    CAIRN_DRAIN_TELL,  /* change nothing */
    CAIRN_DRAIN_BEGIN, /* the node gives all leaderships away, and gets none */
    CAIRN_DRAIN_END,   /* it may lead again */
    /* Like CAIRN_DRAIN_BEGIN, but like CAIRN_DRAIN_TELL while a drain would not make the node safe to stop. */
    CAIRN_DRAIN_BEGIN_IF_SAFE
};

struct cairn_node_state {
    uint32_t node;
    const char *address;
    const char *rack;
    bool alive;
    bool voter; /* of the metadata group */
    bool drained;
    bool leaving;        /* it is being decommissioned */
    bool replacing;      /* it may come back with an empty disk */
    uint64_t missing_ms; /* counted in steps of up to a minute */
    uint32_t replicas;   /* with those that clients never see */
    uint32_t leaders;
    uint32_t version;  /* the newest cluster version that its program knows */
    const char *waits; /* why it cannot be emptied now; "": nothing is in the way */
};

struct cairn_node_list {
    const struct cairn_node_state *nodes;
    size_t count;
    bool stale; /* the metadata group did not answer, so the list may be old */
    /* The rest is set by cairn_admin_change_node(). */
    const char *const *obstacles; /* if there are any, nothing was changed; each names what helps */
    size_t obstacle_count;
    uint32_t lost;                 /* partitions that cannot go on without the node's old disk */
    const char *const *lost_names; /* of some of them, as TOPIC/PARTITION */
    size_t lost_name_count;
    uint64_t bytes; /* of records that a decommission copies; the caller checks that the other nodes have room */
    const char *largest_topic; /* among these */
};

enum cairn_node_change {
    CAIRN_NODE_DECOMMISSION = 1, /* its replicas move away, and then it is removed */
    CAIRN_NODE_DECOMMISSION_CANCEL,
    CAIRN_NODE_REPLACE, /* it may come back with an empty disk, once */
    CAIRN_NODE_REPLACE_CANCEL
};

struct cairn_offsets {
    int64_t log_start;      /* the first offset that can still be read */
    int64_t high_watermark; /* the offset after the last committed record */
};

/* A transactional id of a producer, of libcairn or of Kafka's clients. */
struct cairn_transaction_info {
    const char *id;
    const char *state; /* "Ongoing": a transaction is open; the others are those of Kafka */
    int64_t producer_id;
    int32_t producer_epoch;
    uint32_t coordinator_node;
    uint32_t timeout_ms;           /* a transaction that is open for longer is aborted */
    int64_t open_ms;               /* for how long one has been open; -1: none is */
    const char *const *partitions; /* that it has written to, as TOPIC/PARTITION */
    size_t partition_count;
    const char *const *groups; /* whose offsets it commits */
    size_t group_count;
};

struct cairn_transaction_list {
    const struct cairn_transaction_info *transactions; /* the one that has been open for longest is the first */
    size_t count;
    size_t nodes_silent; /* not 0: ids may be missing. The nodes that did not answer, or 1 during an election */
};

/* An answer of the schema registry. */
struct cairn_registry_answer {
    uint32_t status;  /* of HTTP; 200: the request succeeded */
    const char *body; /* JSON, ends with a NUL */
    size_t body_size;
};

/* Free what the calls below return. NULL is allowed. */
CAIRN_API void cairn_topic_info_free(struct cairn_topic_info *info);
CAIRN_API void cairn_topic_list_free(struct cairn_topic_list *list);
CAIRN_API void cairn_cluster_status_free(struct cairn_cluster_status *status);
CAIRN_API void cairn_registry_answer_free(struct cairn_registry_answer *answer);
CAIRN_API void cairn_node_list_free(struct cairn_node_list *list);
CAIRN_API void cairn_drain_info_free(struct cairn_drain_info *info);
CAIRN_API void cairn_transaction_list_free(struct cairn_transaction_list *list);

/* Errors of all calls: CAIRN_ERR_TIMEOUT (no node answered within @timeout_ms), CAIRN_ERR_NOMEM, and the error with
 * which the node refused the request. Create and delete can also return CAIRN_ERR_UNKNOWN_OUTCOME: the connection
 * broke before the answer came, and the state of the cluster does not show whether this call changed it. */
CAIRN_API int cairn_admin_create_topic(struct cairn_client *client, const struct cairn_topic_spec *spec,
                                       uint32_t timeout_ms, struct cairn_error *error);
/* Sets @configs. An empty value resets a config to its default. The others keep their values. */
CAIRN_API int cairn_admin_alter_topic(struct cairn_client *client, const char *name,
                                      const struct cairn_setting *configs, size_t config_count, uint32_t timeout_ms,
                                      struct cairn_error *error);
CAIRN_API int cairn_admin_delete_topic(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                                       struct cairn_error *error);
CAIRN_API int cairn_admin_describe_topic(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                                         struct cairn_topic_info **info, struct cairn_error *error);
CAIRN_API int cairn_admin_list_topics(struct cairn_client *client, uint32_t timeout_ms, struct cairn_topic_list **list,
                                      struct cairn_error *error);
/* Where a partition should have its replicas. */
struct cairn_partition_goal {
    uint32_t partition;
    const uint32_t *nodes; /* the first one becomes the preferred leader */
    size_t node_count;
    uint32_t replicas; /* without nodes: the cluster chooses so many; 0: a move under way is cancelled */
};
/* Gives partitions of a topic new sets of nodes. Returns when the goals are stored; then the partitions move by
 * themselves, while they are written and read. cairn_admin_describe_topic() shows how far they are. The first goal that is
 * refused is the error, and the others may have been accepted. */
CAIRN_API int cairn_admin_move_partitions(struct cairn_client *client, const char *name,
                                          const struct cairn_partition_goal *goals, size_t goal_count, uint32_t timeout_ms,
                                          struct cairn_error *error);
CAIRN_API int cairn_admin_offsets(struct cairn_client *client, const char *name, int32_t partition, uint32_t timeout_ms,
                                  struct cairn_offsets *offsets, struct cairn_error *error);
/* @offset becomes the offset of the first record whose timestamp is @timestamp_ms (milliseconds since 1970) or later;
 * -1: there is no such record. Times before 1970 are negative, but -6 to -1 are reserved. */
CAIRN_API int cairn_admin_offset_at(struct cairn_client *client, const char *name, int32_t partition,
                                    int64_t timestamp_ms, uint32_t timeout_ms, int64_t *offset,
                                    struct cairn_error *error);
/* Deletes the partition's records with offsets below @before_offset. Errors: CAIRN_ERR_OFFSET_OUT_OF_RANGE (beyond the end),
 * CAIRN_ERR_INVALID_CONFIG (the topic's cleanup.policy lacks "delete"). After a timeout, call it again. */
CAIRN_API int cairn_admin_delete_records(struct cairn_client *client, const char *name, int32_t partition,
                                         int64_t before_offset, uint32_t timeout_ms, struct cairn_error *error);
CAIRN_API int cairn_admin_cluster_status(struct cairn_client *client, uint32_t timeout_ms,
                                         struct cairn_cluster_status **status, struct cairn_error *error);
/* The same, but @node answers. @node is one of cairn_cluster_status.nodes. */
CAIRN_API int cairn_admin_node_status(struct cairn_client *client, const struct cairn_node_info *node,
                                      uint32_t timeout_ms, struct cairn_cluster_status **status,
                                      struct cairn_error *error);
/* Gives a topic more partitions, so that it has @total. Errors: CAIRN_ERR_UNKNOWN_TOPIC, CAIRN_ERR_INVALID_PARTITIONS.
 */
CAIRN_API int cairn_admin_create_partitions(struct cairn_client *client, const char *name, uint32_t total,
                                            uint32_t timeout_ms, struct cairn_error *error);
/* Changes nothing. Fails as cairn_admin_alter_topic() would with @configs, or cairn_admin_create_partitions() with
 * @total, unless that is 0. */
CAIRN_API int cairn_admin_check_topic_change(struct cairn_client *client, const char *name,
                                             const struct cairn_setting *configs, size_t config_count, uint32_t total,
                                             uint32_t timeout_ms, struct cairn_error *error);
/* Also works while the metadata group has no leader. */
CAIRN_API int cairn_admin_list_nodes(struct cairn_client *client, uint32_t timeout_ms, struct cairn_node_list **list,
                                     struct cairn_error *error);
/* Begins the change, unless @dry_run is set or @list has obstacles. Errors: CAIRN_ERR_NOT_FOUND (no such node). */
CAIRN_API int cairn_admin_change_node(struct cairn_client *client, uint32_t node, enum cairn_node_change change,
                                      bool dry_run, uint32_t timeout_ms, struct cairn_node_list **list,
                                      struct cairn_error *error);
/* Drains a node before it is stopped, or ends this. @info tells whether it can be stopped already: when leading and stopping
 * are 0. */
CAIRN_API int cairn_admin_drain_node(struct cairn_client *client, uint32_t node, enum cairn_drain change, uint32_t timeout_ms,
                                     struct cairn_drain_info **info, struct cairn_error *error);
/* Finishes an upgrade. Call this when all nodes run the newer program. The cluster then uses everything that the
 * newer program can do, and no node can go back to the older program. @version (may be NULL) becomes the cluster's
 * version. If that was the newest already, nothing changes. Errors: CAIRN_ERR_VERSION (a node still runs an older
 * program; the text names it), CAIRN_ERR_REFUSED (see cairn_admin_preview_upgrade()). */
CAIRN_API int cairn_admin_finalize_upgrade(struct cairn_client *client, uint32_t timeout_ms, uint32_t *version,
                                           struct cairn_error *error);
/* Tells the versions before and after cairn_admin_finalize_upgrade(), and changes nothing. Only nodes of release 0.8.0
 * can list topics that would lose records, and then refuse to finalize. Later ones lose none by finalizing.
 * Errors: CAIRN_ERR_REFUSED (the cluster requires logins, so its config "authorization" must be set first). */
CAIRN_API int cairn_admin_preview_upgrade(struct cairn_client *client, uint32_t timeout_ms,
                                          struct cairn_upgrade_preview **preview, struct cairn_error *error);
CAIRN_API void cairn_upgrade_preview_free(struct cairn_upgrade_preview *preview); /* NULL is allowed */
/* Like cairn_admin_finalize_upgrade(), but also if retention or compaction then deletes records. */
CAIRN_API int cairn_admin_finalize_upgrade_allow_deletion(struct cairn_client *client, uint32_t timeout_ms,
                                                          uint32_t *version, struct cairn_error *error);
/* Lists the transactional ids. @id: only this one; NULL: all. Errors: CAIRN_ERR_NOT_FOUND (there is no such id). */
CAIRN_API int cairn_admin_list_transactions(struct cairn_client *client, const char *id, uint32_t timeout_ms,
                                            struct cairn_transaction_list **list, struct cairn_error *error);
/* Aborts the open transaction of @id. Its producer gets an error when it goes on with it. Returns when readers of
 * committed records can pass. Errors: CAIRN_ERR_NOT_FOUND, CAIRN_ERR_TRANSACTION_STATE (none is open). */
CAIRN_API int cairn_admin_abort_transaction(struct cairn_client *client, const char *id, uint32_t timeout_ms,
                                            struct cairn_error *error);
/* Ask the schema registry, with the methods and addresses of Confluent's REST API: "GET",
 * "/subjects/orders-value/versions".
 * @body: JSON, or NULL. If the registry refuses the request, this is no error of the call: look at (*answer)->status.
 */
CAIRN_API int cairn_admin_registry(struct cairn_client *client, const char *method, const char *target,
                                   const char *body, uint32_t timeout_ms, struct cairn_registry_answer **answer,
                                   struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif

/* For programs that look after a cluster. The calls wait and fail like those of admin.h.
 *
 *     #include <cairn/operate.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_client *client = NULL;
 *         struct cairn_config_list *list = NULL;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_admin_get_configs(client, 10000, &list, &error);
 *         }
 *         for (size_t i = 0; rv == 0 && i < list->count; i++) {
 *             printf("%s=%s\n", list->configs[i].name, list->configs[i].value);
 *         }
 *         if (rv != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         cairn_config_list_free(list);
 *         cairn_client_close(client);
 *         return rv == 0 ? 0 : 1;
 *     }
 */
#ifndef CAIRN_OPERATE_H
#define CAIRN_OPERATE_H

#include <cairn/admin.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- a partition whose majority is lost for good ---- */

enum cairn_copy_state { CAIRN_COPY_UNREACHABLE, CAIRN_COPY_EMPTY, CAIRN_COPY_DAMAGED, CAIRN_COPY_WHOLE };

/* What a node has of the partition. Of a damaged copy, only the part that can be kept counts. */
struct cairn_copy {
    uint32_t node;
    enum cairn_copy_state state;
    uint64_t entries;   /* the index at which its replicated log ends */
    int64_t end_offset; /* after its last record; -1: not known */
    int64_t time_ms;    /* of its last write; 0: not known */
};

struct cairn_recovery {
    const struct cairn_copy *copies;
    size_t copy_count;
    bool has_majority; /* there is nothing to recover */
    uint32_t node;     /* where the partition goes on, */
    bool empty;        /* ... without any records */
    /* Only for damaged metadata: the topics that are known to be created after the damage. There can be more. */
    uint32_t lost_topic_count;
    const char *lost_topics; /* the names of the first ones, with blanks between them; never NULL */
};

enum cairn_recover_flag {
    CAIRN_RECOVER_ACCEPT_DATA_LOSS = 1, /* without it, the call only tells what would happen */
    CAIRN_RECOVER_EMPTY = 2             /* keep no copy */
};

/* Lets the partition go on with the copy of @node (0: the best one), and deletes all other copies. This can lose
 * acknowledged records. The metadata is partition 0 of "__cluster_metadata". Errors: CAIRN_ERR_UNKNOWN_TOPIC,
 * CAIRN_ERR_REFUSED (it has a majority, the metadata has none, or there is no such copy). */
CAIRN_API int cairn_admin_recover_partition(struct cairn_client *client, const char *topic, uint32_t partition,
                                            uint32_t node, unsigned flags, uint32_t timeout_ms,
                                            struct cairn_recovery **recovery, struct cairn_error *error);
CAIRN_API void cairn_recovery_free(struct cairn_recovery *recovery); /* NULL is allowed */

/* ---- who is connected ---- */

/* Connections to one node that differ only in their port. */
struct cairn_connections {
    const char *listener;
    const char *host;
    const char *client_id; /* any bytes that the client has chosen */
    const char *principal; /* the user */
    const char *proof;     /* "none", "local", "certificate", or a SASL mechanism */
    bool encrypted;
    uint32_t count;
    uint64_t age_ms; /* of the oldest */
};

struct cairn_node_clients {
    uint32_t node;
    const char *addresses; /* of the node's ports, separated by commas */
    bool answered;         /* otherwise its clients are not known */
    const struct cairn_connections *clients;
    size_t count;
    uint32_t unlisted; /* connections that did not fit into the answer */
};

struct cairn_client_list {
    const struct cairn_node_clients *nodes;
    size_t count;
};

/* @node 0: of all nodes. */
CAIRN_API int cairn_admin_list_clients(struct cairn_client *client, uint32_t node, uint32_t timeout_ms,
                                       struct cairn_client_list **list, struct cairn_error *error);
CAIRN_API void cairn_client_list_free(struct cairn_client_list *list); /* NULL is allowed */

/* ---- configs of the whole cluster ---- */

struct cairn_config {
    const char *name; /* a '*' in it stands for the name of a node or a listener */
    const char *value;
    bool is_set; /* otherwise the value is the default */
    const char *value_default;
    const char *help;
};

struct cairn_config_list {
    const struct cairn_config *configs; /* sorted by name */
    size_t count;
    bool stale; /* the metadata group did not answer, so the values may be old */
};

enum cairn_config_flag {
    CAIRN_CONFIG_DRY_RUN = 1, /* only check the changes */
    CAIRN_CONFIG_FORCE = 2    /* also make a change that looks harmful */
};

CAIRN_API int cairn_admin_get_configs(struct cairn_client *client, uint32_t timeout_ms, struct cairn_config_list **list,
                                      struct cairn_error *error);
CAIRN_API void cairn_config_list_free(struct cairn_config_list *list); /* NULL is allowed */
/* Makes all @changes (at most 64), or none. An empty value resets a config to its default. Errors:
 * CAIRN_ERR_INVALID_CONFIG. */
CAIRN_API int cairn_admin_set_configs(struct cairn_client *client, const struct cairn_setting *changes, size_t count,
                                      unsigned flags, uint32_t timeout_ms, struct cairn_error *error);

/* ---- how the cluster is doing ---- */

struct cairn_nodes {
    const uint32_t *ids;
    size_t count;
};

/* Changes whenever a partition gets other replicas, or its topic is created again. */
struct cairn_partition_stamp {
    uint64_t id;
    uint64_t revision;
};

struct cairn_survey_node {
    struct cairn_node_info info;
    bool leaving;  /* it is being decommissioned */
    bool answered; /* only then the rest is known */
    uint64_t log_bytes;
    uint64_t log_bytes_max;
    uint64_t throttle_bytes_per_s; /* 0: it has no throttle */
};

struct cairn_survey_partition {
    const char *topic;
    uint32_t partition;
    struct cairn_partition_stamp stamp;
    uint32_t leader_node;        /* 0: it has none */
    struct cairn_nodes replicas; /* after its move; the preferred leader first */
    struct cairn_nodes origin;   /* before its move */
    /* "": it does not move; "queued", "copying", "paused"; stalled: "target_dead", "no_room", "no_quorum", "throttled",
     * "slow", "disk_hangs" */
    const char *move;
    const char *why; /* the move is stalled; "": it is not */
    const char *fix; /* the command that helps then */
    bool automatic;  /* the cluster began the move, to empty a node */
    bool measured;   /* its leader has answered; only then the rest is known */
    bool under_replicated;
    struct cairn_nodes level; /* whose replicas live and keep up */
    uint64_t bytes;           /* of one replica */
    uint64_t move_bytes;      /* that its move copies */
    uint64_t left_bytes;
    uint64_t bytes_per_s;
};

enum cairn_severity {
    CAIRN_SEVERITY_NOTE = 1,
    CAIRN_SEVERITY_WARNING, /* somebody has to act soon */
    CAIRN_SEVERITY_ERROR    /* clients are harmed now */
};

struct cairn_finding {
    enum cairn_severity severity;
    const char *code; /* for programs, such as "node_down" */
    const char *text;
    const char *fix;          /* the command that mends it */
    uint32_t partition_count; /* how many it concerns */
    const char *partitions;   /* some of them, as TOPIC/PARTITION with blanks between them */
};

struct cairn_survey {
    uint8_t cluster_id[CAIRN_ID_SIZE];
    bool stale; /* the metadata group did not answer */
    const struct cairn_survey_node *nodes;
    size_t node_count;
    const struct cairn_survey_partition *partitions; /* sorted by topic and number */
    size_t partition_count;
    const struct cairn_finding *findings; /* the worst first */
    size_t finding_count;
};

enum cairn_survey_part {
    CAIRN_SURVEY_FINDINGS = 1,
    CAIRN_SURVEY_MOVING = 2,    /* the partitions that move */
    CAIRN_SURVEY_PARTITIONS = 4 /* all, also those of the coordinators */
};

/* Asks every node that is alive for @what, a sum of enum cairn_survey_part. The first node has @timeout_ms, and each
 * other one up to 3 s more. If one of these does not answer, that is a finding and no error. */
CAIRN_API int cairn_admin_survey(struct cairn_client *client, unsigned what, uint32_t timeout_ms,
                                 struct cairn_survey **survey, struct cairn_error *error);
CAIRN_API void cairn_survey_free(struct cairn_survey *survey); /* NULL is allowed */

/* What one node can tell somebody who helps. The texts have no secrets, and do not end with a NUL. */
struct cairn_node_report {
    const void *metrics;
    size_t metrics_size;
    const void *log; /* its newest lines, up to 1 MiB */
    size_t log_size;
    const void *config;
    size_t config_size;
};
CAIRN_API int cairn_admin_node_report(struct cairn_client *client, const struct cairn_node_info *node,
                                      uint32_t timeout_ms, struct cairn_node_report **report,
                                      struct cairn_error *error);
CAIRN_API void cairn_node_report_free(struct cairn_node_report *report); /* NULL is allowed */

/* ---- moving partitions ---- */

#define CAIRN_REPLICAS_MAX 7

struct cairn_move {
    const char *topic;
    uint32_t partition;
    uint32_t nodes[CAIRN_REPLICAS_MAX]; /* the preferred leader first. If the cluster chooses, it fills them in */
    size_t node_count;
    uint32_t replicas;                    /* without nodes: the cluster chooses so many; 0: cancel the present move */
    struct cairn_partition_stamp only_if; /* refuse it if the partition has another stamp by now; zeroed: never */
    /* results */
    struct cairn_error result; /* code 0: it was accepted */
    bool was_moving;           /* it replaces an earlier move */
};

/* Like cairn_admin_move_partitions(), for any topics, and with a result for each move: a refused one is no error of the
 * call. Many moves take several requests, each with @timeout_ms; after an error the first ones may have begun. */
CAIRN_API int cairn_admin_start_moves(struct cairn_client *client, struct cairn_move *moves, size_t count, bool dry_run,
                                      uint32_t timeout_ms, struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif

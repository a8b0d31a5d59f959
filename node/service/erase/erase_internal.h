/* What the files of this folder share. Hub thread. */
#ifndef CAIRN_SERVICE_ERASE_INTERNAL_H
#define CAIRN_SERVICE_ERASE_INTERNAL_H

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/backup/segment_inventory.h"
#include "node/service/erase/service_erase.h"
#include "node/service/service_audit.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "proto/native/census.pb-c.h"

#define ERASURE_STEP(name) CAIRN__NATIVE__ERASURE_STEP__ERASURE_##name
#define ERASE_ACTION(name) CAIRN__NATIVE__ERASE_ACTION__ERASE_##name
#define ERASE_ITEMS_MAX 100
#define ERASE_LISTED_MAX 1000 /* results of requests */
#define ERASE_TIMEOUT_MS 10000

typedef Cairn__Native__ErasurePeerRequest ErasurePeerRequest;
typedef Cairn__Native__ErasurePeerResponse ErasurePeerResponse;

/* A list for a response. It points into itself, so it cannot be copied. */
struct erase_items {
    struct erase_item {
        Cairn__Native__ErasureItem message;
        char kind[24];
        char name[METADATA_NAME_MAX + 16];
        char text[2 * ERRMSG_SIZE];
    } items[ERASE_ITEMS_MAX];
    Cairn__Native__ErasureItem *list[ERASE_ITEMS_MAX];
    size_t n;
    uint32_t omitted;
    uint64_t left_bytes; /* with holds: see EraseResponse */
};

/* The log start that a tiered partition must reach so that none of its segments has a deleted record. */
struct erase_boundary {
    uint64_t group;
    int64_t offset;
    bool is_ahead; /* the log start was inside a segment */
};

/* What one pass of the job has learned. */
struct erase_report {
    struct erase_items holds;
    struct erase_items blocked;
    uint64_t since_ms[ERASURE_EXCEPTED_MAX]; /* of each of these, without a break */
    uint64_t polled_ms;
};

/* The instance of the job. */
struct erase_leader {
    uint64_t seen_index;         /* of the newest round or due_index, ... */
    uint64_t seen_ms;            /* ... and since when */
    uint64_t active_end;         /* the highest that a replica has reported: see struct erase_progress */
    struct erase_report *report; /* of the last pass; NULL: none has ended */
    struct erase_boundary *boundaries;
    size_t n_boundaries;
    uint64_t boundaries_round; /* they were read after this round began; 0: they are incomplete */
};

/* One pass through the job's steps. */
struct erase_pass {
    struct erase_report *report;
    struct erase_items *holds;               /* the report's */
    uint64_t excepted[ERASURE_EXCEPTED_MAX]; /* the round may end without these topics */
    size_t n_excepted;
    struct erase_tally {
        uint64_t clean_round; /* the lowest that a node has reported */
        uint64_t done_round;
        int64_t once_ms;
        uint64_t epochs;
    } first, second;
    struct segment_inventory inventory;
    size_t next_boundary;
    struct partition_tally *partitions; /* these four: erase_results.c */
    size_t n_partitions;
    struct result_tally *results;
    size_t n_results;
};

static inline const struct metadata_erasure *erase_state(const struct service *s)
{
    return metadata_fsm_erasure(service_metadata(s));
}

static inline int64_t erase_deadline_ms(const struct service *s)
{
    return cluster_config_number(service_metadata(s), CLUSTER_CONFIG_ERASE_DEADLINE_MS);
}

/* erase_default.c: the deadline for purged topics and erased keys, while erase.deadline.ms is not set. */
int64_t erase_default_deadline_ms(const struct service *s); /* 0: it does not apply */
int64_t erase_default_round_ms(const struct service *s);    /* when a round for purged topics is due; 0: none is */
bool erase_default_round_is_due(const struct service *s);
/* Since when something has waited to leave the place whose newest complete round is @complete. 0: nothing has. */
int64_t erase_default_since_ms(const struct service *s, const ErasureRound *complete);
int64_t erase_default_bucket_deadline_ms(const struct service *s);

/* erase_status.c */
void erase_items_add(struct erase_items *list, const char *kind, uint32_t node, const char *name, const char *format,
                     ...) __attribute__((format(printf, 5, 6)));
const char *erase_topic_name(const struct service *s, uint64_t group);
void erase_name_held(const struct service *s, Cairn__Native__EraseResponse *status, char *names[ERASURE_HELD_MAX]);
/* Adds the results of @request, or with 0 the newest ones. @status then points into @list and the metadata. */
void erase_list_requests(const struct service *s, uint64_t request, ErasureResult *list[ERASE_LISTED_MAX],
                         Cairn__Native__EraseResponse *status);
/* TOPIC/PARTITION. Returns @out. */
const char *erase_group_name(const struct service *s, uint64_t group, char out[METADATA_NAME_MAX + 16]);

/* erase_job.c. Sets the time of @change, and proposes it. */
void erase_propose(struct task *t, Cairn__Native__ChangeErasure *change, const char *user, task_reply_cb *cb);
/* The same for a step of the job. One that completes @round is audited. @point is for RENEWED. */
void erase_record(struct task *t, Cairn__Native__ErasureStep step, uint64_t round, uint64_t point);

task_reply_cb erase_step_recorded;
/* It comes before the command, so a crash can repeat the record, but not lose it. */
void erase_audit(struct service *s, const char *event, const char *detail);

/* erase_results.c: steps of the job. Partitions forget a request with its counts when @round is clean, so that waits.
 */
task_hook erase_poll_replicas, erase_record_results;
bool erase_awaits_results(struct task *t, uint64_t round);

/* erase_count.c. It does nothing while the node is counting. */
void erase_begin_counting(struct service *s, uint64_t due_index);

/* erase_bucket.c: steps of the job. */
task_hook erase_read_boundaries, erase_follow_backup;

/* erase_node.c */
task_cb erase_handle_round, erase_handle_keys, erase_handle_list, erase_handle_replicas;

/* erase_blocked.c. @is_overdue: open transactions, uploads and missing leaders have had their time. */
struct erase_hold;
struct erase_poll;
void erase_note_blocked_log(struct erase_items *blocked, const struct erase_hold *hold);
void erase_find_blocked(const struct service *s, const struct erase_poll *poll, bool is_overdue,
                        struct erase_items *blocked);
void erase_take_blocked(struct task *t, uint32_t node, const ErasurePeerResponse *response);
/* The same for a response about keys. Their passes need no round, so they can lack room while the round is clean. */
void erase_take_blocked_keys(struct task *t, uint32_t node, const ErasurePeerResponse *response);
/* Those that have stayed blocked for a while. @report may be NULL. */
size_t erase_list_blocked(const struct erase_report *report, const Cairn__Native__ErasureItem **items);
void erase_choose_excepted(struct task *t);
/* Whether a topic that the last round has left out is clean now. */
bool erase_has_recovered(const struct metadata_erasure *e, const struct erase_items *blocked);

/* erase_fit.c */
task_cb erase_handle_fit;

/* erase_topics.c. Errors, with @text: ERR_UNKNOWN_TOPIC, ERR_REFUSED. */
int erase_check_topic(const struct metadata_fsm *m, const char *name, char *text) MUST_USE;
/* Whether the topic of @result has room for its request. Errors, with @text: ERR_REFUSED. */
int erase_check_limits(const struct metadata_fsm *m, const ErasureResult *result, char *text) MUST_USE;
/* Whether one of the request's topics delivers scheduled records to @t. */
bool erase_gets_timers(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                       const struct metadata_topic *t);
bool erase_names_topic(const Cairn__Native__EraseRequest *request, const struct metadata_topic *t);
void erase_find_copies(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                       struct erase_items *copies);
/* Returns the items of @copies, and one for each retry or dead-letter topic that is not in @request. There can be any
 * number of these. They borrow from the metadata. NULL: the task has no memory. */
Cairn__Native__ErasureItem **erase_add_failure_topics(struct task *t, const Cairn__Native__EraseRequest *request,
                                                      const struct erase_items *copies, size_t *n);
void erase_find_standbys(Cairn__Native__NodeCensus *const *nodes, uint32_t n, struct erase_items *copies);

#endif

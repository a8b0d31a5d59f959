/* What the configs of groups mean for their queues. The hub derives a book of rules from the metadata, and shares it
 * with the shards. A book never changes, so any thread may read it. */
#ifndef CAIRN_FSM_QUEUE_RULES_H
#define CAIRN_FSM_QUEUE_RULES_H

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/queue/queue.h"

#define QUEUE_DELAY_MAX_MS 604800000u
#define QUEUE_EXTERNAL_MAX 32
#define QUEUE_START_LATEST (-1)
#define QUEUE_START_EARLIEST (-2)

struct queue_topic {
    char name[CLUSTER_CONFIG_KEY_SIZE]; /* "": the group has none */
    uint64_t *groups;                   /* the Raft group of each partition */
    uint32_t n;                         /* 0: the topic does not exist, or does not allow this use */
};
#define QUEUE_TOPIC_UNUSABLE "the topic %.150s must exist, and have errors.deadletterqueue.group.enable=true"

struct queue_rules {
    char group[QUEUE_NAME_SIZE];
    uint32_t attempts;
    uint32_t backoff_ms;
    uint32_t backoff_max_ms;
    uint32_t lock_ms;
    uint32_t locks_max;
    uint32_t unfinished_max;
    int64_t start; /* of a new queue: QUEUE_START_..., or so many ms ago */
    bool ordered; /* by key, at least */
    bool ordered_by_partition;
    bool committed; /* members get committed records only */
    bool renews;
    bool adaptive; /* deliveries are sized to the member's speed */
    bool copies; /* dead letters have key, value and headers */
    bool retries;
    bool keeps_failures; /* nobody has said what comes after the last attempt, so further ones do */
    bool start_is_unset; /* these two: see DescribeQueuesResponse */
    bool rules_are_unset;
    struct queue_topic failed, retry, dead;
    struct queue_topic *external; /* dead-letter topics that the application writes */
    uint32_t n_external;
    _Atomic uint32_t refs; /* books share the rules that have not changed */
};

/* A partition of GROUP.failed or of a dead-letter topic, in which the leader opens the group's queue by itself. */
struct queue_home {
    uint64_t raft_group;
    uint32_t partition;
    enum queue_kind kind;
    bool stray; /* the topic only has the name GROUP.failed: nothing moves its records */
    const char *group;
    const char *topic;
};

struct queue_stray {
    char group[QUEUE_NAME_SIZE];
    char topic[QUEUE_NAME_SIZE];
};

struct queue_book {
    _Atomic uint32_t refs;
    uint64_t revision; /* of the metadata */
    struct queue_home *homes; /* by Raft group */
    size_t n_homes;
    struct queue_stray *strays; /* the names of the stray homes */
    size_t n_strays;
    struct schedule_routes *schedules;
    struct topic_origins *origins;
    uint32_t n;
    struct queue_rules *rules[]; /* by name; the first has the name "", and is for groups without configs */
};

/* @old, unless it is NULL, is a book of an earlier revision, whose unchanged rules are reused. NULL: out of memory. */
struct queue_book *queue_book_new(const struct metadata_fsm *m, const struct queue_book *old) MUST_USE;
struct queue_book *queue_book_acquire(struct queue_book *book);
void queue_book_release(struct queue_book *book);                                            /* NULL is allowed */
const struct queue_rules *queue_book_find(const struct queue_book *book, const char *group); /* never NULL */
/* Those of @raft_group, one after the other, because groups may share a dead-letter topic. NULL begins and ends. */
const struct queue_home *queue_book_next_home(const struct queue_book *book, uint64_t raft_group,
                                              const struct queue_home *previous);
bool queue_book_equal(const struct queue_book *a, const struct queue_book *b); /* in their rules and homes */
bool queue_rules_equal(const struct queue_rules *a, const struct queue_rules *b);
bool queue_is_external(const struct queue_rules *rules, const char *topic);
bool queue_next_name(const char **list, char name[CLUSTER_CONFIG_KEY_SIZE]); /* of a list with commas; false: no more */

/* The topic @name, if it exists and its owner allows nodes to use it for retries and dead letters. Otherwise NULL. */
const struct metadata_topic *queue_usable_topic(const struct metadata_fsm *m, const char *name);
const struct metadata_topic *queue_retry_topic(const struct metadata_fsm *m, const char *group); /* the same: GROUP.retry */

enum unfinished_hold queue_unfinished_hold(const struct metadata_topic *t);

/* The first topic after @previous that has a name like GROUP.failed. NULL begins and ends. */
const struct metadata_topic *queue_next_failed_topic(const struct metadata_fsm *m, const struct metadata_topic *previous);

/* The delay after so many failed @attempts, which are at least 1. */
uint32_t queue_backoff_ms(const struct queue_rules *rules, uint32_t attempts);
/* How many records a fetch of @wanted may have if one of them has failed so often. */
uint32_t queue_company(const struct queue_rules *rules, uint32_t attempts, uint32_t wanted);

static inline bool queue_is_config(enum cluster_config id)
{
    return id >= CLUSTER_CONFIG_QUEUE_RETRIES && id <= CLUSTER_CONFIG_QUEUE_DEAD_COPIES;
}
/* The value that counts for @group: its own, that of retries.enable, or the default. It may be written to @room. */
const char *queue_config(const struct metadata_fsm *m, enum cluster_config id, const char *group,
                         char room[CLUSTER_CONFIG_KEY_SIZE]);
/* What the row of a config cannot check. Errors, with @text: ERR_INVALID_CONFIG. */
int queue_config_check(const struct metadata_fsm *m, enum cluster_config id, const char *group, const char *value,
                       char *text) MUST_USE;
/* Whether there can be a topic GROUP.failed. Errors: as above. */
int queue_check_retry_names(const char *group, char *text) MUST_USE;

#endif

/* The inside of the copier. README.md explains how its files work together. */
#ifndef CAIRN_MIRROR_COPIER_INTERNAL_H
#define CAIRN_MIRROR_COPIER_INTERNAL_H

#include "node/mirror/copier_progress.h"
#include "node/mirror/mirror_copier.h"
#include "node/shard/mirror/partition_copy.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"

#define COPIER_RETRY_MS 100        /* after a failure that usually passes at once */
#define COPIER_SLOW_RETRY_MS 1000  /* after one that needs an operator */
#define COPIER_FETCHES_IN_FLIGHT 4 /* responses of one broker that may wait for their replication */
#define COPIER_FETCH_LANE 1
#define COPIER_METADATA_LANE 2
#define COPIER_SOLO_LANE 3 /* the first of COPIER_SOLO_LANES */
#define COPIER_SOLO_LANES 4

/* The special timestamps of ListOffsets. */
enum copy_position { POSITION_LOCAL_START = -4 /* KIP-405 */, POSITION_START = -2, POSITION_END = -1 };

/* Whatever goes wrong, a partition returns to PHASE_IDLE and goes through all phases again. */
enum copy_phase {
    PHASE_IDLE,        /* in copier.idle, until its ops have ended and its retry time has come */
    PHASE_LOCAL,       /* an op reads its replicated state, or prepares it */
    PHASE_FIND_LEADER, /* it waits for the source's metadata */
    PHASE_CHECK,       /* with a fetcher: OffsetForLeaderEpoch shows whether the source has truncated */
    PHASE_FIND_START,  /* with a fetcher: ListOffsets shows why a Fetch was out of range or empty */
    PHASE_FETCH,       /* with a fetcher: it is being copied */
    PHASE_RESTING      /* it is paused or stopped, or there is no client */
};

struct copy_topic {
    struct mirror_copier *copier;
    struct uuid id;
    struct uuid source_id;
    char name[METADATA_NAME_MAX + 1];
    int64_t tombstone_ms;        /* delete.retention.ms, the shorter of the next two; -1: it is not compacted */
    int64_t own_tombstone_ms;    /* as discovery has copied it */
    int64_t source_tombstone_ms; /* as the copier has read it */
    int64_t erased_ms;           /* when this cluster last accepted an erasure; 0: never */
    int64_t complete_ms;         /* see struct topic_mirroring */
    bool follows_log_start;
    bool deduplicates; /* by once.by */
    bool promoting;    /* a new log start does not wait, because the copy may end at any time */
    bool wants_metadata;
    bool seen; /* in this tick */
    uint32_t n_partitions;
    struct copy_partition **partitions; /* NULL for those that this node does not lead */
    UT_hash_handle by_name;
    UT_hash_handle by_source_id;
};

struct copy_partition {
    struct copy_topic *topic;
    uint32_t index;
    uint64_t group;
    enum copy_phase phase;
    struct list link; /* in copier.idle, or in its fetcher's list for the phase */
    uint64_t retry_ms;
    struct list ops; /* struct copy_op, oldest first */

    /* here */
    uint64_t term;
    int64_t log_start;
    int64_t end;                /* committed; -1: not known */
    int64_t next;               /* the end with the ops under way */
    struct follow_state follow; /* with the ops under way */
    bool first_copy_done;       /* committed */
    uint64_t probe_due_ms;      /* while the log is full, no fetch is sent before this time */
    uint64_t log_start_due_ms;  /* no new log start is proposed before this time */

    /* at the source */
    int32_t leader;    /* -1: not known */
    bool is_looked_up; /* in PHASE_FIND_LEADER: it has waited since before the request that is under way */
    int32_t leader_epoch;
    int32_t checked_epoch; /* batches up to this epoch are known to continue ours */
    bool out_of_range;     /* the last Fetch said so */
    int64_t source_start;  /* -1: not known */
    bool start_doubted;    /* a Fetch response has contradicted ListOffsets about it */
    int64_t source_end;
    struct fetcher *fetcher;
    bool asked;                /* the source has got the request for this phase, or the present fetch offset */
    bool answered;             /* a Fetch response has named it since it joined the fetcher */
    uint64_t answered_ms;      /* then: when @source_end was last known to be right */
    int64_t unverified_end;    /* tombstones for the records before it may have been removed unnoticed; 0: no */
    struct list changed_link;  /* in fetcher.changed */
    enum copy_position listed; /* what PHASE_FIND_START asks for */

    /* if it gets no records (copier_stall.c) */
    uint64_t served_ms; /* when it last got some, or joined its fetcher */
    uint64_t behind_ms; /* when the source's end last moved beyond @next */
    uint64_t moved_ms;  /* when @end last moved, or the mirror was last seen paused */
    bool held_back;     /* by compaction here */
    struct copy_solo {
        bool on;             /* it is fetched alone, on a connection that may wait long */
        int64_t local_start; /* the source reads the offsets before it from tiered storage */
        bool may_tier;       /* the broker knows about Kafka's tiered storage */
        uint32_t probes;     /* in a row have shown that the source has no batch ... */
        int64_t empty_end;   /* ... before this end */
        uint64_t due_ms;     /* no Fetch before this time */
    } solo;

    /* at a lost segment of the source (copier_outcomes.c) */
    int64_t wanted_outcomes;        /* it is fetched alone, to learn them for this offset; 0: it is not */
    struct copy_outcomes *outcomes; /* for the next op with batches; may be NULL */

    /* for people */
    enum mirror_cause cause;
    char *reason;
    uint64_t trouble_ms; /* since when it has a cause */
    uint64_t led_ms;     /* since when this node copies it */
    struct progress progress;
    struct copy_count {
        uint64_t records;
        uint64_t bytes;
    } copied, copied_before, per_s;
};

struct copy_op {
    struct partition_copy copy;
    struct mirror_copier *copier;
    struct list link;                 /* in copier.running, then in copier.returned */
    struct copy_partition *partition; /* NULL: this node does not copy it any more */
    struct list partition_link;
    struct fetcher *charged; /* whose bytes in flight include it; NULL: nobody's */
    uint64_t cost_bytes;     /* the memory that it takes until its batches are committed */
    uint64_t submitted_ms;
};

/* Asks one broker of the source for the partitions that it leads, one request at a time. */
struct fetcher {
    struct mirror_copier *copier;
    struct list link;
    int32_t broker;
    uint32_t lane;        /* from COPIER_SOLO_LANE on, each Fetch names one partition and has no session */
    struct list checking; /* struct copy_partition, by phase */
    struct list starting;
    struct list fetching; /* the one that has waited longest for records is first */
    struct list changed;  /* those of @fetching that the next incremental Fetch must name */
    uint32_t n_partitions;
    uint64_t connection; /* on which the partitions were checked; 0: none yet */
    int32_t session_id;  /* KIP-227; 0: none */
    int32_t session_epoch;
    bool session_outdated; /* a partition has left, so the next Fetch is a full one */
    uint64_t bytes_in_flight;
    uint64_t sent_ms;
    uint64_t heard_ms;     /* when the last Fetch that was answered in full was sent */
    uint64_t resume_ms;    /* no Fetch before this time */
    uint64_t passed_ms;    /* a partition that has waited for records since before this time has missed its turn */
    uint64_t records_ms;   /* when a response last had records */
    uint64_t throttled_ms; /* when the source's quota last applied */
    struct mirror_request request;
    struct arena arena; /* of the request's body */
    union {
        struct kafka_fetch_request fetch;
        struct kafka_offset_for_leader_epoch_request check;
        struct kafka_list_offsets_request start;
    } body;
};

struct mirror_copier {
    struct env *env;
    struct cluster *cluster;
    struct mirror_client *client;
    char problem[ERRMSG_SIZE]; /* why there is no client */
    char name[MIRROR_NAME_MAX + 1];
    bool paused;
    bool stopped;
    void (*stopped_cb)(void *data); /* when @running is empty */
    void *stopped_data;
    bool fetches_by_name; /* a topic has no id at the source */
    struct copy_topic *by_name;
    struct copy_topic *by_source_id;
    struct list idle; /* struct copy_partition */
    struct list fetchers;
    uint32_t n_fetchers;
    struct list running; /* struct copy_op */
    struct list returned;
    struct timer turn;
    uint64_t idle_due_ms; /* when @idle is looked through again */

    uint64_t memory_bytes;     /* for responses under way, and for those that wait for their replication */
    uint64_t bytes_per_second; /* this node's share of the rate limit; 0: no limit */
    uint64_t paid_until_ns;    /* by the rate limit */

    struct mirror_request metadata; /* first for @configs_body, if that names a topic */
    struct kafka_describe_configs_request configs_body;
    struct kafka_metadata_request metadata_body;
    struct arena metadata_arena;
    bool wants_metadata;
    uint64_t metadata_sent_ms;
    uint64_t metadata_all_ms; /* when it was last asked for all topics */

    uint64_t rates_ms;  /* when the rates were last computed */
    uint64_t logged_ms; /* when a waiting partition was last logged */
};

/* Runs the copier's next steps after @delay_ms at the latest. */
static inline void copier_wake(struct mirror_copier *c, uint64_t delay_ms)
{
    if (!c->stopped && (!timer_active(&c->turn) || env_now_ns(c->env) + delay_ms * 1000000 < c->turn.deadline_ns)) {
        env_timer_start(c->env, &c->turn, delay_ms);
    }
}

static inline bool fetcher_is_solo(const struct fetcher *f)
{
    return f->lane >= COPIER_SOLO_LANE;
}

/* copier_partition.c */
struct copy_topic *copier_topic_named(const struct mirror_copier *c, struct kafka_string name);
struct copy_partition *copier_partition(const struct copy_topic *t, int32_t index); /* NULL is allowed, and returned */
void copier_leave_fetcher(struct copy_partition *p);
void copier_enter(struct copy_partition *p, enum copy_phase phase); /* one of the fetcher's phases */
void copier_must_ask(struct copy_partition *p);                     /* its fetch offset has changed */
void copier_restart(struct copy_partition *p, uint64_t delay_ms);
/* Restarts it with a cause. The stops from MIRROR_CAUSE_TRUNCATED on end its attempts. */
void copier_trouble(struct copy_partition *p, enum mirror_cause cause, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void copier_request_failed(struct copy_partition *p, const struct mirror_request *r);
void copier_source_error(struct copy_partition *p, const char *api, int16_t code);
void copier_clear_trouble(struct copy_partition *p);
bool copier_is_stopped(const struct copy_partition *p);

/* copier_append.c */
void copier_read_local(struct copy_partition *p);
int64_t copier_fetch_offset(const struct copy_partition *p);
/* False: the response had no new records for it. */
bool copier_take_records(struct copy_partition *p, const struct kafka_fetch_response_partition *in, struct buf *frame);
/* The source has no batch before its end. @stable: it has no open transaction either. */
void copier_skip_to_source_end(struct copy_partition *p, bool stable);
void copier_update_progress(struct copy_partition *p);
uint64_t copier_note_interval_ms(const struct copy_topic *t);
void copier_note_if_due(struct copy_partition *p);
void copier_op_free(struct copy_op *op);
void copier_op_uncharge(struct copy_op *op);
void copier_op_returned(struct copy_op *op);

/* copier_leaders.c */
void copier_find_leader(struct copy_partition *p);
void copier_refresh_metadata(struct mirror_copier *c);

/* copier_tombstones.c */
void copier_choose_tombstone_ms(struct copy_topic *t);
int copier_list_configs(struct mirror_copier *c) MUST_USE; /* of the topics in metadata_body. Errors: ERR_NOMEM */
void copier_take_configs(struct mirror_copier *c, const struct kafka_describe_configs_response *m);

/* copier_stall.c */
void copier_go_solo_if_passed_over(struct copy_partition *p);
struct copy_partition *fetcher_next_solo(struct fetcher *f); /* NULL: none is due; the copier wakes when one is */
void copier_adapt_solo_fetch(const struct copy_partition *p, struct kafka_fetch_request *m); /* it names only @p */
void copier_solo_fetched(struct copy_partition *p, const struct kafka_fetch_response_partition *in, bool got_records);
/* False: it makes progress, or has nothing to copy. */
bool copier_explain_stall(const struct copy_partition *p, char *reason, size_t size);

/* copier_outcomes.c */
void copier_want_outcomes(struct copy_partition *p, int64_t offset); /* restarts it; with @offset 0, that is all */
void copier_stop_without_outcomes(struct copy_partition *p, const char *why);
void copier_adapt_outcomes_fetch(const struct copy_partition *p, struct kafka_fetch_request *m); /* it names only @p */
void copier_take_outcomes(struct copy_partition *p, const struct kafka_fetch_response_partition *in);

/* copier_fetcher.c */
void fetcher_add(struct copy_partition *p);
void fetcher_run(struct fetcher *f);
void fetcher_free(struct fetcher *f);

/* copier_requests.c: these fill f->body and mark the partitions as asked. Errors: ERR_NOMEM. */
int fetcher_build_check(struct fetcher *f) MUST_USE;
int fetcher_build_start(struct fetcher *f) MUST_USE;
int fetcher_build_fetch(struct fetcher *f, uint32_t max_bytes) MUST_USE;

#endif

/* Fetch records from many partitions. On the hub or an I/O thread. */
#ifndef CAIRN_SERVICE_FETCH_H
#define CAIRN_SERVICE_FETCH_H

#include "node/service/service.h"
#include "node/shard/partition/fetch_set.h"

#define SERVICE_RACK_SIZE sizeof(((struct metadata_node *)NULL)->rack)

struct fetch_session;
struct service_offsets_fetch;

#define FETCH_ERROR_PAUSE_MS 100u /* keeps clients from repeating a failed fetch in a tight loop */

struct service_fetch_part {
    struct fetch_cursor cursor; /* the caller sets offset, max_bytes and leader_epoch; it also holds the results */
    struct uuid topic_id;       /* set by the caller, or a result if the topic is given by name */
    const char *topic;          /* NULL: by id. Not NUL-terminated; borrowed until @done returns */
    uint32_t topic_size;
    uint32_t partition;
    bool topic_unknown; /* with ERR_UNKNOWN_TOPIC: the whole topic is missing, not only this partition */
    struct service_offsets_fetch *offsets; /* NULL unless it reads __consumer_offsets */
};

/* The parts of a fetch that are on one shard. */
struct service_fetch_shard {
    struct fetch_set set;
    struct service_fetch *request;
    struct fetch_cursor *last; /* of set.changed */
    uint32_t index;            /* of the shard */
    uint32_t parts;            /* that a session has in the set */
    bool under_way;
};

struct service_fetch {
    /* set by the caller */
    void (*done)(struct service_fetch *f); /* the request then belongs to the caller, until service_fetch_free() */
    void *data;
    uint32_t max_wait_ms;
    uint32_t min_bytes; /* 0 means 1 */
    bool stable;        /* see struct partition_fetch */
    bool drop_aborted;
    char rack[SERVICE_RACK_SIZE]; /* of the client: service_fetch_set_rack() */
    bool any_replica;             /* this node serves its replicas, whatever the racks are */
    int refusal;                  /* every part that the client may read gets this error */
    bool repeats_errors;          /* the client does not back off, so a response without records is delayed */
    struct list link;             /* for the caller's use */
    /* The partitions of the request. In @done they are those of the response, which in a session may be others. */
    struct service_fetch_part *parts;
    uint32_t n;
    uint32_t session_id; /* a result: see service_fetch_in_session() */
    /* the service's */
    struct service *service;
    const struct service_context *ctx;
    struct fetch_limits limits;
    struct service_fetch_shard *shards;       /* one for each shard */
    struct fetch_session *session;            /* NULL: none. Otherwise it owns @shards */
    void (*collect)(struct service_fetch *f); /* of the session: puts the shards' results into @parts */
    uint32_t first;        /* the part whose records come first if there is not enough room for all */
    uint32_t pending;      /* operations and cancellations under way, plus one while they are being submitted */
    uint64_t coordinators; /* a bit for each partition of __consumer_offsets among the parts */
    bool cancelling;
    bool urgent; /* the answer makes no pause */
    struct timer timer;
};

struct service_fetch *service_fetch_new(uint32_t parts) MUST_USE; /* NULL: out of memory */
void service_fetch_free(struct service_fetch *f); /* releases the entries that it holds; not while it is under way */
/* The client's rack (KIP-392). A name that no node can have counts as none. */
void service_fetch_set_rack(struct service_fetch *f, const char *rack, size_t size);
/* Answers as soon as the partitions together have min_bytes, one partition has an error or has used up its share, or
 * max_wait_ms has passed. */
void service_fetch(struct service *s, const struct service_context *ctx, struct service_fetch *f);
/* Answer soon, with what was found so far. */
void service_fetch_cancel(struct service_fetch *f);
void service_fetch_drop_records(struct service_fetch *f); /* in @done */
bool service_fetch_same_topic(const struct service_fetch_part *a, const struct service_fetch_part *b);

/* ---- the steps of service_fetch(), for fetch sessions ------------------------------------------------------------ */

/* The last topic that was looked up and authorized. Zeroed at first. */
struct service_fetch_topic {
    const struct service_fetch_part *part;
    const struct metadata_topic *topic;
    int error;
};

/* @parts: how many partitions share the response. */
void service_fetch_begin(struct service *s, const struct service_context *ctx, struct service_fetch *f, uint32_t parts);
/* Authorize @part, find its group, and choose which replicas may serve it. Returns the part's error. */
int service_fetch_resolve(const struct service_fetch *f, struct service_fetch_part *part,
                          struct service_fetch_topic *last, uint64_t *group) MUST_USE;
void service_fetch_shards_init(const struct service *s, struct service_fetch_shard *shards, bool keep);
/* Pass @cursor to the shard with its next operation. */
void service_fetch_shard_add(struct service_fetch_shard *shard, struct fetch_cursor *cursor);
void service_fetch_submit(struct service_fetch *f);
/* Wait no longer for records. Unlike service_fetch_cancel(), it still yields to producers. */
void service_fetch_end_wait(struct service_fetch *f);

#endif

/* An optional part of a partition, such as its queues or once.by. A feature has its own folder and one row in
 * node/shard/tables.c, and keeps its state in its slot of partition.features. The partition calls each hook in the
 * order of the rows, on the shard's thread. Every hook may be NULL, and must be cheap while the slot is empty. */
#ifndef CAIRN_SHARD_PARTITION_FEATURE_H
#define CAIRN_SHARD_PARTITION_FEATURE_H

#include "node/shard/partition/partition.h"

enum partition_feature_id {
    FEATURE_ONCE,
    FEATURE_QUEUES,
    FEATURE_KEYS,
    FEATURE_HOLD,
    FEATURE_PROMOTION,
    FEATURE_TIER,
    FEATURE_SCHEDULE,
    FEATURE_ERASE,
    PARTITION_FEATURES
};
enum { FEATURE_HOLDS = -1 };

struct partition_size;

struct partition_feature {
    /* The replica: see struct replica_kind. */
    int (*applied)(struct partition *p, const struct entry *entry);
    int (*restoring)(struct partition *p, const struct partition_fsm *fsm);
    void (*replacing)(struct partition *p); /* p->fsm is about to be replaced by the restored state */
    void (*leadership)(struct partition *p, const struct replica_leadership *before);
    void (*wake)(struct partition *p);  /* before waiting batches and fetches continue, ... */
    void (*serve)(struct partition *p); /* ... and after them */
    void (*end_waiting)(struct partition *p, int error);
    void (*retain)(struct partition *p, int64_t *start); /* retention would move the log start there: it may lower it */
    void (*expire)(const struct partition *p, int64_t *end); /* likewise compaction's mark for expired tombstones */
    /* Before new records of any origin are proposed. Errors: ERR_NO_SPACE, with @text (ERRMSG_SIZE). */
    int (*has_space)(const struct partition *p, char *text);
    void (*describe)(const struct partition *p, struct partition_size *size);
    void (*free)(struct partition *p);
    void (*free_shard)(struct shard *shard);

    /* FEATURE_HOLDS: producers' batches wait in partition.waiting. It is asked again after each wake. */
    int (*admit)(const struct partition *p);

    /* A producer's batch, in this order. An error refuses it, with the reason in produce->text.
     * hold: each time before it is judged. FEATURE_HOLDS: it waits, and the feature calls partition_produce_again(). */
    int (*hold)(struct partition *p, struct partition_produce *produce, bool confirmed);
    /* It is new by its sequence numbers. The feature may replace its records, and then updates @batch. */
    int (*rewrite)(struct partition *p, struct partition_produce *produce, struct record_batch_header *batch);
    int (*accept)(const struct partition *p, struct partition_produce *produce);   /* the log has space for it */
    int (*proposed)(struct partition *p, const struct partition_produce *produce); /* an error stops the replica */
    void (*finish)(struct partition_produce *produce);                             /* the request ends, at any stage */
};

extern const struct partition_feature *const partition_features[PARTITION_FEATURES];

/* Call @hook of each feature. */
#define FEATURES_TELL(hook, ...)                                                                                       \
    for (size_t f_ = 0; f_ < PARTITION_FEATURES; f_++) {                                                               \
        if (partition_features[f_]->hook != NULL) {                                                                    \
            partition_features[f_]->hook(__VA_ARGS__);                                                                 \
        }                                                                                                              \
    }
/* The same while @rv is 0. It gets each result. */
#define FEATURES_ASK(rv, hook, ...)                                                                                    \
    for (size_t f_ = 0; f_ < PARTITION_FEATURES && (rv) == 0; f_++) {                                                  \
        (rv) = partition_features[f_]->hook != NULL ? partition_features[f_]->hook(__VA_ARGS__) : 0;                   \
    }

#endif

/* Reads the hashes of the keys that were erased from a topic. Nothing stores them for a restore, because an erasure
 * must remove them in the end. But a partition has them until its round is clean, and the backup has them for as long
 * as it has an older point. */
#ifndef CAIRN_SERVICE_RESTORE_ERASED_KEYS_H
#define CAIRN_SERVICE_RESTORE_ERASED_KEYS_H

#include "node/fsm/partition/erasure.h"
#include "node/service/restore/restore_internal.h"

struct restore_key_search {
    const struct metadata_topic *topic; /* of the saved metadata */
    struct partition_erasure *found;    /* the caller's, with one item for each partition. Requests are added to them */
    int status;                         /* 0, or why the last search has ended early */
    char errmsg[BUCKET_ERRMSG_SIZE];
};

/* Both are operations of @t, and @done runs with @t. The first asks the leaders of the topic in this cluster. */
void restore_keys_of_leaders(struct task *t, struct restore_key_search *search, task_cb *done);
void restore_keys_of_point(struct task *t, struct restore_key_search *search, const struct object_ref *point,
                           task_cb *done);

#endif

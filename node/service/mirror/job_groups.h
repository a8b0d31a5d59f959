/* The source's groups in a round of a job: steps that read their offsets in the round's topics, and store them here. */
#ifndef CAIRN_SERVICE_MIRROR_JOB_GROUPS_H
#define CAIRN_SERVICE_MIRROR_JOB_GROUPS_H

#include "node/service/consumer/offset_import.h"
#include "node/service/mirror/mirror_job.h"

struct job_group {
    struct job_group *next;
    struct kafka_string name; /* also ends with a NUL */
    bool share;               /* @offsets are its start offsets */
    bool retries;             /* with @share: they are those of its pending retries in GROUP.failed */
    bool letters;             /* with @retries: they are those of its dead letters instead, see job_retries.c */
    bool has_members;
    bool members_known; /* brokers before Kafka 2.6 do not tell */
    bool unstable;      /* an offset is left out, because an open transaction changes it */
    const char *other;  /* a topic outside the round in which it has offsets; NULL: none */
    struct imported_offset *offsets;
    bool *drained; /* for each of @offsets: a share group had finished all of the partition's records */
    uint32_t n_offsets;
    struct consumer_loss *losses; /* of a consumer group */
    uint32_t n_losses;
    uint64_t digest; /* of its name, offsets and losses */
    bool to_store;   /* job_store_groups() takes it, and clears this on success */
    bool refused;    /* ... or sets this */
    uint32_t n_here; /* how many offsets it has in this cluster (job_compare_local_state()) */
};

struct job_groups {
    struct job_group *first;     /* those that have offsets in the round's topics, or unstable ones */
    struct local_copies *copies; /* see job_deleted_offsets.c */
    bool here_known;             /* each group's @n_here is */
    /* of job_store_groups() */
    struct job_group *next;
    uint32_t attempts;
    bool begun;
    bool again;
};

/* After job_read_topics(). A group's members are read before its offsets. */
task_hook job_read_groups, job_store_groups;
/* Reads a group that the source has not listed from its coordinator. @name must last as long as the round. */
void job_read_group(struct mirror_round *round, const char *name, bool share);
void job_keep_group(struct mirror_round *round, struct job_group *g); /* adds it, unless it has no offsets */
/* A copy of the @n @counts of a response, for struct imported_offset. NULL: it has none. */
const int64_t *job_keep_counts(struct mirror_round *round, const int64_t *counts, int32_t n);
/* job_retries.c. After job_read_groups(): adds an entry for each group whose GROUP.failed is a topic of the round. */
task_hook job_read_retries;
task_hook job_compare_retries; /* after that and job_read_ends(): whether retries would be lost or repeated */
task_hook job_read_letters;    /* likewise, for each group whose dead letters are in a topic of the round */
/* job_deleted_offsets.c. After job_read_groups(), in this order: they delete the copies that the source no longer has.
 */
task_hook job_list_copies, job_confirm_deletions, job_delete_copies;

#endif

/* Shared by the files once*.c. */
#ifndef CAIRN_SHARD_ONCE_INTERNAL_H
#define CAIRN_SHARD_ONCE_INTERNAL_H

#include "node/fsm/once/once_file.h"
#include "node/fsm/once/once_state.h"
#include "node/shard/once/once.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/group/snapshot/sealed.h"

/* Every replica opens each batch on its loop, so batches are limited. */
#define ONCE_BATCH_RECORDS_MAX 100000
#define ONCE_BATCH_OPENED_MAX (8u << 20) /* bytes of a compressed batch, after decompression */
#define ONCE_INLINE_BYTES (32u << 10)    /* a worker hashes and filters larger batches */
#define ONCE_TRANSACTION_MAX 250000      /* values of one transaction in one partition */
#define ONCE_MEMORY_MAX 2000000          /* values that wait for a file; likewise those of all open transactions */
#define ONCE_SLICE 1024                  /* values that are looked up, or written to a file, before other work */
#define ONCE_READS_MAX 16                /* of a batch, at the same time */
#define ONCE_RETRY_MS 1000               /* after a file could not be written or loaded */

struct once {
    struct once_rule wanted; /* the newest that this node's metadata has told */
    struct group_proposal proposal;
    enum { ONCE_PROPOSES_NOTHING, ONCE_PROPOSES_RULE, ONCE_PROPOSES_FLOOR } proposes;
    /* the leader's */
    struct list batches; /* struct once_batch, by ticket; only the first makes progress */
    uint64_t tickets;
    struct once_set flying[2]; /* proposed and not applied: [1] in transactions, [0] the others */
    /* files */
    struct list jobs;
    struct partition *partition;
    struct timer write_pause; /* runs after a job has failed */
    bool loading; /* a summary is being read */
    struct timer load_pause;  /* runs after a file could not be loaded */
};

/* A batch from its first judgement to its answer. */
struct once_batch {
    struct list link;
    struct partition_produce *produce;
    uint64_t ticket;
    bool confirmed; /* see partition_produce_again() */
    int64_t now_ms; /* entry time when it came */
    /* hashing and filtering */
    struct once_rule rule; /* under which it was hashed; zeroed: it was not */
    uint64_t secret[2];
    struct inspection inspection;
    struct record_check check;
    bool working; /* a worker has it */
    bool wrong_partition; /* a key belongs to another one */
    /* looking into files */
    uint64_t checked; /* all its values were compared with the numbers below this one */
    uint64_t target;  /* ... and those before @next with the numbers below this one */
    uint32_t next;
    uint32_t reads;
    /* the verdict */
    int error;   /* that stays */
    int refusal; /* by the last judgement */
    char text[ERRMSG_SIZE];
    uint32_t n_repeats;
    int64_t first_offset; /* of the record that its last repeat repeats */
    struct buf *filtered; /* the batch without them */
    uint32_t filtered_size;
    uint32_t n;
    struct once_record {
        struct once_value value; /* with the newest offset and time that files have; offset -1: none */
        bool repeats;
        bool lacks_value; /* a scheduled record from before the rule: it is written */
    } records[];
};

/* NULL: its topic never had once.by. */
static inline struct once *once_of(const struct partition *p)
{
    return p->features[FEATURE_ONCE];
}

/* From the group's data, which callbacks get. */
static inline struct partition *once_partition(void *data)
{
    return container_of(data, struct partition, replica);
}

/* NULL: the file cannot be searched yet. */
static inline const struct once_summary *once_summary_of(const struct sealed_file *f)
{
    const struct once_summary *s = f->note;
    return f->whole && s != NULL && s->loaded == s->blocks ? s : NULL;
}

/* once.c */
/* The leader proposes @rule if it is news. Afterwards once_of(p) is NULL only if there never was a rule. Errors:
 * ERR_NOMEM, those of group_propose(). */
int once_follow(struct partition *p, const struct once_rule *rule) MUST_USE;

/* once_judge.c */
/* 0: the values of the batch are judged. The verdict holds until something else is proposed or applied. */
int once_holds(struct partition *p, struct partition_produce *produce, bool confirmed);
/* The batch is new by its sequence numbers: leave its repeats out. Errors: why it is refused. */
int once_take_verdict(struct partition *p, struct partition_produce *produce, struct record_batch_header *batch);
int once_proposed(struct partition *p, const struct partition_produce *produce); /* Errors: ERR_NOMEM */
void once_judge_on(struct partition *p);
void once_end_batches(struct partition *p);

/* once_search.c */
void once_load(struct partition *p); /* the summaries that are not in memory */
/* Look for the values of @b in the files. True: that is done, or b->error is set. Else the partition is woken. */
bool once_search(struct partition *p, struct once_batch *b);

/* once_merge.c */
void once_write_files(struct partition *p);
void once_jobs_free(struct once *o);

#endif

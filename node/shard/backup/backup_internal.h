/* The state of a backup on one shard, shared by the files of this folder. Shard thread. */
#ifndef CAIRN_SHARD_BACKUP_INTERNAL_H
#define CAIRN_SHARD_BACKUP_INTERNAL_H

#include "node/shard/backup/backup.h"
#include "node/shard/shard_internal.h"
#include "proto/bucket/point.h"
#include "raft/group/export.h"

#define PACKS_AT_ONCE 2 /* one is filled while the other is sent */

struct backup_shard;

/* ---- backup_segments.c ---- */

/* The applied state of a partition, as a point records it. Its epoch is 0 if the partition was never tiered. */
struct point_tier backup_tier_of(const struct replica *replica);
/* Adds the partition's segments to @tier's keys and homes, and to @uses. Errors: ERR_NOMEM. */
int backup_note_keys(const struct replica *replica, struct point_tier *tier, struct key_uses *uses) MUST_USE;
/* Sets the log start and the sizes in the @report of a partition. */
struct report;
void backup_note_live_range(const struct replica *replica, struct report *report);

/* ---- backup_rounds.c ---- */

/* A group that this shard leads, at the time of a round. */
struct report {
    uint64_t group;
    uint64_t lead_term;
    uint64_t index;
    int64_t log_start; /* these three as in struct point_row */
    uint64_t live_bytes;
    uint64_t saved_bytes;
};

struct reports {
    struct report *items;
    size_t n;
    size_t capacity;
};

struct backup_rounds {
    uint64_t attempt;
    Cairn__Backup__Step step; /* the last one that was asked for */
    int error;                /* not 0: the attempt is void, ... */
    const char *why;          /* ... for this reason */
    bool unconfirmed;
    uint64_t pause_began_ms;
    uint32_t pause_max_ms;
    uint32_t paused_ms; /* once the pause has ended */
    struct timer pause_timer;
    struct reports unprepared; /* leaders that still need a barrier before the pause */
    struct reports guarded;    /* coordinators and partitions with queues, as of round 1; sorted after it */
    struct reports reported;   /* sorted after round 4 */
    struct point_tier *tiers;  /* of those reported partitions that were ever tiered */
    size_t n_tiers;
    size_t tiers_capacity;
    struct key_uses keys; /* of their segments */
    struct point_commit *commits;
    size_t n_commits;
    struct list barriers; /* under way, also those of earlier rounds */
    uint32_t awaited;     /* of this round */
    uint64_t serial;      /* counts the rounds */
};

void rounds_init(struct backup_shard *b);
void rounds_ask(struct backup_shard *b, const Cairn__Backup__Ask *ask); /* answers now, or by rounds_answer() */
void rounds_answer(struct backup_shard *b);                             /* waits for no more barriers */
void rounds_free(struct backup_shard *b);
const struct report *rounds_report(const struct backup_shard *b, uint64_t group); /* NULL: it was not reported */

/* ---- backup_upload.c ---- */

enum upload_state {
    UPLOAD_FILLING, /* its owner adds entries */
    UPLOAD_HASHING, /* a worker has it */
    UPLOAD_SENDING, /* the PUT is repeated until it succeeds */
    UPLOAD_STORED,
    UPLOAD_FAILED /* it could not be encoded */
};

/* One object on its way to the bucket. backup_wake() is called when it is stored, and after each failure. */
struct upload {
    struct backup_shard *backup;
    struct list link;
    enum upload_state state;
    struct object_writer writer;
    struct object_ref ref; /* once it is stored */
    uint32_t failures;     /* of its PUT, each after the bucket's own retries */
    /* private */
    bool dropped;
    int error;
    struct object_footer_fields fields;
    struct cipher cipher;
    struct object_ref *references;
    struct env_work work;
    struct buf *buf;
    struct bucket_request request;
    struct timer retry;
};

struct upload *upload_new(struct backup_shard *b) MUST_USE; /* NULL: out of memory */
bool upload_is_full(const struct upload *u);
/* @references are copied. */
void upload_send(struct upload *u, const struct object_name *name, const struct object_ref *references, size_t n);
void upload_drop(struct upload *u); /* in any state; NULL is allowed */
/* Deletes a stored object that no point will use, so that it does not fill the bucket. A failure is ignored. */
void upload_discard(struct backup_shard *b, const struct object_name *name);
void upload_discards_cancel(struct backup_shard *b); /* before the bucket is closed */
void uploads_free(struct backup_shard *b);           /* no worker runs any more */

/* ---- backup_packs.c ---- */

struct packs;
/* Replaces the packs of an earlier attempt. Errors: ERR_NOMEM. */
int packs_begin(struct backup_shard *b, uint64_t attempt, const Cairn__Backup__Order *order) MUST_USE;
bool packs_are_of(const struct backup_shard *b, uint64_t attempt);
void packs_step(struct backup_shard *b);
void packs_stop(struct backup_shard *b); /* end with what is stored */
bool packs_are_done(const struct backup_shard *b);
void packs_answer(struct backup_shard *b);
uint64_t packs_waiting_bytes(const struct backup_shard *b);
void packs_free(struct backup_shard *b);

/* ---- backup_copies.c ---- */

struct copy;
/* Forget the full copy of @group, finished or not, if it is named for a point before @point. */
void full_copies_forget(struct backup_shard *b, uint64_t group, uint64_t point);
/* Have a full copy uploaded, unless there is one. @needed: the group is stale until then. */
void full_copies_want(struct backup_shard *b, struct group *g, uint64_t point, bool needed);
const struct full_copy *full_copies_finished(const struct backup_shard *b, uint64_t group); /* NULL: there is none */
void full_copies_step(struct backup_shard *b);
void full_copies_tick(struct backup_shard *b, uint64_t patience_ms);
void full_copies_count(const struct backup_shard *b, Cairn__Native__BackupNode *stats);
void full_copies_free(struct backup_shard *b);

/* ---- backup_shard.c ---- */

struct backup_shard {
    struct shard *shard;
    bool stopped;
    enum group_keep keep;  /* what the groups keep for the backup */
    uint64_t interval_ms;  /* between restore points; 0: backups are off */
    uint64_t stored_ms;    /* when an upload last succeeded; 0: none has, or one has failed since */
    struct backup_op *op;  /* the question that waits; NULL: none */
    struct timer op_timer; /* its time limit */
    struct timer wake;
    struct timer pace; /* ends a pause between the reads of packs */
    struct backup_rounds rounds;

    /* From the last order. */
    struct bucket *bucket;
    uint8_t *location; /* packed */
    size_t location_size;
    struct uuid cluster;
    struct bucket_key key;
    uint64_t object_bytes;
    uint64_t full_bytes_per_s;

    struct packs *packs;    /* of the last order */
    struct copy *copies;    /* by group */
    struct copy *copying;   /* the one that has a part under way */
    uint64_t copy_after_ms; /* the throttle */
    struct timer copy_timer;
    struct list uploads;
    struct list discards;   /* the first one is being deleted */
    uint64_t full_until_ms; /* the bucket counts as full until then */
    uint32_t hashing;
    void (*idle)(void *data); /* waits until nothing is hashed */
    void *idle_data;
    char error[BUCKET_ERRMSG_SIZE];
    int64_t error_ms;
};

/* Answer the question that waits, and add the shard's counters. @answer NULL: it gets no answer. */
void backup_answer(struct backup_shard *b, Cairn__Backup__Answer *answer);
void backup_answer_error(struct backup_shard *b, int error, const char *text);
void backup_wake(struct backup_shard *b); /* packs and copies go on in the next turn */
void backup_note_error(struct backup_shard *b, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif

/* A job is something that the leader of the metadata group does for a mirror again and again, in rounds. A round is a
 * list of steps. Each step sends requests, to the source or to other nodes, and the next one begins when all have
 * ended.
 *
 * A round stores nothing that the next one needs, except to save work. So a crash or a change of leaders only starts a
 * new round, and what counts is in the metadata: the state of each topic, and the mirror's spec.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_JOB_H
#define CAIRN_SERVICE_MIRROR_JOB_H

#include "node/mirror/mirror_client.h"
#include "node/service/service.h"
#include "node/shard/mirror/follow_positions.h"

#define JOB_NOTES_MAX 50 /* of a round; further ones are dropped */
#define JOB_POLL_MS 250  /* between two attempts of a step that waits */

struct job;
struct job_groups;
struct position_ask;
typedef void job_step(struct job *job);

struct job_kind {
    const char *code; /* of the notes that say why a round is incomplete; NULL: it has none */
    bool (*selects)(const struct metadata_topic *t, int64_t wall_ms);        /* for a round; NULL: none */
    bool (*wanted)(const struct metadata_mirror *mirror, uint32_t n_topics); /* whether there is a round */
    job_step *const *steps;                                                  /* ends with NULL */
    uint32_t pause_ms;                                                       /* between two rounds */
    bool keeps_notes;                                                        /* also when it is no longer wanted */
    size_t state_size;                                                       /* of job.state */
    void (*free_state)(void *state);                                         /* what it points at; may be NULL */
};

struct job_partition {
    const struct job_topic *topic;
    int32_t number;
    uint64_t group;
    int32_t source_leader;       /* -1: not known */
    int64_t source_end;          /* -1: not known */
    struct follow_position here; /* here.group 0: no leader has answered */
};

enum job_source_topic {
    JOB_SOURCE_UNKNOWN, /* not asked yet, or the source has answered with an error */
    JOB_SOURCE_SAME,
    JOB_SOURCE_GONE /* deleted there, and perhaps created again */
};

struct job_topic {
    const char *name;
    struct uuid id;
    struct topic_mirroring mirroring; /* without its pointer */
    struct job_partition *partitions;
    uint32_t n_partitions;
    enum job_source_topic source;
    bool recreated; /* with JOB_SOURCE_GONE: the source has another topic with this name */
    uint32_t n_source_partitions;
};

/* Zero at the beginning of a round. What it points at is in the round's memory. */
struct job_round {
    uint64_t number; /* higher than that of every earlier round in the cluster */
    uint64_t began_ms;
    uint64_t topics_revision;
    bool incomplete;          /* job_fail() was called */
    struct job_topic *topics; /* sorted by name */
    uint32_t n_topics;
    struct job_partition *partitions; /* topic by topic */
    uint32_t n_partitions;
    int32_t *brokers; /* of the source */
    uint32_t n_brokers;
    struct job_groups *groups; /* see job_groups.h */
    struct position_ask *asks; /* of job_read_positions() */
    uint32_t pause_ms;         /* if a step sets it: in place of the kind's */
};

struct job_note {
    const char *code;
    char topic[METADATA_NAME_MAX + 1];
    int32_t partition;
    char text[2 * ERRMSG_SIZE];
};
struct job_notes {
    struct job_note *items;
    uint32_t n;
};

struct job {
    struct service *service;
    const struct job_kind *kind;
    uint64_t mirror;
    void *state; /* the kind's: zero at first, and kept from round to round */
    struct job_round round;
    struct job_notes notes; /* of the last round, or as job_show_notes() left them */
    /* the rest is for job.c and its scheduler */
    struct list link;
    struct job_notes draft;
    struct mirror_client *client;
    uint64_t client_version;
    struct arena arena;
    struct list requests;
    struct timer timer;
    bool running;
    bool ended;       /* the remaining steps are skipped */
    uint32_t step;    /* the next one */
    uint32_t pending; /* operations that the present step waits for */
    uint32_t delay_ms;
    uint64_t revision; /* of the mirror, when the last round began */
    uint64_t next_ms;
};

/* A request to the source, in the round's memory. */
struct job_request {
    struct mirror_request request;
    struct job *job;
    void (*answered)(struct job_request *r); /* also after an error; it may send the request again */
    struct list link;
};

/* ---- for the scheduler ---- */

struct job *job_new(struct service *s, const struct job_kind *kind, uint64_t mirror); /* NULL: out of memory */
void job_start(struct job *job, const struct metadata_mirror *mirror, uint64_t number);
/* End the round and close the connections. job->running stays true until the operations have ended that cannot be
 * cancelled. With @abandon the loop runs no more callbacks. */
void job_stop(struct job *job, bool abandon);
void job_free(struct job *job);

/* ---- for steps ---- */

const struct metadata_mirror *job_mirror(const struct job *job); /* never NULL when a step begins */
const struct job_topic *job_find_topic(const struct job *job, struct kafka_string name); /* NULL: not of this round */

/* Zeroed memory until the end of the round. NULL: out of memory, and the round has ended. */
void *job_alloc(struct job *job, size_t count, size_t size);
char *job_text(struct job *job, struct kafka_string text);

void job_send(struct job *job, struct job_request *r);
/* Around any other operation that the step waits for. */
void job_hold(struct job *job);
void job_release(struct job *job);

/* After @delay_ms, go on with the step that is @back steps before the present one. */
void job_go_back(struct job *job, uint32_t back, uint32_t delay_ms);
void job_end(struct job *job);

/* @topic may be NULL, and @partition -1. job_fail() uses the kind's code, and marks the round as incomplete. */
void job_note(struct job *job, const char *code, const char *topic, int32_t partition, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
#define job_fail(job, ...) ((job)->round.incomplete = true, job_note(job, (job)->kind->code, __VA_ARGS__))
/* The notes so far replace the older ones. The end of a round does the same. */
void job_show_notes(struct job *job);

/* ---- steps that several kinds use ---- */

/* job_source.c: the source's brokers, topics and leaders; then its end offsets. */
job_step job_read_topics;
job_step job_read_ends;
/* job_positions.c: how far the partitions are here. */
job_step job_read_positions;

extern const struct job_kind job_copy_offsets, job_promote, job_watch, job_copy_acls;
/* When the last complete round of job_copy_offsets began; 0: there was none. */
uint64_t job_offsets_copied_ms(const struct job *job);

#endif

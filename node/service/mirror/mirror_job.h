/* What the jobs share that the metadata leader runs for each mirror (see task/job.h for jobs in general): a connection
 * to the source, a copy of the topics that a round works on, and notes for `cairn mirror status`.
 *
 * A round stores nothing that the next one needs, except to save work. So a crash or a change of leaders only starts a
 * new round, and what counts is in the metadata: the state of each topic, and the mirror's spec.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_JOB_H
#define CAIRN_SERVICE_MIRROR_JOB_H

#include <assert.h>

#include "node/service/mirror/mirror_source.h"
#include "node/service/task/job.h"
#include "node/shard/mirror/follow_positions.h"
#include "proto/base/http_policy.h"

#define JOB_POLL_MS 250 /* between two attempts of a step that waits */

struct job_partition {
    const struct job_topic *topic;
    int32_t number;
    uint64_t group;
    int32_t source_leader;       /* -1: not known */
    int64_t source_start;        /* -1: not known */
    int64_t source_end;          /* -1: not known */
    struct follow_position here; /* here.group 0: no leader has responded */
    bool stopped;                /* its copy gets no further without an operator */
};

enum job_source_topic {
    JOB_SOURCE_UNKNOWN, /* not read yet, or the source has returned an error */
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

struct mirror_notes {
    struct mirror_note {
        const char *code;
        char topic[METADATA_NAME_MAX + 1];
        int32_t partition;
        char text[2 * ERRMSG_SIZE];
        bool blocks;                  /* it stops a promotion without force (mirror_readiness.h) */
        bool needs_operator;          /* waiting does not help, although it may for other notes with this code */
        char remedy[2 * ERRMSG_SIZE]; /* empty: that of its code */
    } *items;
    uint32_t n;
    bool incomplete; /* that of their round */
};

/* The first member of each job's instance state. */
struct mirror_job {
    struct mirror_client *client;
    uint64_t client_version;
    uint64_t revision;         /* of the mirror, when the last round began */
    bool idle;                 /* there are no rounds until the mirror changes */
    struct mirror_notes notes; /* of the last round, or as round_show_notes() left them */
    uint64_t compared_ms;      /* when the last round began that has reached its end; 0: there was none */
    struct http_pacer pacer;   /* see source_registry.c */
    uint32_t registry_replica; /* the same file */
};

/* The state of a round. What it points at is in its memory. */
struct mirror_round {
    struct task *task;
    struct service *service;
    struct job *job;
    void *state;      /* the instance's */
    const char *code; /* of the notes that say why the round is incomplete; NULL: it has none */
    uint64_t began_ms;
    uint64_t rounds_before; /* that the job had ended then */
    uint64_t topics_revision;
    bool incomplete;          /* round_block(), round_wait() or round_fail() was called */
    struct job_topic *topics; /* sorted by name */
    uint32_t n_topics;
    struct job_partition *partitions; /* topic by topic */
    uint32_t n_partitions;
    int32_t *brokers; /* of the source */
    uint32_t n_brokers;
    struct job_groups *groups; /* see job_groups.h */
    struct mirror_notes notes;
    uint32_t notes_max; /* further ones are dropped */
    bool reports_stops; /* each stopped partition gets a note that blocks */
    struct arena arena;
};

/* ---- defining a job ---- */

const char *mirror_job_key_at(const struct service *s, uint32_t i, uint64_t *key);
uint64_t mirror_job_generation(struct service *s, uint64_t key);
void mirror_job_tick(struct job *job);
task_hook mirror_job_stop, mirror_round_init, mirror_round_stop, mirror_round_free;
bool mirror_round_is_obsolete(const struct task *t);
void mirror_round_check(const struct task *t);
/* The fields of a struct job_kind whose instance state is a @type. */
#define MIRROR_JOB(type) MIRROR_JOB_WITH_END(type, mirror_round_stop)
/* @end_round must call mirror_round_stop(). */
#define MIRROR_JOB_WITH_END(type, end_round)                                                                           \
    .where = JOB_ON_METADATA_LEADER, .key_at = mirror_job_key_at, .instance.size = sizeof(type),                       \
    .instance.stop = mirror_job_stop, .has_own_finding = true,                                                         \
    .round = {sizeof(struct mirror_round),                                                                             \
              mirror_round_init,                                                                                       \
              end_round,                                                                                               \
              .free = mirror_round_free,                                                                               \
              .is_obsolete = mirror_round_is_obsolete,                                                                 \
              .check = mirror_round_check}
/* The instance state of @mirror's job. NULL: it does not run, or @mirror is NULL. */
void *mirror_job_state(const struct service *s, const struct job_kind *kind, const struct metadata_mirror *mirror);

/* ---- for steps ---- */

/* The first step calls these two. The round gets the mirror's topics that @selects (may be NULL) accepts. Unless it is
 * @wanted, the job then rests until the mirror changes. */
void round_list_topics(struct mirror_round *round, const char *code,
                       bool (*selects)(const struct metadata_topic *t, int64_t wall_ms));
void round_start(struct mirror_round *round, bool wanted);
int round_connect(struct mirror_round *round, char *errmsg) MUST_USE; /* part of round_start() */

const struct metadata_mirror *round_mirror(const struct mirror_round *round); /* never NULL in steps and callbacks */
const struct job_topic *round_find_topic(const struct mirror_round *round, struct kafka_string name); /* or NULL */
const struct job_partition *round_find_partition(const struct mirror_round *round, uint64_t group);   /* or NULL */
void round_send(struct mirror_round *round, struct source_request *r, source_response_cb *cb);

/* Zeroed memory until the end of the round. NULL: over the limit or out of memory, and the round has ended. */
void *round_alloc(struct mirror_round *round, size_t count, size_t size);
char *round_text(struct mirror_round *round, struct kafka_string text);

/* @topic may be NULL, and @partition -1. Returns the note, until the next one is added; NULL: it was dropped. */
struct mirror_note *round_note(struct mirror_round *round, const char *code, const char *topic, int32_t partition,
                               const char *format, ...) __attribute__((format(printf, 5, 6)));
/* The same for something that can lose or repeat data. It marks the round as incomplete, and stops a promotion. */
struct mirror_note *round_block(struct mirror_round *round, const char *code, const char *topic, int32_t partition,
                                const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Both are round_block() with the round's code. Only the second is a failure in the job's status. */
#define round_wait(round, ...) round_block(round, (round)->code, __VA_ARGS__)
void round_fail(struct mirror_round *round, const char *topic, int32_t partition, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void round_copy_note(struct mirror_round *round, const struct mirror_note *note); /* of another round */
/* What this cluster lacks matters most when the source is lost. So a round can begin with the last round's notes of
 * @code, and drop them when the source has responded. @topic NULL: those of all topics. */
void round_keep_notes(struct mirror_round *round, const char *code);
void round_drop_notes(struct mirror_round *round, const char *code, const char *topic);
/* Both do nothing if @note is NULL. */
void mirror_note_set_remedy(struct mirror_note *note, const char *format, ...) __attribute__((format(printf, 2, 3)));
void mirror_note_needs_operator(struct mirror_note *note);
/* The notes so far replace the older ones. The end of a round does the same. */
void round_show_notes(struct mirror_round *round);

/* ---- steps that several jobs use ---- */

task_hook job_read_topics, job_read_ends; /* job_source.c: the source's brokers, topics and leaders; its end offsets */
task_hook job_read_starts;                /* the same file: its log start offsets */
task_hook job_read_positions;             /* job_positions.c: how far the partitions are here */

#endif

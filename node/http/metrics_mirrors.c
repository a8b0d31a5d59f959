/* Mirrors: the partitions that this node leads, and on the metadata leader the group offsets and other problems. */
#include <stdio.h>
#include <string.h>

#include "node/http/metrics.h"
#include "node/service/health/service_check.h"
#include "node/service/mirror/mirror_admin.h"
#include "proto/api/mirror_merge.h"
#include "proto/native/merge.h"

typedef Cairn__Native__MirrorStatus Mirror;
typedef Cairn__Native__MirrorTopic Topic;
typedef Cairn__Native__MirrorPartition Partition;

/* Each writes the samples of the family @name for one mirror. */
typedef void samples(struct metrics *m, const char *name, const Mirror *mirror);

static bool in_seconds(const char *name)
{
    return strstr(name, "_seconds") != NULL;
}

/* A value that is not known has no sample. */
static void sample(struct metrics *m, const char *name, const struct metrics_label *labels, unsigned n, int64_t value)
{
    if (value >= 0 && in_seconds(name)) {
        metrics_sample_seconds(&m->text, name, labels, n, (uint64_t)value, 1000);
    } else if (value >= 0) {
        metrics_sample(&m->text, name, labels, n, value);
    }
}

static void mirror_sample(struct metrics *m, const char *name, const Mirror *mirror, int64_t value)
{
    sample(m, name, &(struct metrics_label){"mirror", mirror->name}, 1, value);
}

/* Labels after the third are the state and the cause. */
static void partition_sample(struct metrics *m, const char *name, const Mirror *mirror, const Topic *topic,
                             const Partition *p, unsigned n_labels, int64_t value)
{
    char number[16];
    const struct metrics_label labels[] = {{"mirror", mirror->name},
                                           {"topic", topic->name},
                                           {"partition", number},
                                           {"state", p->state},
                                           {"cause", p->cause}};

    snprintf(number, sizeof number, "%u", p->partition);
    sample(m, name, labels, n_labels, value);
}

static void paused(struct metrics *m, const char *name, const Mirror *mirror)
{
    mirror_sample(m, name, mirror, mirror->paused);
}

static void partitions(struct metrics *m, const char *name, const Mirror *mirror)
{
    static const enum mirror_copy_state states[] = {MIRROR_COPY_STARTING, MIRROR_COPY_FIRST,    MIRROR_COPY_FOLLOWING,
                                                    MIRROR_COPY_PAUSED,   MIRROR_COPY_WAITING,  MIRROR_COPY_STOPPED,
                                                    MIRROR_COPY_OPENING,  MIRROR_COPY_PROMOTED, MIRROR_COPY_REVERSING};
    int64_t counts[MIRROR_COPY_OTHER + 1] = {0};

    for (size_t i = 0; i < mirror->n_topics; i++) {
        for (size_t k = 0; k < mirror->topics[i]->n_partitions; k++) {
            counts[mirror_copy_state_of(mirror->topics[i]->partitions[k]->state)]++;
        }
    }
    for (size_t s = 0; s < sizeof states / sizeof states[0]; s++) {
        const struct metrics_label labels[] = {{"mirror", mirror->name}, {"state", mirror_copy_state_name(states[s])}};
        sample(m, name, labels, 2, counts[states[s]]);
    }
}

/* The sum of the records, or the longest time. A first copy has no lag in seconds. */
static void topic_lag(struct metrics *m, const char *name, const Mirror *mirror)
{
    for (size_t i = 0; i < mirror->n_topics; i++) {
        const Topic *t = mirror->topics[i];
        const struct metrics_label labels[] = {{"mirror", mirror->name}, {"topic", t->name}};
        int64_t lag = -1;

        for (size_t k = 0; k < t->n_partitions; k++) {
            const Partition *p = t->partitions[k];
            if (in_seconds(name) && p->first_copy_done && p->lag_ms > lag) {
                lag = p->lag_ms;
            } else if (!in_seconds(name) && p->lag_records >= 0) {
                lag = p->lag_records + (lag > 0 ? lag : 0);
            }
        }
        sample(m, name, labels, 2, lag);
    }
}

static void partition_lag(struct metrics *m, const char *name, const Mirror *mirror)
{
    for (size_t i = 0; i < mirror->n_topics; i++) {
        const Topic *t = mirror->topics[i];

        for (size_t k = 0; metrics_by_partition(m, t->name) && k < t->n_partitions; k++) {
            const Partition *p = t->partitions[k];
            partition_sample(m, name, mirror, t, p, 3, in_seconds(name) ? p->lag_ms : p->lag_records);
        }
    }
}

static void partition_problems(struct metrics *m, const char *name, const Mirror *mirror)
{
    for (size_t i = 0; i < mirror->n_topics; i++) {
        for (size_t k = 0; k < mirror->topics[i]->n_partitions; k++) {
            const Partition *p = mirror->topics[i]->partitions[k];
            partition_sample(m, name, mirror, mirror->topics[i], p, 5, p->cause[0] != '\0' ? 1 : -1);
        }
    }
}

static void rate(struct metrics *m, const char *name, const Mirror *mirror)
{
    uint64_t bytes_per_s = 0;

    for (size_t i = 0; i < mirror->n_topics; i++) {
        for (size_t k = 0; k < mirror->topics[i]->n_partitions; k++) {
            bytes_per_s += mirror->topics[i]->partitions[k]->bytes_per_s;
        }
    }
    mirror_sample(m, name, mirror, (int64_t)bytes_per_s);
}

static void time_left(struct metrics *m, const char *name, const Mirror *mirror)
{
    mirror_sample(m, name, mirror, mirror_time_left_ms(mirror));
}

static void offsets_age(struct metrics *m, const char *name, const Mirror *mirror)
{
    mirror_sample(m, name, mirror, mirror->offsets_age_ms);
}

static void problems(struct metrics *m, const char *name, const Mirror *mirror)
{
    const char *after = "";

    for (;;) { /* once for each code, in alphabetical order */
        const char *code = NULL;
        int64_t n = 0;

        for (size_t i = 0; i < mirror->n_notes; i++) {
            const Cairn__Native__MirrorNote *note = mirror->notes[i];
            if (note->severity < MIRROR_WARNING || strcmp(note->code, after) <= 0) {
                continue;
            }
            if (code == NULL || strcmp(note->code, code) < 0) {
                code = note->code;
                n = 0;
            }
            n += strcmp(note->code, code) == 0;
        }
        if (code == NULL) {
            return;
        }
        sample(m, name, (const struct metrics_label[]){{"mirror", mirror->name}, {"code", code}}, 2, n);
        after = code;
    }
}

static const struct {
    const char *name;
    samples *write;
    const char *help;
} families[] = {
    {"cairn_mirror_paused", paused, "1 while the mirror is paused."},
    {"cairn_mirror_partitions", partitions, "Mirrored partitions that this node leads, by state."},
    {"cairn_mirror_lag_records", topic_lag, "Offsets that the source has and the partitions led by this node lack."},
    {"cairn_mirror_lag_seconds", topic_lag,
     "The longest time since one of these partitions had all of the source's records, after its first copy."},
    {"cairn_mirror_partition_lag_records", partition_lag, "Offsets that the source has and the partition lacks."},
    {"cairn_mirror_partition_lag_seconds", partition_lag, "Time since the partition had all of the source's records."},
    {"cairn_mirror_partition_problem", partition_problems,
     "1 for each partition that waits or has stopped, with the cause."},
    {"cairn_mirror_bytes_per_second", rate, "The recent rate at which this node copies record batches."},
    {"cairn_mirror_time_left_seconds", time_left, "Estimated time until this node has finished the first copy."},
    {"cairn_mirror_offsets_age_seconds", offsets_age, "Age of the copied group offsets. Only on the metadata leader."},
    {"cairn_mirror_problems", problems,
     "Warnings and errors about topics, group offsets and the promotion, by code. Only on the metadata leader."},
};

void metrics_mirrors(struct metrics *m)
{
    Cairn__Native__DescribeMirrorsResponse *all = survey_mirrors(&m->survey, "");

    for (size_t f = 0; all != NULL && f < sizeof families / sizeof families[0]; f++) {
        metrics_family(&m->text, families[f].name, METRICS_GAUGE, families[f].help);
        for (size_t i = 0; i < all->n_mirrors; i++) {
            families[f].write(m, families[f].name, all->mirrors[i]);
        }
    }
    message_free(all);
}

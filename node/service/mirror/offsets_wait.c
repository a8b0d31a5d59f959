#include "node/service/mirror/offsets_wait.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/mirror/mirror_progress.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

/* A round ends when a partition has not moved for this long, and the partition is left behind after two such rounds. No
 * round stores offsets that it read before that verdict: if the whole source is lost, every partition stands still, and
 * the failover needs the older offsets. */
#define STILL_MS 10000
#define STILL_ROUNDS 2
#define WAIT_MAX_MS 300000
#define FIRST_COPY_WAIT_MAX_MS 30000 /* it can take days. This is enough for a topic that is new */
#define WARNING_AFTER_MS 60000
#define WARNINGS_MAX 50
#define REJOIN_LAG_MS 60000 /* a partition that is left behind is awaited again when its lag is below this */

struct awaited_partition {
    uint64_t group;
    int64_t last_stable; /* as last seen, ... */
    uint64_t moved_ms;   /* ... and since when in this round */
    uint32_t still_rounds;
    bool left_behind;
    bool had_no_end;    /* the last round that waited for it did not know the source's end */
    int64_t rejoins_at; /* if it is left behind: the source's end in an earlier round; INT64_MAX: not known */
    uint64_t rejoin_ms; /* the time of that round */
    int64_t needed_end; /* the stored offsets may need its records up to here; 0: it has them; INT64_MAX: not known */
    bool has_stopped;   /* when they were stored */
};

void offsets_wait_free(struct offsets_wait *w)
{
    free(w->partitions);
    *w = (struct offsets_wait){0};
}

/* Topics may have come or gone since the last round. The others are in the same order. */
int offsets_wait_begin(struct offsets_wait *w, const struct mirror_round *round)
{
    struct awaited_partition *all = calloc((size_t)round->n_partitions + 1, sizeof *all);
    uint32_t next = 0;

    if (all == NULL) {
        return ERR_NOMEM;
    }
    w->began_ms = w->polled_ms = env_now_ms(round->service->env);
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        uint32_t at = next;
        while (at < w->n_partitions && w->partitions[at].group != round->partitions[i].group) {
            at++;
        }
        if (at < w->n_partitions) {
            all[i] = w->partitions[at];
            next = at + 1;
        }
        all[i].group = round->partitions[i].group;
        all[i].moved_ms = w->polled_ms;
    }
    free(w->partitions);
    w->partitions = all;
    w->n_partitions = round->n_partitions;
    return 0;
}

/* ---- which partitions matter ---- */

/* A topic that the source has deleted gets no more records. */
static bool is_behind(const struct job_partition *p)
{
    return p->source_end < 0 ? p->topic->source != JOB_SOURCE_GONE : p->here.last_stable < p->source_end;
}

/* Unlike is_behind(), this does not count records that are here, but after the start of an open transaction. */
static bool lacks_records(const struct job_partition *p)
{
    return is_behind(p) && (p->source_end < 0 || p->here.end < p->source_end);
}

static bool ends_with(const char *name, const char *suffix)
{
    return strlen(name) > strlen(suffix) && strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

bool mirror_is_repartition_topic(const char *name)
{
    return ends_with(name, "-repartition");
}

/* Kafka Streams names its internal topics after the application, and so after its group. */
static bool is_internal_topic_of(const struct job_topic *t, const struct job_group *g)
{
    return strncmp(t->name, g->name.data, (size_t)g->name.length) == 0 && t->name[g->name.length] == '-' &&
           (ends_with(t->name, "-changelog") || mirror_is_repartition_topic(t->name));
}

/* Whether an application whose offsets have changed may have written to @t. */
static bool affects_offsets(const struct mirror_round *round, const struct job_topic *t)
{
    bool owned = false;
    bool any = false;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        bool owns = is_internal_topic_of(t, g);
        if (owns && g->to_store) {
            return true;
        }
        owned = owned || owns;
        any = any || g->to_store;
    }
    return any && !owned;
}

/* ---- storing ---- */

/* The group's digest is changed, so that the next round stores it again. */
static void keep_offsets(struct job_group *g, uint32_t kept)
{
    g->digest += g->n_offsets - kept;
    g->n_offsets = kept;
    g->to_store = g->to_store && kept > 0;
}

/* A consumer that began beyond the end of the copy would reset its offset. */
static void drop_offsets_beyond_end(struct mirror_round *round, struct job_group *g)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct imported_offset *o = &g->offsets[i];
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(round->service), &o->topic);
        const struct job_partition *p = &round_find_topic(round, kafka_string(t->name))->partitions[o->partition];
        assert((uint32_t)o->partition < p->topic->n_partitions);
        if (o->offset <= p->here.end || !lacks_records(p)) {
            g->offsets[kept++] = *o;
        }
    }
    keep_offsets(g, kept);
}

/* The state of a Streams application would not match newer offsets, so its group keeps the older ones. */
static bool hold_back_owner(struct mirror_round *round, const struct job_partition *p)
{
    bool owned = false;

    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        if (is_internal_topic_of(p->topic, g) && g->to_store) {
            keep_offsets(g, 0);
            round_wait(round, p->topic->name, p->number,
                       "the offsets of group \"%.200s\" are not copied until its internal topic has caught up",
                       g->name.data);
        }
        owned = owned || is_internal_topic_of(p->topic, g);
    }
    return owned;
}

static void leave_behind(struct mirror_round *round, struct awaited_partition *a, const struct job_partition *p)
{
    bool first_copy = p->here.group != 0 && !p->here.first_copy_done && !p->stopped;

    if (!lacks_records(p)) {
        round_note(round, MIRROR_OFFSETS_WAIT, p->topic->name, p->number,
                   "group offsets no longer wait for the transaction that is open at offset %" PRId64,
                   p->here.last_stable);
    } else if (!hold_back_owner(round, p) && !first_copy) {
        a->needed_end = p->source_end >= 0 ? p->source_end : INT64_MAX;
        a->has_stopped = p->stopped;
    }
}

void offsets_wait_warn(const struct offsets_wait *w, struct mirror_round *round)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    uint32_t notes_max = round->notes_max;

    round->notes_max = round->notes.n + WARNINGS_MAX; /* other notes must not displace them */
    for (uint32_t i = 0; i < w->n_partitions; i++) {
        const struct awaited_partition *a = &w->partitions[i];
        const struct metadata_partition *p = a->needed_end > 0 ? metadata_fsm_partition_of_group(m, a->group) : NULL;
        if (p != NULL && topic_follows(&p->topic->mirroring)) {
            round_note(round, MIRROR_OFFSETS_AHEAD, p->topic->name, (int32_t)p->partition,
                       "group offsets no longer wait for this partition, which %s. After a forced promotion, an "
                       "application that writes to it would skip input whose output is missing",
                       a->has_stopped ? "has stopped" : "does not catch up");
        }
    }
    round->notes_max = MAX(notes_max, round->notes.n);
}

static void prepare_groups(struct offsets_wait *w, struct mirror_round *round)
{
    w->waited_ms = 0;
    w->n_left_behind = 0;
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        struct awaited_partition *a = &w->partitions[i];
        w->n_left_behind += a->left_behind || a->needed_end > 0;
        if (!a->left_behind) {
            continue;
        }
        if (p->source_end >= 0 && (a->rejoins_at == INT64_MAX || w->polled_ms - a->rejoin_ms >= REJOIN_LAG_MS)) {
            a->rejoins_at = p->source_end;
            a->rejoin_ms = w->polled_ms;
        }
        leave_behind(round, a, p);
    }
    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        drop_offsets_beyond_end(round, g);
    }
}

/* ---- waiting ---- */

/* Outages of the source do not add up: one has ended when records arrive, or when the source tells its end again. */
static void observe(struct awaited_partition *a, const struct job_partition *p, uint64_t now_ms)
{
    bool has_moved = p->here.last_stable > a->last_stable && !(MUTANT(SOURCE_OUTAGES_ADD_UP) && p->source_end < 0);

    assert(a->group == p->group);
    if (a->had_no_end && p->source_end >= 0 && !MUTANT(OFFSETS_PASS_AFTER_OUTAGE)) {
        a->had_no_end = false;
        a->left_behind = false;
        a->still_rounds = 0;
    }
    if (!is_behind(p) || has_moved) {
        a->last_stable = p->here.last_stable;
        a->moved_ms = now_ms;
        a->still_rounds = 0;
    }
    if (!is_behind(p) || (p->source_end >= 0 && p->here.last_stable >= a->rejoins_at)) {
        a->left_behind = false;
    }
    if (p->source_end >= 0) {
        a->needed_end = MIN(a->needed_end, p->source_end);
    }
    if (!lacks_records(p) || p->here.end >= a->needed_end) {
        a->needed_end = 0;
    }
    if (is_behind(p) && p->stopped) {
        a->left_behind = true;
    }
}

/* True: the round must end. */
static bool has_run_out(const struct offsets_wait *w, struct awaited_partition *a, const struct job_partition *p)
{
    bool first_copy = p->here.group != 0 && !p->here.first_copy_done;
    bool too_long = w->waited_ms >= (first_copy ? FIRST_COPY_WAIT_MAX_MS : WAIT_MAX_MS);
    bool still = w->polled_ms - a->moved_ms >= STILL_MS;
    bool asks_again = p->source_end < 0 && w->polled_ms - w->began_ms >= STILL_MS;

    a->had_no_end = p->source_end < 0;
    a->still_rounds += still;
    if (too_long || a->still_rounds >= STILL_ROUNDS) {
        a->left_behind = true;
        a->rejoins_at = INT64_MAX;
    }
    return too_long || still || asks_again;
}

static void note_wait(const struct offsets_wait *w, struct mirror_round *round, const struct job_partition *p)
{
    const char *code = w->waited_ms >= WARNING_AFTER_MS ? round->code : MIRROR_OFFSETS_WAIT;

    if (p->source_end < 0) {
        round_note(round, code, p->topic->name, p->number, "group offsets wait until the source tells where %s-%d ends",
                   p->topic->name, (int)p->number);
        return;
    }
    round_note(round, code, p->topic->name, p->number,
               "group offsets wait until %s-%d is copied up to offset %" PRId64 "%s", p->topic->name, (int)p->number,
               p->source_end, lacks_records(p) ? "" : ", and until a transaction has ended that is open before it");
}

/* The ends stay those of this round, so a mirror that always lags reaches them all the same. */
enum offsets_verdict offsets_wait_poll(struct offsets_wait *w, struct mirror_round *round)
{
    uint64_t now_ms = env_now_ms(round->service->env);
    const struct job_partition *awaited = NULL;
    bool run_out = false;

    assert(w->n_partitions == round->n_partitions);
    w->waited_ms += now_ms - w->polled_ms;
    w->polled_ms = now_ms;
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        struct awaited_partition *a = &w->partitions[i];
        observe(a, p, now_ms);
        if (is_behind(p) && !a->left_behind && affects_offsets(round, p->topic) && !MUTANT(IMPORT_AHEAD_OF_OUTPUT)) {
            bool ends_round = has_run_out(w, a, p);
            awaited = awaited == NULL || (ends_round && !run_out) ? p : awaited;
            run_out = run_out || ends_round;
        }
    }
    if (awaited == NULL) {
        prepare_groups(w, round);
        return OFFSETS_STORE;
    }
    if (run_out) {
        note_wait(w, round, awaited);
        return OFFSETS_READ_AGAIN;
    }
    if (w->waited_ms >= STILL_MS && !round->incomplete) {
        note_wait(w, round, awaited);
        offsets_wait_warn(w, round);
        round_show_notes(round);
    }
    return OFFSETS_POLL;
}

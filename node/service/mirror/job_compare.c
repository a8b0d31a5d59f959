/* The step of the readiness report that compares records, transactions and group members, after they have been read. */
#include <inttypes.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_remedies.h"
#include "node/service/service_view.h"
#include "proto/base/mutant.h"

/* On a standby, most partitions lag and most groups have members. Only so many of each are listed. */
#define LISTED_MAX 10

static bool list_another(uint32_t *count)
{
    (*count)++;
    return *count <= LISTED_MAX;
}

/* False: it is the same on both sides. */
static bool compare_partition(struct mirror_round *round, const struct job_partition *p)
{
    const char *name = p->topic->name;
    int number = p->number;

    if (p->source_end < 0) {
        round_wait(round, name, number, "the end of %s-%d at the source is not known", name, number);
    } else if (p->here.group == 0) {
        round_wait(round, name, number, "%s-%d has no leader in this cluster", name, number);
    } else if (p->here.end < p->source_end && !MUTANT(PROMOTE_WITH_LAG)) {
        round_block(round, "records_behind", name, number, "%s-%d is %" PRId64 " records behind the source", name,
                    number, p->source_end - p->here.end);
    } else if (p->here.end > p->source_end) {
        round_block(
            round, "records_behind", name, number,
            "%s-%d is still being written at the source, or the source has lost records: it ended at offset %" PRId64
            " there, and ends at %" PRId64 " here",
            name, number, p->source_end, p->here.end);
    } else if (p->here.open_producer >= 0) {
        round_block(round, "transaction_open", name, number,
                    "producer %" PRId64 " has a transaction open in %s-%d at the source", p->here.open_producer, name,
                    number);
    } else {
        return false;
    }
    return true;
}

static void compare_topic(struct mirror_round *round, const struct job_topic *t)
{
    if (t->source == JOB_SOURCE_GONE) {
        struct mirror_note *note = round_block(
            round, "source_topic_gone", t->name, -1,
            "topic \"%s\" was deleted%s at the source, so this cluster may have the only copy of its records", t->name,
            t->recreated ? " and created again" : "");
        mirror_note_set_remedy(note,
                               "keep them, and promote the topic with --topics and --force; or " MIRROR_SAVE_RECORDS
                               ", and then delete it here%s",
                               t->recreated ? ", so that the new topic is copied" : "");
    } else if (t->n_source_partitions > t->n_partitions) {
        round_block(round, "records_behind", t->name, -1,
                    "topic \"%s\" has %" PRIu32 " partitions at the source, and only %" PRIu32 " here", t->name,
                    t->n_source_partitions, t->n_partitions);
    }
}

static void compare_partitions(struct mirror_round *round)
{
    uint32_t different = 0;

    for (uint32_t i = 0; i < round->n_partitions; i++) {
        uint32_t n_notes = round->notes.n;
        if (round->partitions[i].topic->source != JOB_SOURCE_GONE && compare_partition(round, &round->partitions[i]) &&
            !list_another(&different)) {
            round->notes.n = n_notes;
        }
    }
    if (different > LISTED_MAX) {
        round_block(round, "records_behind", NULL, -1, "%" PRIu32 " more partitions differ from the source",
                    different - LISTED_MAX);
    }
    assert(different == 0 || round->incomplete);
}

static void compare_groups(struct mirror_round *round)
{
    bool members_unknown = false;
    uint32_t active = 0;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        members_unknown = members_unknown || !g->members_known;
        if ((!g->has_members && !g->unstable) || !list_another(&active)) {
            continue;
        }
        if (g->has_members) {
            round_block(round, "group_active", NULL, -1,
                        "group \"%.200s\" still has members at the source: stop its consumers", g->name.data);
        } else {
            round_block(round, "transaction_open", NULL, -1,
                        "an open transaction at the source commits offsets of group \"%.200s\"", g->name.data);
        }
    }
    if (active > LISTED_MAX) {
        round_block(round, "group_active", NULL, -1, "%" PRIu32 " more groups are active at the source",
                    active - LISTED_MAX);
    }
    if (members_unknown) {
        round_note(round, "members_unknown", NULL, -1,
                   "the source is too old to tell whether groups have members: stop all consumers");
    }
}

/* The index of once.by is built from the copied records, and the source's has the ids of deleted records too. */
static void warn_of_missing_ids(struct mirror_round *round, const struct job_topic *t)
{
    const struct metadata_topic *known = metadata_fsm_topic(service_metadata(round->service), &t->id);
    int64_t window_ms = known != NULL ? known->rules.once.window_ms : 0;

    for (uint32_t i = 0; window_ms > 0 && i < t->n_partitions; i++) {
        int64_t skipped_ms = t->partitions[i].here.skipped_ms;
        if (skipped_ms != 0 && skipped_ms > service_wall_ms(round->service) - window_ms) {
            struct mirror_note *note = round_note(
                round, "once_ids_missing", t->name, -1,
                "once.by may lack ids that are still in its window, because the source has deleted records "
                "that may not have been copied. After the promotion, a duplicate of such a record is written");
            mirror_note_set_remedy(note, "promote only when no producer can send those records again");
            return;
        }
    }
}

static bool is_left_behind(const struct mirror_round *round, const struct metadata_topic *t)
{
    return t != NULL && t->mirroring.mirror == round_mirror(round) && topic_follows(&t->mirroring) &&
           round_find_topic(round, kafka_string(t->name)) == NULL;
}

/* A quiet source still delivers when the next record is due, and so would this cluster. */
static void check_schedule_is_paused(struct mirror_round *round, const struct metadata_topic *t)
{
    if (metadata_mirror_config_is_local(round_mirror(round)->spec, "schedule.paused")) {
        mirror_note_set_remedy(round_block(round, "schedule_active", t->name, -1,
                                           "the mirror does not copy schedule.paused, so schedule topic \"%s\" may "
                                           "still deliver at the source",
                                           t->name),
                               "remove schedule.paused from --local-configs");
    } else if (!t->rules.schedule.paused) {
        round_block(round, "schedule_active", t->name, -1,
                    "schedule topic \"%s\" still delivers at the source: run \"cairn schedule pause\" there", t->name);
    } else {
        round_note(round, "schedule_paused", t->name, -1,
                   "schedule topic \"%s\" stays paused after a promotion: then run \"cairn schedule resume\" here",
                   t->name);
    }
}

static void check_schedules(struct mirror_round *round, const struct job_topic *promoted)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    const struct metadata_topic *t = metadata_fsm_topic(m, &promoted->id);
    const struct metadata_topic *other = NULL;

    if (t != NULL && t->rules.schedule.enabled) {
        check_schedule_is_paused(round, t);
        other = schedule_target_of(m, t);
    } else if (t != NULL && round->job->kind == &mirror_promotion_job) {
        do {
            other = schedule_source_after(m, t->name, other);
        } while (other != NULL && !is_left_behind(round, other));
    }
    if (is_left_behind(round, other)) {
        round_block(round, "schedule_split", t->name, -1,
                    "a schedule topic and its target must be promoted together: \"%s\" needs \"%s\"", t->name,
                    other->name);
    }
}

void job_compare(struct task *task)
{
    struct mirror_round *round = task->state;

    compare_groups(round);
    for (uint32_t i = 0; i < round->n_topics; i++) {
        compare_topic(round, &round->topics[i]);
        warn_of_missing_ids(round, &round->topics[i]);
        check_schedules(round, &round->topics[i]);
    }
    compare_partitions(round);
}

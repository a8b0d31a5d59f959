/* Mirrored partitions that this node leads and cannot copy, and on the metadata leader the problems of the mirrors'
 * jobs. Partitions with the same cause share a finding, so that a source that is down does not hide everything else. */
#include <stdio.h>
#include <string.h>

#include "node/mirror/mirror_status.h"
#include "node/service/health/service_check.h"
#include "node/service/mirror/mirror_admin.h"
#include "node/service/mirror/mirror_remedies.h"
#include "node/service/service_internal.h"
#include "proto/native/merge.h"

#define CAUSES_MAX 32 /* of one mirror */

typedef Cairn__Native__MirrorStatus Mirror;

static const struct partition_size *led(const void *survey, uint64_t group)
{
    return survey_led(survey, group);
}

Cairn__Native__DescribeMirrorsResponse *survey_mirrors(const struct service_survey *survey, const char *name)
{
    return service_mirror_describe(survey->service, name, led, survey);
}

/* The causes that were reported. */
struct causes {
    const char *seen[CAUSES_MAX];
    uint32_t n;
};

static bool is_new(struct causes *causes, const char *cause)
{
    for (uint32_t i = 0; i < causes->n; i++) {
        if (strcmp(causes->seen[i], cause) == 0) {
            return false;
        }
    }
    if (causes->n == CAUSES_MAX) {
        return false;
    }
    causes->seen[causes->n++] = cause;
    return true;
}

static void concerns(const struct check *c, struct check_finding *f, const char *topic, int64_t partition)
{
    const struct metadata_partition *p =
        metadata_topic_partition(metadata_fsm_topic_named(service_metadata(c->service), topic), partition);

    if (p != NULL) {
        check_concerns(f, p);
    }
}

static struct check_finding *add_partition_finding(struct check *c, const Mirror *m, const char *topic,
                                                   const Cairn__Native__MirrorPartition *p)
{
    char fix[2 * ERRMSG_SIZE];

    if (mirror_copy_state_of(p->state) == MIRROR_COPY_STOPPED) {
        mirror_stop_remedy(m->name, p->cause, fix, sizeof fix);
        return check_add(c, CHECK_ERROR, "mirror_stopped", fix, "Mirror \"%s\" has stopped copying %s/%u (%s): %s",
                         m->name, topic, p->partition, p->cause, p->reason);
    }
    if (strcmp(p->cause, mirror_cause_name(MIRROR_CAUSE_LOG_FULL)) == 0) {
        snprintf(fix, sizeof fix, "add disk space, or delete records or topics");
    } else {
        snprintf(fix, sizeof fix, "cairn mirror check %s", m->name);
    }
    return check_add(c, CHECK_WARNING, "mirror_waiting", fix, "Mirror \"%s\" cannot copy %s/%u now (%s): %s", m->name,
                     topic, p->partition, p->cause, p->reason);
}

static void report_cause(struct check *c, const Mirror *m, const char *cause)
{
    struct check_finding *f = NULL;

    for (size_t i = 0; i < m->n_topics; i++) {
        const Cairn__Native__MirrorTopic *t = m->topics[i];

        for (size_t k = 0; k < t->n_partitions; k++) {
            if (strcmp(t->partitions[k]->cause, cause) == 0) {
                f = f != NULL ? f : add_partition_finding(c, m, t->name, t->partitions[k]);
                concerns(c, f, t->name, t->partitions[k]->partition);
            }
        }
    }
}

static struct check_finding *add_note_finding(struct check *c, const Mirror *m, const Cairn__Native__MirrorNote *note,
                                              size_t more)
{
    char where[METADATA_NAME_MAX + 32] = "";
    char rest[64] = "";
    char fix[2 * ERRMSG_SIZE];

    if (note->partition >= 0) {
        snprintf(where, sizeof where, ", %s/%lld", note->topic, (long long)note->partition);
    } else if (note->topic[0] != '\0') {
        snprintf(where, sizeof where, ", topic \"%s\"", note->topic);
    }
    if (more > 0) {
        snprintf(rest, sizeof rest, " and %zu more", more);
    }
    if (strcmp(note->code, "source_still_written") == 0) {
        snprintf(
            fix, sizeof fix,
            "move the source's producers to this cluster, and produce those records here, unless you have done that: "
            "the mirror cannot tell. Then end this finding with \"cairn mirror delete %s\". If the source is to become "
            "the standby, run \"cairn mirror reverse\" there instead, which saves these records",
            m->name);
        return check_add(c, CHECK_ERROR, "mirror_source_written", fix, "Mirror \"%s\"%s%s: %s", m->name, where, rest,
                         note->text);
    }
    if (strcmp(note->code, "erasure_missing") == 0) {
        snprintf(fix, sizeof fix,
                 "repeat \"cairn erase key\" on the cluster that lacks it, the standby last, and run \"cairn erase now "
                 "--until unreadable\" there. To see all topics: cairn mirror describe %s",
                 m->name);
        return check_add(c, CHECK_WARNING, "mirror_erasure_missing", fix, "Mirror \"%s\"%s%s: %s", m->name, where, rest,
                         note->text);
    }
    snprintf(fix, sizeof fix, "cairn mirror describe %s", m->name);
    return check_add(c, CHECK_WARNING, "mirror_incomplete", fix, "Mirror \"%s\"%s%s: %s", m->name, where, rest,
                     note->text);
}

/* @first is the first note with its code. */
static void report_code(struct check *c, const Mirror *m, size_t first)
{
    struct check_finding *f;
    size_t more = 0;

    for (size_t i = first + 1; i < m->n_notes; i++) {
        more += strcmp(m->notes[i]->code, m->notes[first]->code) == 0;
    }
    f = add_note_finding(c, m, m->notes[first], more);
    for (size_t i = first; i < m->n_notes; i++) {
        if (strcmp(m->notes[i]->code, m->notes[first]->code) == 0) {
            concerns(c, f, m->notes[i]->topic, m->notes[i]->partition);
        }
    }
}

static void check_mirror(struct check *c, const Mirror *m)
{
    struct causes causes = {0};
    struct causes codes = {0};
    bool is_promoted = mirror_promotion_of(m->promotion) == PROMOTION_DONE;
    char fix[ERRMSG_SIZE];

    for (size_t i = 0; i < m->n_topics; i++) {
        is_promoted = is_promoted && m->topics[i]->promoted_ms != 0;
        for (size_t k = 0; k < m->topics[i]->n_partitions; k++) {
            const char *cause = m->topics[i]->partitions[k]->cause;
            if (cause[0] != '\0' && is_new(&causes, cause)) {
                report_cause(c, m, cause);
            }
        }
    }
    for (size_t i = 0; i < m->n_notes; i++) {
        const Cairn__Native__MirrorNote *note = m->notes[i];
        if (note->severity >= MIRROR_WARNING && strcmp(note->code, "promotion_warning") != 0 &&
            is_new(&codes, note->code)) {
            report_code(c, m, i);
        }
    }
    if (m->paused && m->switchover == NULL && !is_promoted) {
        snprintf(fix, sizeof fix, "cairn mirror resume %s", m->name);
        check_add(c, CHECK_NOTE, "mirror_paused", fix, "Mirror \"%s\" is paused", m->name);
    }
}

void check_mirrors(struct check *c)
{
    Cairn__Native__DescribeMirrorsResponse *all = survey_mirrors(c->survey, "");

    for (size_t i = 0; all != NULL && i < all->n_mirrors; i++) {
        check_mirror(c, all->mirrors[i]);
    }
    message_free(all);
}

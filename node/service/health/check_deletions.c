/* Changes of configs that will delete records when their delay ends (node/fsm/metadata/deletion_delay.h). Each node
 * reports the partitions that it leads. */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

static struct check_finding *report(struct check *c, const struct metadata_topic *t, struct delay_figures total)
{
    char what[ERRMSG_SIZE] = "let compaction remove more records";
    char when[sizeof "2027-03-01T06:00:00Z"] = "?";
    char fix[2 * ERRMSG_SIZE];
    time_t until_s = t->delay.until_ms / 1000;
    struct tm utc;

    if (gmtime_r(&until_s, &utc) != NULL) {
        (void)strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    if (total.records > 0) {
        (void)snprintf(what, sizeof what, "delete up to %" PRId64 " record%s", total.records,
                       total.records == 1 ? "" : "s");
    }
    (void)snprintf(fix, sizeof fix, "to cancel it, change the config back before then: cairn topic describe %s",
                   t->name);
    return check_add(c, CHECK_WARNING, "deletion_pending", fix,
                     "At %s, a change of configs will %s of topic \"%s\" in the partitions that node %" PRIu32 " leads",
                     when, what, t->name, service_self(c->service));
}

static struct delay_figures figures_of(const struct check *c, const struct metadata_partition *p)
{
    const struct partition_size *size = survey_led(c->survey, p->group);

    return size != NULL ? size->delay : (struct delay_figures){};
}

static void check_topic(struct check *c, const struct metadata_topic *t)
{
    const struct metadata_partition *end = t->partitions + t->n_partitions;
    struct delay_figures total = {};

    for (const struct metadata_partition *p = t->partitions; p < end; p++) {
        total.records += figures_of(c, p).records;
        total.compacts |= figures_of(c, p).compacts;
    }
    if (total.records == 0 && !total.compacts) {
        return;
    }
    struct check_finding *f = report(c, t, total);
    for (const struct metadata_partition *p = t->partitions; p < end; p++) {
        if (figures_of(c, p).records > 0 || figures_of(c, p).compacts) {
            check_concerns(f, p);
        }
    }
}

void check_deletions(struct check *c)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(c->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->delay.until_ms != 0) {
            check_topic(c, t);
        }
    }
}

/* Retries and dead letters name their topic as it was called when they first failed. Since then, it may have been
 * renamed by an undelete, and another topic may have got the name. */
#include <string.h>

#include "node/fsm/metadata/name_history.h"
#include "node/service/queue/service_queue_internal.h"
#include "proto/native/merge.h"
#include "proto/native/trace.h"

#define NAME_PERIODS_MAX 8   /* of a topic */
#define ALL_PERIODS_MAX 1000 /* in a request */

int queue_add_periods(const struct metadata_fsm *m, const struct metadata_topic *topic, bool is_filter,
                      Cairn__Native__QueueAsk *ask, bool *is_exact)
{
    struct name_period periods[NAME_PERIODS_MAX];
    size_t n = name_history_periods(m, topic, is_filter, periods, NAME_PERIODS_MAX);

    for (size_t i = 0; i < n; i++) {
        if (i == NAME_PERIODS_MAX || ask->n_periods == ALL_PERIODS_MAX) {
            return ERR_TOO_BIG;
        }
        bool is_former = strcmp(periods[i].name, topic->name) != 0;
        /* After a reversal, the topic before it was the same one under another id. */
        if (is_exact != NULL && !periods[i].is_exact && (is_former || name_history_is_reused(m, topic))) {
            *is_exact = false;
        }
        if (is_filter && is_former && !periods[i].is_exact) {
            continue; /* a discard must not take another topic's letters */
        }
        Cairn__Native__NamePeriod *p = message_add(ask, "periods");
        if (p == NULL || !trace_set_text(&p->name, periods[i].name) || !trace_set_text(&p->topic, topic->name)) {
            return ERR_NOMEM;
        }
        p->since_ms = periods[i].since_ms;
        p->until_ms = periods[i].until_ms;
    }
    return 0;
}

/* A mirror keeps the copy under the former name, and makes another one. */
bool queue_may_have_had_name(const struct metadata_fsm *m, const struct metadata_topic *topic, const char *name)
{
    const struct metadata_topic *other = metadata_fsm_topic_named(m, name);
    const struct uuid *source = &topic->mirroring.source_id;

    if (other == NULL) {
        return topic->restored_by != 0 || topic->mirroring.state != MIRROR_NONE;
    }
    return other != topic && !uuid_is_nil(source) && uuid_equal(source, &other->mirroring.source_id);
}

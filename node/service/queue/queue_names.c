/* What the hub does for letters and leaders from before origin ids (node/fsm/metadata/topic_origins.h). */
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/topic_origins.h"
#include "node/service/queue/service_queue_internal.h"
#include "proto/native/merge.h"
#include "proto/native/trace.h"

#define ALL_PERIODS_MAX 1000 /* in a request */

bool queue_has_older_nodes(const struct service *s)
{
    return metadata_fsm_version_possible(service_metadata(s)) < ORIGIN_ID_VERSION;
}

static const struct name_period *newest_period(const struct service *s, const struct metadata_topic *topic)
{
    return s->queues->book != NULL ? topic_origins_named(s->queues->book->origins, topic->name) : NULL;
}

static int add_period(const struct name_period *from, const char *topic, Cairn__Native__QueueAsk *ask)
{
    if (ask->n_periods == ALL_PERIODS_MAX) {
        return ERR_TOO_BIG;
    }
    Cairn__Native__NamePeriod *p = message_add(ask, "periods");
    if (p == NULL || !trace_set_text(&p->name, from->name) || !trace_set_text(&p->topic, topic)) {
        return ERR_NOMEM;
    }
    p->since_ms = from->since_ms;
    p->until_ms = from->next != NULL ? from->next->since_ms : INT64_MAX;
    return 0;
}

int queue_add_periods(const struct service *s, const struct metadata_topic *topic, bool is_filter,
                      Cairn__Native__QueueAsk *ask)
{
    const struct name_period *newest = newest_period(s, topic);
    int rv = 0;

    if (!queue_has_older_nodes(s) || newest == NULL || (newest->previous == NULL && newest->earlier_name == NULL)) {
        return 0;
    }
    for (const struct name_period *p = newest; p != NULL && rv == 0; p = p->earlier_name) {
        rv = add_period(p, topic->name, ask);
    }
    for (const struct name_period *p = newest; is_filter && p != NULL && rv == 0; p = p->previous) {
        rv = p->topic == NULL ? add_period(p, topic->name, ask) : 0;
    }
    return rv;
}

static bool is_undated(const struct name_period *p)
{
    return p != NULL && p->previous != NULL && p->since_ms == 0;
}

bool queue_has_shared_name(const struct service *s, const struct metadata_topic *topic, const char *name)
{
    for (const struct name_period *p = newest_period(s, topic); p != NULL; p = p->earlier_name) {
        if ((name == NULL || strcmp(name, p->name) == 0) && (is_undated(p) || is_undated(p->next))) {
            return true;
        }
    }
    return false;
}

/* A restore or a mirror does not copy the history of names. If the source renames a topic, a mirror keeps the copy
 * under the former name, and makes another one. */
bool queue_may_have_had_name(const struct service *s, const struct metadata_topic *topic, const char *name)
{
    assert(topic != NULL);
    const struct metadata_topic *other = metadata_fsm_topic_named(service_metadata(s), name);
    const struct uuid *source = &topic->mirroring.source_id;

    if (other != topic && queue_has_shared_name(s, topic, name)) {
        return true;
    }
    if (other == NULL) {
        return topic->restored_by != 0 || topic->mirroring.state != MIRROR_NONE;
    }
    return other != topic && !uuid_is_nil(source) && uuid_equal(source, &other->mirroring.source_id);
}

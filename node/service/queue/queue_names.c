/* What the hub does for letters from before origin ids (node/fsm/metadata/topic_origins.h). */
#include <string.h>

#include "node/fsm/metadata/topic_origins.h"
#include "node/service/queue/service_queue_internal.h"

static const struct name_period *newest_period(const struct service *s, const struct metadata_topic *topic)
{
    return s->queues->book != NULL ? topic_origins_named(s->queues->book->origins, topic->name) : NULL;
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

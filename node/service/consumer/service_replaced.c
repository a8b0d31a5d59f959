/* Tells the coordinators which topics have taken their names over from other topics, so that they can restart the
 * members that read under these names (node/fsm/coordinator/replaced_topics.c). Every call carries the table. */
#include <stdlib.h>

#include "node/fsm/metadata/name_history.h"
#include "node/service/consumer/consumer_internal.h"

static int find_replaced(const struct metadata_fsm *m, struct topic_table *out)
{
    struct topic_found *found = calloc((size_t)metadata_fsm_topic_count(m) + 1, sizeof *found);
    uint32_t n = 0;
    int rv;

    if (found == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        uint64_t index = name_history_replaced_index(m, t);
        bool copied = t->mirroring.state != MIRROR_NONE || t->restored_by != 0;
        if (index != 0) {
            found[n++] = (struct topic_found){.name = t->name,
                                              .id = t->id,
                                              .n_partitions = t->n_partitions,
                                              .began_empty = index == t->created_index && !copied,
                                              .replaced_index = index};
        }
    }
    rv = topic_table_init(out, found, n, name_history_index(m));
    free(found);
    return rv;
}

int service_replaced_topics(struct service *s, struct topic_table *out)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct topic_table *known = &s->consumer->replaced;

    if (name_history_last_replacement(m) > known->revision) {
        topic_table_clear(known);
        int rv = find_replaced(m, known);
        if (rv != 0) {
            return rv;
        }
    }
    topic_table_set(out, known);
    return 0;
}

/* Tells the coordinators which topics have taken their names over from other topics, so that they can restart the
 * members that read under these names (node/fsm/coordinator/replaced_topics.c). Every call carries the table, which
 * also has the latest additions of partitions. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/partition_additions.h"
#include "node/service/consumer/consumer_internal.h"

static uint64_t last_addition_index(const struct metadata_fsm *m)
{
    uint32_t n;
    const struct partition_addition *all = partition_additions(m, &n);

    return n > 0 ? all[n - 1].index : 0;
}

/* Those of the topics that exist. NULL: out of memory. */
static struct blob *name_additions(const struct metadata_fsm *m)
{
    uint32_t n;
    const struct partition_addition *all = partition_additions(m, &n);
    struct named_addition *named = calloc(n + 1, sizeof *named);
    size_t kept = 0;

    if (named == NULL) {
        return NULL;
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(m, &all[i].topic);
        if (t != NULL) {
            named[kept].added = all[i];
            memcpy(named[kept++].name, t->name, sizeof t->name);
        }
    }
    struct blob *blob = blob_new(named, kept * sizeof *named);
    free(named);
    return blob;
}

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
                                              .replaced_index = index,
                                              .previous = name_history_previous_topic(m, t)};
        }
    }
    rv = topic_table_init(out, found, n, MAX(name_history_index(m), last_addition_index(m)));
    free(found);
    out->additions = name_additions(m);
    if (rv != 0 || out->additions == NULL) {
        topic_table_clear(out);
        return ERR_NOMEM;
    }
    return 0;
}

int service_replaced_topics(struct service *s, struct topic_table *out)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct topic_table *known = &s->consumer->replaced;

    if (name_history_last_replacement(m) > known->revision || last_addition_index(m) > known->revision) {
        topic_table_clear(known);
        int rv = find_replaced(m, known);
        if (rv != 0) {
            return rv;
        }
    }
    topic_table_set(out, known);
    return 0;
}

/* What a restore of a preview's point would bring: its topics, their sizes, and the partitions that are out of date. */
#include "node/fsm/metadata/cluster_config.h"
#include "node/service/restore/preview_internal.h"

#define GAPS_MAX 1000U /* in a response */

/* An array of @n pointers to initialized messages. NULL: out of memory. */
static void *messages(struct restore_preview *p, const ProtobufCMessageDescriptor *kind, size_t n)
{
    void **pointers = (void **)task_alloc(p->task, n + 1, sizeof(void *));
    char *items = task_alloc(p->task, n + 1, kind->sizeof_message);

    for (size_t i = 0; pointers != NULL && items != NULL && i < n; i++) {
        pointers[i] = items + i * kind->sizeof_message;
        protobuf_c_message_init(kind, pointers[i]);
    }
    return items != NULL ? (void *)pointers : NULL;
}

bool preview_allocate_plan(struct restore_preview *p)
{
    Cairn__Native__RestoreResponse *r = &p->response;
    size_t n_topics = metadata_fsm_topic_count(p->saved.metadata);

    r->topics = (Cairn__Native__RestoreTopic **)messages(p, &cairn__native__restore_topic__descriptor, n_topics);
    r->gaps = (Cairn__Native__RestoreGap **)messages(p, &cairn__native__restore_gap__descriptor, GAPS_MAX);
    r->points =
        (Cairn__Native__RestorePoint **)messages(p, &cairn__native__restore_point__descriptor, p->search.n_summaries);
    r->left_out = (char **)task_alloc(p->task, n_topics + 1, sizeof(char *));
    p->spec.compacted = task_alloc(p->task, n_topics + 1, sizeof *p->spec.compacted);
    return p->spec.compacted != NULL && r->left_out != NULL && r->topics != NULL && r->gaps != NULL &&
           r->points != NULL;
}

/* Returns the bytes of the group. */
static uint64_t note_group(struct restore_preview *p, const char *topic, uint32_t partition, uint64_t group)
{
    const struct point_row *row = point_row(p->saved.point, group);

    if (row != NULL && row->stale) {
        if (p->response.n_gaps < GAPS_MAX) {
            Cairn__Native__RestoreGap *gap = p->response.gaps[p->response.n_gaps++];
            gap->topic = (char *)(uintptr_t)topic;
            gap->partition = partition;
            gap->time_ms = row->index == 0 ? 0 : row->fresh_ms;
        }
        p->n_gaps++;
    }
    return row == NULL ? 0 : row->copy.bytes + row->pack_bytes;
}

static void note_topic(struct restore_preview *p, const struct metadata_topic *t)
{
    Cairn__Native__RestoreTopic *topic = p->response.topics[p->response.n_topics++];

    topic->name = (char *)(uintptr_t)restore_name(&p->spec, t);
    topic->partitions = t->n_partitions;
    topic->replicas = restore_replication(p->task->service, t);
    topic->expired_records = -1;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct point_tier *tier = point_tier(p->saved.point, t->partitions[i].group);
        uint64_t bytes = note_group(p, t->name, i, t->partitions[i].group);
        topic->bytes += space_of_partition(p->saved.point, &t->partitions[i]);
        topic->remote_bytes += tier != NULL && bytes > 0 ? tier->remote_bytes : 0;
        p->borrows = p->borrows || point_tier_borrows(tier);
    }
    if (p->tiered == NULL && (t->rules.tier.enabled || topic->remote_bytes > 0)) {
        p->tiered = t->name;
    }
    if (t->rules.compacts) {
        p->spec.compacted[p->spec.n_compacted++] = t->partitions[0].group;
    }
    p->spec.tiered = p->tiered != NULL;
    p->spec.remote_bytes += topic->remote_bytes;
    p->spec.topic_count++;
    p->spec.partition_count += t->n_partitions;
    p->spec.bytes += topic->bytes;
    p->spec.disk_bytes += topic->bytes * topic->replicas;
}

static void note_contents(struct restore_preview *p)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(p->saved.metadata);

    list_for_each (pos, metadata_fsm_topics(p->saved.metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_selects(&p->saved, &p->spec, t)) {
            note_topic(p, t);
        } else if (restore_is_whole(&p->spec) && !restore_saved_has(&p->saved, t) &&
                   !restore_saved_dropped(&p->saved, t)) {
            p->response.left_out[p->response.n_left_out++] = (char *)(uintptr_t)t->name;
        }
    }
    for (uint32_t i = 0; coordinators != NULL && i < coordinators->n_partitions; i++) {
        (void)note_group(p, coordinators->name, i, coordinators->partitions[i].group);
    }
    (void)note_group(p, "__cluster_metadata", 0, METADATA_GROUP);
    p->spec.partial = p->n_gaps > 0;
    p->spec.inherited = p->inherited_list;
    for (size_t i = 0; p->borrows && i < p->saved.point->n_origins; i++) {
        p->inherited[i] = point_origin_encode(&p->saved.point->origins[i]);
        p->spec.inherited[p->spec.n_inherited++] = &p->inherited[i];
    }
}

/* By the configs that the source had at the point. This cluster pauses the deletion in its own backup. */
static void note_expiry(struct restore_preview *p)
{
    const struct metadata_fsm *saved = p->saved.metadata;

    if (p->spec.resumable && !uuid_equal(&p->source.cluster, cluster_uuid(service_cluster(p->task->service)))) {
        p->spec.kept_until_ms = p->saved.point->time_ms +
                                cluster_config_number(saved, CLUSTER_CONFIG_BACKUP_RETENTION_MS) +
                                cluster_config_number(saved, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS);
    }
}

static void note_points(struct restore_preview *p)
{
    for (size_t i = 0; i < p->search.n_summaries; i++) {
        const struct point_summary *summary = &p->search.summaries[i];
        Cairn__Native__RestorePoint *point = p->response.points[p->response.n_points++];
        point->number = summary->ref.name.point;
        point->time_ms = summary->time_ms;
        point->complete = summary->complete;
        point->bytes = summary->bytes;
    }
    p->response.point_count = (uint32_t)p->search.n_points;
}

void preview_fill_plan(struct restore_preview *p)
{
    p->spec.time_ms = p->saved.point->time_ms;
    p->spec.undoable = true;
    p->spec.applies_erasures = true;
    note_contents(p);
    note_points(p);
    note_expiry(p);
}

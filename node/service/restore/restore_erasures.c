/* Backups are never edited, so a restore point can have the records of erased keys: of every request after the point,
 * and of earlier ones until their partitions have new full copies. A restore brings these records back, and warns. */
#include <inttypes.h>
#include <string.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/restore/restore_internal.h"
#include "raft/bucket/read/point_search.h"

/* The first round that has erased the records of @r on all replicas. NULL: none has. */
static const ErasureRound *clean_round_of(const struct metadata_erasure *e, const ErasureResult *r)
{
    for (const ErasureRound *round = e->rounds; round < e->rounds + e->n_rounds; round++) {
        if (round->id >= r->index && round->first_point != 0 && metadata_erasure_covers(e, r->first_group, round)) {
            return round;
        }
    }
    return NULL;
}

/* @r is in the point's own metadata, and has not left the bucket by then. */
static bool has_old_copy(const struct restore_saved *saved, const struct metadata_topic *t, const ErasureResult *r)
{
    const ErasureRound *round = clean_round_of(metadata_fsm_erasure(saved->metadata), r);

    for (uint32_t i = 0; round != NULL && i < t->n_partitions; i++) {
        if (backup_row_first_copy(point_row(saved->point, t->partitions[i].group)) < round->first_point) {
            return true;
        }
    }
    return round == NULL;
}

/* The restored topic in which @r has erased records, or still will. NULL: there is none. */
static const struct metadata_topic *topic_of(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                                             const ErasureResult *r)
{
    bool has_found_nothing = r->unreadable_ms != 0 && r->records == 0;
    struct uuid id;

    memcpy(id.bytes, r->topic_id.data, sizeof id.bytes);
    const struct metadata_topic *t = metadata_fsm_topic(saved->metadata, &id);
    return t != NULL && !has_found_nothing && restore_selects(saved, spec, t) ? t : NULL;
}

/* The oldest request whose records may come back. NULL: there is none. */
static const ErasureResult *first_undone(const struct service *s, const struct restore_saved *saved,
                                         const Cairn__Native__RestoreSpec *spec)
{
    const struct metadata_erasure *then = metadata_fsm_erasure(saved->metadata);
    const struct metadata_erasure *now = metadata_fsm_erasure(service_metadata(s));

    for (uint32_t i = 0; i < then->n_results; i++) {
        const struct metadata_topic *t = topic_of(saved, spec, then->results[i]);
        if (t != NULL && then->results[i]->bucket_ms == 0 && has_old_copy(saved, t, then->results[i])) {
            return then->results[i];
        }
    }
    /* Only a cluster that restores its own backup knows the later requests. */
    for (uint32_t i = 0; i < now->n_results; i++) {
        const ErasureResult *r = now->results[i];
        if (r->index > metadata_fsm_index(saved->metadata) && topic_of(saved, spec, r) != NULL) {
            return r;
        }
    }
    return NULL;
}

void restore_note_erasures(const struct service *s, const struct restore_saved *saved,
                           const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                           Cairn__Native__RestoreResponse *response)
{
    const ErasureResult *r = first_undone(s, saved, spec);
    char time[POINT_TIME_SIZE];

    if (r != NULL) {
        restore_warn(notes, response,
                     "the restore point may still have records of erased keys, which then come back. After the finish, "
                     "and before applications start, repeat \"cairn erase key\" for request %" PRIu64
                     " (topic %s, %s) and for all later ones",
                     r->request, r->topic, point_time_format(r->accepted_ms, time));
    }
}

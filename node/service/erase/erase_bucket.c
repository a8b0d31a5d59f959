/* The bucket's part of a round. The backup makes new full copies and deletes old objects by itself; these steps only
 * find the restore point that needs nothing old, and then the deletion that has removed all before it. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/service/backup/backup_bucket.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/service_backup.h"
#include "node/service/erase/erase_internal.h"
#include "proto/base/mutant.h"

/* ---- tiered partitions ---- */

static void segments_listed(struct task *t, struct segment_inventory *inventory, int status)
{
    struct erase_leader *l = job_state(t);
    struct erase_pass *pass = t->state;
    struct erase_boundary *b = &l->boundaries[pass->next_boundary++];
    char name[METADATA_NAME_MAX + 16];

    if (status != 0) {
        l->boundaries_round = 0;
        erase_items_add(pass->holds, "segment", 0, erase_group_name(t->service, b->group, name),
                        "its leader does not list its segments: run \"cairn cluster check\"");
        return;
    }
    b->is_ahead = inventory->n_segments > 0 && inventory->segments[0].ref.name.begin < inventory->state.log_start;
    b->offset = b->is_ahead ? inventory->segments[0].ref.name.end : inventory->state.log_start;
    if (pass->next_boundary < l->n_boundaries) {
        segment_inventory_take(t, inventory, NULL, b[1].group, INVENTORY_LIST_ONLY, segments_listed);
    }
}

/* They are read once for a round, because a log start that keeps moving may never be at the end of a segment. */
void erase_read_boundaries(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const ErasureRound *oldest = metadata_erasure_renewing(m, false);
    struct erase_leader *l = job_state(t);
    struct erase_pass *pass = t->state;

    if (oldest == NULL || oldest->id <= l->boundaries_round || backup_location(t->service).url[0] == '\0') {
        return;
    }
    free(l->boundaries);
    l->n_boundaries = 0;
    l->boundaries = calloc(1 + (size_t)metadata_fsm_partition_count(m) + metadata_fsm_restorable_partitions(m),
                           sizeof *l->boundaries);
    l->boundaries_round = l->boundaries != NULL ? metadata_erasure_renewing(m, true)->id : 0;
    metadata_for_each_stored_partition (p, m) {
        if (l->boundaries != NULL && p->topic->tiering.epoch != 0) {
            l->boundaries[l->n_boundaries++].group = p->group;
        }
    }
    if (l->n_boundaries > 0) {
        segment_inventory_take(t, &pass->inventory, NULL, l->boundaries[0].group, INVENTORY_LIST_ONLY, segments_listed);
    }
}

static bool has_passed_boundaries(struct task *t, const struct point *point)
{
    const struct erase_leader *l = job_state(t);
    struct erase_pass *pass = t->state;
    char name[METADATA_NAME_MAX + 16];
    bool has_passed = true;

    for (const struct erase_boundary *b = l->boundaries; b != NULL && b < l->boundaries + l->n_boundaries; b++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(t->service), b->group);
        const struct point_tier *tier = point_tier(point, b->group);
        if (tier != NULL ? tier->log_start >= b->offset : p == NULL || b->offset == 0) {
            continue;
        }
        has_passed = false;
        if (b->is_ahead && p != NULL) {
            erase_items_add(pass->holds, "segment", 0, erase_group_name(t->service, b->group, name),
                            "a segment has both deleted and live records. Wait for retention, or delete the records "
                            "before offset %" PRId64 " with \"cairn topic delete-records\"",
                            b->offset);
        }
    }
    return has_passed;
}

/* ---- the backup ---- */

void erase_follow_backup(struct task *t)
{
    const struct metadata_erasure *e = erase_state(t->service);
    const struct erase_leader *l = job_state(t);
    struct erase_items *holds = ((struct erase_pass *)t->state)->holds;
    struct backup_progress backup = service_backup_progress(t->service);
    bool is_renewing = metadata_erasure_renewing(service_metadata(t->service), false) != NULL;
    uint64_t renewed_round = 0;
    uint64_t swept_round = 0;

    if (backup_location(t->service).url[0] == '\0') {
        if (e->bucket.id < e->disks.id) {
            erase_record(t, ERASURE_STEP(BUCKET), e->disks.id, 0);
        }
        return;
    }
    uint64_t first_point = is_renewing && backup.newest != NULL && has_passed_boundaries(t, backup.newest)
                               ? backup_first_copy(backup.newest)
                               : 0;
    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds; r++) {
        bool is_swept = r->renewed_point <= backup.swept_point || MUTANT(ERASURE_BUCKET_BEFORE_SWEEP);
        bool has_copies = r->first_point <= first_point || (first_point != 0 && MUTANT(ERASURE_KEEPS_OLD_COPIES));
        if (r->id <= e->bucket.id || r->first_point == 0) {
            continue;
        }
        swept_round = r->renewed_point != 0 && is_swept ? r->id : swept_round;
        renewed_round = r->renewed_point == 0 && has_copies && r->id <= l->boundaries_round ? r->id : renewed_round;
    }
    if (swept_round != 0) {
        erase_record(t, ERASURE_STEP(BUCKET), swept_round, 0);
    } else if (renewed_round != 0) {
        erase_record(t, ERASURE_STEP(RENEWED), renewed_round, backup.newest->self.name.point);
    } else if (e->bucket.id != e->newest.id && backup.problem != NULL) {
        erase_items_add(holds, "backup", 0, "", "the backup is held up: %s. See \"cairn backup describe\"",
                        backup.problem);
    } else if (is_renewing) {
        erase_items_add(holds, "backup", 0, "", "the backup is making new full copies: see \"cairn backup describe\"");
    } else if (e->bucket.id != e->newest.id && e->rounds[e->n_rounds - 1].renewed_point != 0) {
        erase_items_add(holds, "backup_retention", 0, "",
                        "older restore points stay for backup.retention.ms and twice backup.delete.delay.ms");
    }
}

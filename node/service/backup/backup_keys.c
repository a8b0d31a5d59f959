/* The list of keys in a restore point (struct key_use): which ones it needs, and for how long older points do. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/key_survey.h"
#include "proto/base/mutant.h"

/* ---- the next point ---- */

/* A point without a list is from before cluster version 9, and so plaintext. */
static int inherit_keys(struct point *point, const struct point *base)
{
    struct key_use plaintext = {.written = base->self.name.point, .needed = base->self.name.point};
    struct key_uses old = base->keys.n > 0 ? base->keys : (struct key_uses){&plaintext, 1};

    for (size_t i = 0; i < old.n && !MUTANT(POINT_FORGETS_OLD_KEY); i++) {
        struct key_use *use = key_uses_add(&point->keys, &old.items[i].key);
        if (use == NULL) {
            return ERR_NOMEM;
        }
        use->written = old.items[i].written;
        use->needed = old.items[i].needed;
    }
    return 0;
}

int backup_keys_draft(struct backup_leader *l)
{
    struct point *point = l->run->draft;

    int rv = l->base != NULL ? inherit_keys(point, l->base) : 0;
    for (uint32_t i = 0; i < l->n_members && rv == 0; i++) {
        if (l->members[i].active) {
            rv = key_uses_merge(&point->keys, l->members[i].reported->keys, l->members[i].reported->n_keys);
        }
    }
    struct key_use *current = rv == 0 ? key_uses_add(&point->keys, &l->run->cipher.encryption.key) : NULL;
    if (current == NULL) {
        return rv != 0 ? rv : ERR_NOMEM;
    }
    current->written = current->needed = point->self.name.point;
    return 0;
}

bool backup_row_has_old_key(const struct backup_run *run, const struct point_row *row)
{
    for (size_t i = 0; i < run->draft->keys.n; i++) {
        const struct key_use *use = &run->draft->keys.items[i];
        if (use->key.fingerprint != run->cipher.encryption.key.fingerprint && point_row_needs_key(row, use)) {
            return true;
        }
    }
    return false;
}

static uint32_t count_rows(const struct point *point, const struct key_use *use)
{
    uint32_t n = 0;

    for (size_t i = 0; i < point->n_rows; i++) {
        n += point_row_needs_key(&point->rows[i], use);
    }
    return n;
}

void backup_keys_finish(struct backup_leader *l)
{
    struct point *point = l->run->draft;
    size_t n = 0;

    for (size_t i = 0; i < point->keys.n; i++) {
        struct key_use use = point->keys.items[i];
        const struct key_use *old = l->base != NULL ? key_uses_find(&l->base->keys, use.key.fingerprint) : NULL;
        /* Nobody has counted the segments of a partition without a leader. */
        if (old != NULL && (l->run->carried_keys & key_bit(use.key.fingerprint)) != 0) {
            use.segments = MAX(use.segments, old->segments);
            use.segment_bytes = MAX(use.segment_bytes, old->segment_bytes);
        }
        if (use.segments > 0 || count_rows(point, &use) > 0) {
            use.needed = point->self.name.point;
        }
        if (use.needed != 0 && use.needed >= point->expiry.floor.name.point) {
            point->keys.items[n++] = use;
        }
    }
    point->keys.n = n;
}

/* ---- reports ---- */

bool service_backup_lacks_key(const struct service *s, char *errmsg)
{
    const struct backup_leader *l = backup_leader_find(s);

    for (size_t i = 0; l != NULL && l->base != NULL && i < l->base->keys.n; i++) {
        const struct key_use *use = &l->base->keys.items[i];
        if (use->needed >= l->base->oldest && keyring_find(service_keyring(s), &use->key, NULL, errmsg) != 0) {
            return true;
        }
    }
    return false;
}

struct described_key {
    Cairn__Native__BucketKey message;
    struct key_id id;
    char fingerprint[17];
    uint32_t missing_on[METADATA_NODES_MAX];
    char problem[ERRMSG_SIZE];
};

static void describe_key(const struct point *base, const struct key_id *id, struct key_survey *survey,
                         struct described_key *out)
{
    const struct key_use *use = base != NULL ? key_uses_find(&base->keys, id->fingerprint) : NULL;
    struct key_use now = key_survey_segments(survey, id);
    Cairn__Native__BucketKey *m = &out->message;
    char later[ERRMSG_SIZE];

    cairn__native__bucket_key__init(m);
    out->id = *id;
    m->name = out->id.name;
    m->fingerprint = out->fingerprint;
    m->missing_on = out->missing_on;
    m->problem = out->problem;
    if (use != NULL) {
        m->needed_by_point = use->needed;
        m->partitions = count_rows(base, use);
        m->segments = use->segments;
        m->segment_bytes = use->segment_bytes;
    }
    if (now.segments > m->segments) { /* they were restored or uploaded after the point */
        m->segments = now.segments;
        m->segment_bytes = now.segment_bytes;
    }
    for (size_t i = 0; i < survey->n && id->fingerprint != 0; i++) {
        (void)snprintf(out->fingerprint, sizeof out->fingerprint, "%016" PRIx64, id->fingerprint);
        if (!key_survey_has(survey, i, id, m->n_missing_on == 0 ? out->problem : later)) {
            m->missing_on[m->n_missing_on++] = survey->nodes[i].node;
        }
    }
}

/* False: out of memory, or a node's response is malformed. */
static bool list_keys(const struct point *base, const struct key_id *current, const struct key_survey *survey,
                      struct key_uses *all)
{
    bool ok = true;

    for (size_t i = 0; base != NULL && i < base->keys.n && ok; i++) {
        ok = key_uses_add(all, &base->keys.items[i].key) != NULL;
    }
    ok = ok && key_uses_add(all, current) != NULL;
    for (size_t i = 0; i < survey->n && ok; i++) {
        const BackupResponse *response = survey->nodes[i].response;
        ok = response == NULL || key_uses_merge(all, response->keys, response->n_keys) == 0;
    }
    return ok;
}

/* Whether the next point can need a key that neither the newest one nor the survey shows. */
static bool may_be_needed(const struct backup_leader *l, const struct key_survey *survey, const struct key_id *id)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    const struct restore_job *job = metadata_fsm_restore_job(m);

    return !key_survey_is_complete(survey, m) ||
           (job != NULL && job->phase != RESTORE_READY && job->phase != RESTORE_FILLING) ||
           (l->run != NULL && l->run->cipher.encryption.key.fingerprint == id->fingerprint);
}

void backup_keys_describe(struct task *t, const struct backup_leader *l, struct key_survey *survey,
                          Cairn__Native__BackupResponse *status)
{
    struct key_id current = cluster_config_bucket_key(service_metadata(t->service));
    const struct point *base = l != NULL ? l->base : NULL;
    struct key_uses all = {0};
    struct described_key *keys = list_keys(base, &current, survey, &all) ? task_alloc(t, all.n, sizeof *keys) : NULL;

    status->keys = keys != NULL ? (Cairn__Native__BucketKey **)task_alloc(t, all.n, sizeof(void *)) : NULL;
    for (size_t i = 0; status->keys != NULL && i < all.n; i++) {
        describe_key(base, &all.items[i].key, survey, &keys[i]);
        keys[i].message.is_current = keys[i].id.fingerprint == current.fingerprint;
        if (base != NULL && keys[i].message.needed_by_point == 0 && may_be_needed(l, survey, &keys[i].id)) {
            keys[i].message.needed_by_point = base->self.name.point + 1;
        }
        status->keys[status->n_keys++] = &keys[i].message;
    }
    free(all.items);
}

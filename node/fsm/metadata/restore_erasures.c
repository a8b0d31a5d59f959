#include "node/fsm/metadata/restore_erasures.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/topic_erasures.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"

#define SECRET_SIZE sizeof(((struct erase_keys *)NULL)->secret)

/* A new leader of the metadata searches again, and may find the keys in more partitions. */
int restore_erasures_add_keys(struct restore_job *job, const Cairn__Native__ErasureKeys *keys)
{
    size_t n = keys->hashes.len / sizeof(struct erase_hash);
    size_t at = 0;

    if (job == NULL || keys->secret.len != SECRET_SIZE || n == 0 || n > ERASE_KEYS_MAX) {
        return ERR_MALFORMED;
    }
    while (at < job->n_keys && (job->keys[at]->first_group != keys->first_group ||
                                memcmp(job->keys[at]->secret.data, keys->secret.data, SECRET_SIZE) != 0)) {
        at++;
    }
    Cairn__Native__ErasureKeys **all =
        (Cairn__Native__ErasureKeys **)realloc((void *)job->keys, (job->n_keys + 1) * sizeof *all);
    if (all == NULL) {
        return ERR_NOMEM;
    }
    job->keys = all;
    Cairn__Native__ErasureKeys *copy = message_copy(keys);
    if (copy == NULL) {
        return ERR_NOMEM;
    }
    if (at < job->n_keys) {
        message_free(all[at]);
    } else {
        job->n_keys++;
    }
    all[at] = copy;
    return 0;
}

void restore_erasures_drop_keys(struct restore_job *job)
{
    for (size_t i = 0; i < job->n_keys; i++) {
        message_free(job->keys[i]);
    }
    free((void *)job->keys);
    job->keys = NULL;
    job->n_keys = 0;
}

/* Only a topic that gets a new name can have its source beside it. */
static struct metadata_topic *unfinished_copy(struct metadata_fsm *m, const ErasureResult *r)
{
    const struct restore_job *job = m->restore_job;

    if (job == NULL || job->phase == RESTORE_FILLING || !job->spec->applies_erasures ||
        job->spec->new_name[0] == '\0' || job->n_groups == 0 || r->first_group == job->groups[0]) {
        return NULL;
    }
    const struct metadata_partition *copy = metadata_find_partition(m, job->groups[0]);
    const struct metadata_partition *erased = metadata_fsm_stored_partition(m, r->first_group);
    if (copy == NULL) {
        return NULL;
    }
    struct uuid origin = metadata_topic_origin(copy->topic);
    struct uuid other = erased != NULL ? metadata_topic_origin(erased->topic) : (struct uuid){0};
    return strcmp(r->topic, job->spec->topics[0]) == 0 || uuid_equal(&origin, &other) ? copy->topic : NULL;
}

/* Only the last part of a request has the checksums. */
int restore_erasures_note_request(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c)
{
    Cairn__Native__UnappliedErasures u = CAIRN__NATIVE__UNAPPLIED_ERASURES__INIT;
    size_t n = c->checksums != NULL ? MIN(c->checksums->n_values, ERASED_KEYS_COMPARED) : 0;
    uint64_t requests[ERASED_KEYS_COMPARED];
    uint32_t checksums[ERASED_KEYS_COMPARED];
    int rv = 0;

    u.requests = requests;
    u.checksums = checksums;
    u.n_requests = u.n_checksums = MAX(n, 1);
    for (size_t i = 0; i < c->n_results && rv == 0; i++) {
        struct metadata_topic *copy = unfinished_copy(m, c->results[i]);
        if (copy == NULL) {
            continue;
        }
        for (size_t k = 0; k < u.n_requests; k++) {
            requests[k] = c->results[i]->request;
            checksums[k] = n > 0 ? (uint16_t)c->checksums->values[k] : ERASED_KEYS_UNKNOWN;
        }
        topic_erasures_drop_unapplied(copy, c->results[i]->request, true);
        rv = topic_erasures_add_unapplied(copy, &u);
    }
    return rv;
}

/* Whether no further part of the request was accepted since the restore has read @r. */
static bool is_whole(const struct metadata_erasure *e, const ErasureResult *r)
{
    for (uint32_t i = 0; i < e->n_results; i++) {
        if (e->results[i]->request == r->request && !e->results[i]->restored && e->results[i]->index > r->index) {
            return false;
        }
    }
    return true;
}

/* A result without disks_ms waits for a round of this cluster, as one of a new request does. */
int restore_erasures_add(struct metadata_fsm *m, const Cairn__Native__RestoredErasures *c, uint64_t index)
{
    const struct metadata_partition *first = metadata_find_partition(m, c->first_group);
    struct metadata_erasure *e = &m->erasure;
    int rv = 0;

    if (first == NULL) {
        return 0; /* the topic was deleted meanwhile */
    }
    struct metadata_topic *t = first->topic;
    if (c->n_results > 0 && e->n_results == 0) {
        e->unnumbered_index = e->keys_index;
    }
    for (size_t i = 0; i < c->n_results && rv == 0; i++) {
        ErasureResult r = *c->results[i];
        if (t->erased_keys != NULL && is_whole(e, &r)) {
            topic_erasures_drop_unapplied(t, r.request, false);
        }
        r.topic = t->name;
        r.topic_id = (ProtobufCBinaryData){sizeof t->id.bytes, t->id.bytes};
        r.first_group = c->first_group;
        r.restored = true;
        r.since = r.index = r.counted_index = r.disks_ms == 0 ? index : 0;
        m->restore_job->has_erasures = m->restore_job->has_erasures || r.disks_ms == 0;
        rv = erasure_results_find(e, &r) == NULL ? erasure_results_add(e, &r) : 0;
    }
    return rv != 0 ? rv : topic_erasures_add_unapplied(t, c->unapplied);
}

/* The disks have erased records and the hashes of their keys again, whose deadline may have passed. */
void restore_erasures_finish(struct metadata_fsm *m, uint64_t index)
{
    if (m->restore_job->has_erasures) {
        m->restore_job->has_erasures = false;
        m->erasure.keys_index = index;
        m->erasure.wanted_ms = MAX(m->erasure.wanted_ms, m->restore_job->spec->started_ms);
    }
}

/* Deleting the topics leaves their bytes on the disks, also those of the requests that were not applied. */
void restore_erasures_cancel(struct metadata_fsm *m, uint64_t index)
{
    struct restore_job *job = m->restore_job;
    struct metadata_erasure *e = &m->erasure;
    uint32_t n = 0;

    job->has_erasures = job->has_erasures || job->n_keys > 0;
    list_for_each (pos, &m->topics) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->restored_by == job->id && t->erased_keys != NULL && t->erased_keys->unapplied != NULL) {
            job->has_erasures = true;
        }
    }
    restore_erasures_finish(m, index);
    for (uint32_t i = 0; i < e->n_results; i++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(m, e->results[i]->first_group);
        if (e->results[i]->restored && p != NULL && p->topic->restored_by == m->restore_job->id) {
            free(e->results[i]);
        } else {
            e->results[n++] = e->results[i];
        }
    }
    e->n_results = n;
}

/* Reverses a topic: after its copy was promoted in another cluster, it follows that copy and keeps its own records.
 *
 * The first command only stops the topic's writers. "cairn mirror reverse" then compares the ends of the partitions,
 * and saves the records that the other cluster lacks. The second command replaces the diverged partitions by empty
 * ones.
 *
 * Those will have other records at the same offsets, so the topic gets a new id (I2). For clients and coordinators it
 * is then a topic that was deleted and created again: the offsets that groups committed here are dropped, and the
 * mirror copies the source's. */
#include <assert.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "proto/native/erased_keys.h"

static void begin_reversal(struct metadata_fsm *m, struct metadata_topic *t, const struct topic_mirroring *to,
                           struct metadata_reply *reply)
{
    if (t->mirroring.state == MIRROR_REVERSING && t->mirroring.mirror == to->mirror) {
        return; /* a repeated request */
    }
    if (t->mirroring.state != MIRROR_NONE && t->mirroring.state != MIRROR_PROMOTED) {
        metadata_refuse(reply, ERR_REFUSED, "topic \"%.100s\" already belongs to mirror \"%s\"", t->name,
                        t->mirroring.mirror->spec->name);
    } else if (restore_job_has_topic(m, t)) {
        metadata_refuse(reply, ERR_REFUSED, "topic \"%.100s\" is being restored", t->name);
    } else {
        metadata_mirror_topic_changed(m, t, to->reversal); /* its old mirror loses it */
        if (metadata_fsm_version(m) >= ORIGIN_ID_VERSION) {
            t->origin_id = metadata_topic_origin(t);
        }
        t->mirroring = *to;
    }
}

static bool can_finish(const struct metadata_fsm *m, const struct metadata_topic *t,
                       const Cairn__Native__ReverseTopic *c, struct uuid *id, struct metadata_reply *reply)
{
    if (t->mirroring.state != MIRROR_REVERSING || t->mirroring.mirror->id != c->mirror) {
        metadata_refuse(reply, ERR_REFUSED, "topic \"%.100s\" is not being reversed by this mirror", t->name);
        return false;
    }
    if (!metadata_uuid(&c->new_topic_id, id) || metadata_fsm_topic(m, id) != NULL ||
        metadata_fsm_restorable_topic(m, id) != NULL || metadata_fsm_topic_deleted(m, id)) {
        metadata_refuse(reply, ERR_INVALID, "a topic needs an id of its own");
        return false;
    }
    for (size_t i = 0; i < c->n_diverged; i++) {
        if (c->diverged[i] >= t->n_partitions || (i > 0 && c->diverged[i] <= c->diverged[i - 1])) {
            metadata_refuse(reply, ERR_INVALID, "the diverged partitions must exist, and be in ascending order");
            return false;
        }
    }
    if (c->n_diverged > 0) {
        reply->error = metadata_check_deletion(t, reply->text);
    }
    return reply->error == 0;
}

/* The partitions that stay keep their requests to erase keys, so the results go with @t to its new @id. */
static void move_erasure_results(struct metadata_erasure *e, const struct metadata_topic *t, const struct uuid *id,
                                 bool has_diverged)
{
    for (uint32_t i = 0; i < e->n_results; i++) {
        ErasureResult *r = e->results[i];
        if (memcmp(r->topic_id.data, &t->id, sizeof t->id) == 0) {
            memcpy(r->topic_id.data, id, sizeof *id);
            r->first_group = t->partitions[0].group;
            r->incomplete = r->incomplete || (has_diverged && r->unreadable_ms == 0);
        }
    }
}

static int finish_reversal(struct metadata_fsm *m, struct topic_item *item, const Cairn__Native__ReverseTopic *c,
                           const struct uuid *id, uint64_t index)
{
    struct metadata_topic *t = &item->topic;

    assert(t->mirroring.reversal != 0 && t->mirroring.reversal < index);
    if (name_history_note(m, t, NAME_DELETED, index) != 0 || metadata_remember_deleted(m, &t->id, t->name) != 0) {
        return ERR_NOMEM;
    }
    metadata_unlink_topic(m, item);
    for (size_t i = 0; i < c->n_diverged; i++) {
        if (metadata_renew_partition(m, &t->partitions[c->diverged[i]]) != 0) {
            return ERR_NOMEM;
        }
    }
    for (size_t i = 0; c->n_diverged > 0 && i < erased_keys_count(t->erased_keys); i++) {
        t->erased_keys->checksums[i] |= ERASED_KEYS_UNDONE;
    }
    move_erasure_results(&m->erasure, t, id, c->n_diverged > 0);
    t->id = *id;
    t->created_index = index;
    t->mirroring.state = MIRROR_FOLLOWING;
    t->mirroring.complete_ms = c->promoted_ms;
    if (metadata_link_topic(m, item) != 0) {
        return ERR_NOMEM;
    }
    return name_history_note(m, t, NAME_CREATED, index);
}

int metadata_apply_reverse_topic(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    const Cairn__Native__ReverseTopic *c = command->reverse_topic;
    struct topic_mirroring to = {
        .state = MIRROR_REVERSING, .mirror = metadata_fsm_mirror(m, c->mirror), .reversal = index};
    struct topic_item *item = metadata_topic_of(m, &c->topic_id, reply);
    struct uuid id;
    int rv = 0;

    if (item == NULL) {
        return 0;
    }
    if (to.mirror == NULL || to.mirror->state != MIRROR_FOLLOWING) {
        metadata_refuse(reply, ERR_REFUSED, "the mirror was deleted or promoted, or is being promoted");
    } else if (!metadata_uuid(&c->source_topic_id, &to.source_id)) {
        metadata_refuse(reply, ERR_INVALID, "a mirrored topic needs the id that it has at the source");
    } else if (!c->finish) {
        begin_reversal(m, &item->topic, &to, reply);
    } else if (can_finish(m, &item->topic, c, &id, reply)) {
        item->topic.mirroring.source_id = to.source_id;
        rv = finish_reversal(m, item, c, &id, index);
    }
    if (reply->error == 0) {
        metadata_mirror_topic_changed(m, &item->topic, index);
    }
    return rv;
}

#include "node/shard/replica.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/shard/shard_internal.h"
#include "raft/group/import.h"

/* The group id shows the kind. So the log alone is enough to resume its replicas. */
static const struct replica_kind *kind_of(uint64_t group)
{
    return replica_kinds[metadata_is_coordinator(group) ? REPLICA_COORDINATOR : REPLICA_PARTITION];
}

struct replica *replica_find(struct shard *shard, uint64_t group, const struct replica_kind *kind)
{
    struct replica *r;
    HASH_FIND(hh, shard->replicas, &group, sizeof group, r);
    return r == NULL || kind == NULL || r->kind == kind ? r : NULL;
}

void replica_mark_dirty(struct replica *r)
{
    if (list_empty(&r->dirty)) {
        list_push_back(&r->shard->dirty[r->kind->id], &r->dirty);
        env_wake(r->shard->env);
    }
}

void replica_wake_dirty(struct shard *shard)
{
    for (size_t kind = 0; kind < REPLICA_KINDS; kind++) {
        struct list dirty;
        struct list *pos;
        list_init(&dirty);
        list_splice_back(&dirty, &shard->dirty[kind]);
        while ((pos = list_pop_front(&dirty)) != NULL) {
            replica_kinds[kind]->wake(list_entry(pos, struct replica, dirty));
        }
    }
}

/* ---- what the group reports ------------------------------------------------------------------------------------- */

static void on_apply(void *data, const struct entry *entry, struct group_proposal *own)
{
    struct replica *r = data;
    char text[ERRMSG_SIZE];
    int rv = r->kind->apply(r, entry, own);
    if (rv != 0) {
        snprintf(text, sizeof text, "apply entry %llu: %s", (unsigned long long)entry->index, err_text(rv));
        group_fail(r->group, rv, text);
    }
}

static int on_encode(void *data, bool begin, size_t bytes)
{
    struct replica *r = data;
    return state_copy_encode(&r->copy, r->kind->fsm, r->fsm, r->group, begin, bytes);
}

static int on_restore(void *data, bool begin, const uint8_t *bytes, size_t size, bool *done)
{
    struct replica *r = data;
    int rv = state_copy_restore(&r->copy, r->kind->fsm, begin, bytes, size, done);
    return rv == 0 && bytes != NULL && *done && r->kind->restoring != NULL ? r->kind->restoring(r, r->copy.fsm) : rv;
}

static void on_restored(void *data, uint64_t index)
{
    struct replica *r = data;
    r->fsm = state_copy_take(&r->copy);
    assert(r->fsm != NULL);
    r->kind->restored(r);
    replica_mark_dirty(r);
}

static int on_outline(void *data, uint64_t after)
{
    struct replica *r = data;
    return r->kind->outline(r, after);
}

static int on_outlined(void *data, uint64_t index, const uint8_t *bytes, size_t size)
{
    struct replica *r = data;
    return r->kind->outlined(r, index, bytes, size);
}

static int on_extracted(void *data)
{
    struct replica *r = data;
    return r->kind->extracted(r);
}

static int on_merge_begin(void *data, const struct group_extract *source, uint64_t *position)
{
    struct replica *r = data;
    return r->kind->merge_begin(r, source, position);
}

static int on_merge(void *data, uint64_t ticket, const struct entry *entry)
{
    struct replica *r = data;
    return r->kind->merge(r, ticket, entry);
}

static int64_t on_start(void *data)
{
    struct replica *r = data;
    return r->kind->start(r);
}

static void on_forget(void *data, int64_t start)
{
    struct replica *r = data;
    r->kind->forget(r, start);
}

static void set_leadership(struct replica *r, bool leading, bool ready, uint64_t term)
{
    struct replica_leadership before = {r->leading, r->ready, r->term};
    assert(leading || !ready);
    r->leading = leading;
    r->ready = ready;
    r->term = term;
    r->kind->leadership(r, &before);
}

static void on_leadership(void *data, bool leading, bool ready, uint64_t term)
{
    struct replica *r = data;
    set_leadership(r, leading, ready, term);
    replica_mark_dirty(r);
}

struct failed_note {
    struct env_message message;
    struct shards *set;
    uint64_t group;
    uint64_t replica;
    int err;
};

static void deliver_failed(struct env_message *message)
{
    struct failed_note *note = container_of(message, struct failed_note, message);
    note->set->ops.failed(note->set->data, note->group, note->replica, note->err);
    free(note);
}

static void on_failed(void *data, int err, const char *text)
{
    struct replica *r = data;
    struct failed_note *note = malloc(sizeof *note);
    r->failed = true;
    set_leadership(r, false, false, r->term);
    replica_mark_dirty(r);
    if (note != NULL) {
        note->message.run = deliver_failed;
        note->set = r->shard->set;
        note->group = r->id;
        note->replica = r->replica_id;
        note->err = err;
        env_post(r->shard->set->env, &note->message);
    }
}

#define GROUP_OPS                                                                                                      \
    .apply = on_apply, .leadership = on_leadership, .failed = on_failed, .encode = on_encode, .restore = on_restore,   \
    .restored = on_restored

static const struct group_ops group_ops = {GROUP_OPS};
static const struct group_ops reader_ops = {GROUP_OPS, .outline = on_outline, .outlined = on_outlined,
                                            .extracted = on_extracted, .start = on_start, .forget = on_forget,
                                            .merge_begin = on_merge_begin, .merge = on_merge};

/* ---- life ------------------------------------------------------------------------------------------------------- */

static struct replica *replica_new(struct shard *shard, uint64_t group, uint64_t replica)
{
    const struct replica_kind *kind = kind_of(group);
    struct replica *r = kind->new(shard);
    if (r == NULL) {
        return NULL;
    }
    r->kind = kind;
    r->shard = shard;
    r->id = group;
    r->replica_id = replica;
    list_init(&r->dirty);
    assert(replica_find(shard, group, NULL) == NULL);
    HASH_ADD(hh, shard->replicas, id, sizeof r->id, r);
    if (r->hh.tbl == NULL) { /* uthash's sign that it found no memory */
        kind->free(r);
        return NULL;
    }
    shard->replica_changes++;
    return r;
}

static void replica_free(struct replica *r)
{
    assert(replica_find(r->shard, r->id, NULL) == r);
    HASH_DEL(r->shard->replicas, r);
    r->shard->replica_changes++;
    list_remove(&r->dirty);
    state_copy_close(&r->copy, r->kind->fsm);
    r->kind->free(r);
}

enum how { FOUND, JOIN, RESUME };

static int replica_start(struct shard *shard, struct group_params *params, enum how how)
{
    struct replica *r = replica_new(shard, params->group, params->replica);
    int rv;
    if (r == NULL) {
        return ERR_NOMEM;
    }
    params->ops = r->kind->reads_log ? &reader_ops : &group_ops;
    params->wal_writer = r->kind->wal_writer;
    params->data = r;
    rv = how == FOUND  ? group_found(shard->host, params, &r->group)
         : how == JOIN ? group_join(shard->host, params, &r->group)
                       : group_resume(shard->host, params, &r->group);
    if (rv != 0) {
        replica_free(r);
        return rv;
    }
    if (!r->kind->reads_log) {
        group_trim(r->group, UINT64_MAX);
    }
    return 0;
}

int replica_resume(struct shard *shard, uint64_t group, uint64_t replica)
{
    struct group_params params = {.group = group, .replica = replica};

    if (list_empty(&shard->hook.link)) {
        return ERR_SHUTDOWN; /* the next start resumes it */
    }
    return replica_find(shard, group, NULL) != NULL ? 0 : replica_start(shard, &params, RESUME);
}

struct resume_scan {
    struct shard *shard;
    int err;
    uint32_t damaged;
};

bool replica_is_stored(const struct wal_group_info *info)
{
    return info->group != METADATA_GROUP && (info->group & GROUP_STATE_LOG) == 0 && !info->tombstone;
}

static void resume_one(void *data, struct wal_group *g)
{
    struct resume_scan *scan = data;
    struct group_params params = {0};
    struct wal_group_info info;

    wal_group_info(g, &info);
    if (info.tombstone && info.group != METADATA_GROUP) {
        wal_tombstone_forget(scan->shard->wal, info.group); /* see deleted() */
    }
    if (!replica_is_stored(&info) || scan->err != 0 ||
        shard_map_find(scan->shard->set, info.group) != scan->shard->id) {
        return;
    }
    if (info.damaged) {
        log_event(scan->shard->env->logger, LOG_ERROR, "replica_damaged",
                  "group=%llu replica=%llu text=\"its records are corrupt: it will not vote or lead again\"",
                  (unsigned long long)info.group, (unsigned long long)info.replica);
        return;
    }
    if (import_is_unfinished(&info)) {
        return;
    }
    params.group = info.group;
    params.replica = info.replica;
    scan->err = replica_start(scan->shard, &params, RESUME);
}

int replica_resume_all(struct shard *shard)
{
    struct resume_scan scan = {.shard = shard};
    wal_group_each(shard->wal, resume_one, &scan);
    return scan.err;
}

static void count_unresumed(void *data, struct wal_group *g)
{
    struct resume_scan *scan = data;
    struct wal_group_info info;

    wal_group_info(g, &info);
    scan->damaged += info.damaged && !info.tombstone && (info.group & GROUP_STATE_LOG) == 0 &&
                     group_host_find(scan->shard->host, info.group) == NULL;
}

uint32_t replica_count_unresumed(struct shard *shard)
{
    struct resume_scan scan = {.shard = shard};
    wal_group_each(shard->wal, count_unresumed, &scan);
    return scan.damaged;
}

/* End its requests. Those that wait for the group end when the caller closes or deletes it directly after this. */
static void resign(struct replica *r, int error)
{
    set_leadership(r, false, false, r->term);
    r->kind->end_waiting(r, error);
}

void replica_close_all(struct shard *shard)
{
    struct replica *r;
    struct replica *next;
    for (size_t kind = REPLICA_KINDS; kind-- > 0;) {
        HASH_ITER (hh, shard->replicas, r, next) {
            if (r->kind->id == kind) {
                resign(r, ERR_SHUTDOWN);
                group_close(r->group);
                replica_free(r);
            }
        }
    }
}

void replica_abandon_all(struct shard *shard)
{
    struct replica *r;
    struct replica *next;
    HASH_ITER (hh, shard->replicas, r, next) {
        r->kind->abandon(r);
        replica_free(r);
    }
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

void replica_open_run(struct shard *shard, struct shard_op *op)
{
    struct replica_open *open = container_of(op, struct replica_open, op);
    struct group_params params = {
        .group = open->group,
        .replica = open->replica,
        .founders = open->founder ? &open->founders : NULL,
        .preferred = open->preferred,
    };

    if (replica_find(shard, open->group, NULL) != NULL) {
        open->error = ERR_EXISTS;
    } else if (import_discard(shard->host, open->group, open->replica) == 0) {
        open->error = replica_start(shard, &params, RESUME);
    } else {
        open->error = replica_start(shard, &params, open->founder ? FOUND : JOIN);
    }
    shard_op_complete(op);
}

/* No tombstone is needed afterwards: replicas are founded only from metadata that its leader has confirmed since this
 * start, and that never names a deleted one again. */
static void deleted(void *data)
{
    struct replica_delete *del = data;
    wal_tombstone_forget(del->op.shard->wal, del->group);
    shard_op_complete(&del->op);
}

static void records_deleted(struct wal_write *write)
{
    deleted(container_of(write, struct replica_delete, write));
}

/* Damaged records were never resumed: they are deleted in the log itself. */
static void delete_records(struct shard *shard, struct replica_delete *del)
{
    struct wal_group *g = wal_group_find(shard->wal, del->group);
    struct wal_group_info info = {0};

    if (g != NULL) {
        wal_group_info(g, &info);
    }
    if (g == NULL || info.tombstone) {
        del->error = ERR_NOT_FOUND;
        shard_op_complete(&del->op);
        return;
    }
    del->write.done = records_deleted;
    wal_group_delete(shard->wal, g, &del->write);
    group_delete_snapshots(shard->host, del->group);
}

void replica_delete_run(struct shard *shard, struct shard_op *op)
{
    struct replica_delete *del = container_of(op, struct replica_delete, op);
    struct replica *r = replica_find(shard, del->group, NULL);

    del->error = 0;
    if (r == NULL) {
        delete_records(shard, del);
        return;
    }
    resign(r, ERR_UNKNOWN_TOPIC);
    group_delete(r->group, deleted, del);
    replica_free(r);
}

static void forced(void *data)
{
    struct replica_force *f = data;
    struct shard *shard = f->op.shard;

    f->error = replica_resume(shard, f->force.group, f->force.replica);
    if (f->error == 0 && kind_of(f->force.group)->forced != NULL) {
        kind_of(f->force.group)->forced(replica_find(shard, f->force.group, NULL), f->salvages);
    }
    shard_op_complete(&f->op);
}

/* A compacted record may be left only in the extract, so a replica that has copied one keeps all of it. */
static int skip_to_extract(struct replica *r, struct group_force *f)
{
    struct snapshot state;

    r->kind->skip_to_extract(r);
    snapshot_init(&state);
    int rv = snapshot_encode(&state, r->kind->fsm, r->fsm, SIZE_MAX);
    if (rv == 0) {
        group_force_snapshot(r->group, f, state.data, state.size);
        f->last = UINT64_MAX;
    }
    snapshot_close(&state);
    return rv;
}

void replica_force_run(struct shard *shard, struct shard_op *op)
{
    struct replica_force *f = container_of(op, struct replica_force, op);
    struct replica *r = replica_find(shard, f->force.group, NULL);

    f->error = group_force_check(shard->host, &f->force);
    if (f->error != 0) {
        shard_op_complete(op);
        return;
    }
    if (r != NULL) {
        f->force.last = r->failed ? f->force.last : UINT64_MAX; /* it may have gone on since it was examined */
        bool skips = group_lacks_extracted(r->group, f->force.last);
        if (skips && !r->kind->prepare_skip(r, f)) {
            return;
        }
        resign(r, ERR_NOT_LEADER);
        if (skips && skip_to_extract(r, &f->force) != 0) {
            env_fatal(shard->env, "out of memory while recovering a group");
        }
        group_close(r->group);
        replica_free(r);
    }
    group_force(shard->host, &f->force, forced, f);
}

static bool keeps_leadership(struct shard *shard, uint64_t group)
{
    struct replica *r = replica_find(shard, group, NULL);

    return r != NULL && r->kind->keeps_leadership != NULL && r->kind->keeps_leadership(r);
}

void replica_transfer_run(struct shard *shard, struct shard_op *op)
{
    struct replica_transfer *transfer = container_of(op, struct replica_transfer, op);
    struct group *g = group_host_find(shard->host, transfer->group);
    const struct core_config *config = g != NULL ? group_config(g) : NULL;
    const struct core_member *heir = config != NULL ? core_config_find(config, transfer->replica) : NULL;
    bool found = transfer->replica == 0 ? g != NULL : heir != NULL && heir->role == CORE_VOTER;

    found = found && (transfer->urgency == TRANSFER_NOW || group_is_level(g, transfer->replica));
    found = found && (transfer->urgency != TRANSFER_IF_CONVENIENT || !keeps_leadership(shard, transfer->group));
    /* A hand-over to a replica that is gone or behind would stop the group until its time limit. */
    transfer->error = found ? group_transfer(g, transfer->node) : ERR_NOT_FOUND;
    shard_op_complete(op);
}

static void list_one(void *data, struct wal_group *g)
{
    struct replica_list *list = data;
    struct wal_group_info info;

    wal_group_info(g, &info);
    if (!replica_is_stored(&info)) {
        return;
    }
    if (list->n == list->capacity) {
        size_t capacity = list->capacity == 0 ? 64 : 2 * list->capacity;
        struct replica_found *found = realloc(list->found, capacity * sizeof *found);
        if (found == NULL) {
            list->error = ERR_NOMEM;
            return;
        }
        list->found = found;
        list->capacity = capacity;
    }
    list->found[list->n++] = (struct replica_found){info.group, info.replica, info.damaged, import_is_unfinished(&info)};
}

void replica_list_run(struct shard *shard, struct shard_op *op)
{
    struct replica_list *list = container_of(op, struct replica_list, op);
    list->found = NULL;
    list->n = 0;
    list->capacity = 0;
    list->error = 0;
    wal_group_each(shard->wal, list_one, list);
    shard_op_complete(op);
}

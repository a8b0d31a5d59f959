#include "node/service/restore/restore_erased_keys.h"

#include <stdio.h>

#include "node/fsm/partition/erasure_message.h"
#include "node/service/task/peer.h"

#define LEADER_TIMEOUT_MS 10000

/* ---- in this cluster ---- */

struct asking {
    struct restore_key_search *search;
    uint32_t partition;
    uint32_t first_keys;
};

static peer_response_cb leader_responded;

static void ask_leader(struct task *t)
{
    Cairn__Native__ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;
    const struct asking *a = t->state;

    request.group = a->search->topic->partitions[a->partition].group;
    request.lists_keys = true;
    request.first_keys = a->first_keys;
    task_call(t,
              &(struct peer_call){.name = PEER_ERASURE,
                                  .request = &request,
                                  .group = request.group,
                                  .deadline_ms = env_now_ms(t->service->env) + LEADER_TIMEOUT_MS},
              leader_responded);
}

static void leader_responded(struct task *t, struct peer_response *r)
{
    const Cairn__Native__ErasurePeerResponse *response = r->message;
    struct asking *a = t->state;
    int rv = r->error;

    for (size_t i = 0; rv == 0 && i < response->n_keys; i++) {
        rv = erasure_add_message(&a->search->found[a->partition], response->keys[i], 0);
        a->first_keys++;
    }
    if (rv == 0 && response->n_keys == 0) {
        a->partition++;
        a->first_keys = 0;
    }
    a->search->status = rv;
    if (rv != 0 || a->partition == a->search->topic->n_partitions) {
        task_finish(t);
    } else {
        ask_leader(t);
    }
}

void restore_keys_of_leaders(struct task *t, struct restore_key_search *search, task_cb *done)
{
    static const struct task_kind kind = {.size = sizeof(struct asking)};
    struct task *child = task_spawn(t, &kind, done);

    if (child != NULL) {
        ((struct asking *)child->state)->search = search;
        ask_leader(child);
    }
}

/* ---- in a restore point ---- */

struct replaying {
    struct restore_key_search *search;
    struct point_reader *reader;
    struct block_replay *replays; /* one for each partition */
    uint32_t n_replays;
};

static int choose_partitions(void *task, struct point_reader *reader, const struct point *point)
{
    struct replaying *r = ((struct task *)task)->state;

    for (uint32_t i = 0; i < r->n_replays; i++) {
        const struct point_row *row = point_row(point, r->search->topic->partitions[i].group);
        if (row == NULL) {
            continue;
        }
        r->replays[i].kind = &partition_fsm_kind;
        if (block_replay_open(&r->replays[i]) != 0) {
            return ERR_NOMEM;
        }
        erasure_remember(r->replays[i].fsm, &r->search->found[i]);
        point_reader_want(reader, row, &r->replays[i]);
    }
    return 0;
}

static int replay_block(void *task, const struct point_reader_block *block)
{
    struct block_replay *replay = block->group;
    struct block_entries entries;
    int rv = block_entries_decode(block->info, block->buf, block->bytes, &entries);

    if (rv != 0) {
        return rv;
    }
    if (block->info->kind == BLOCK_STATE) {
        rv = block_replay_add(replay, BLOCK_STATE, &entries);
    }
    for (uint32_t i = 0; block->info->kind == BLOCK_ENTRIES && i < entries.n && rv == 0; i++) {
        rv = restored_apply_without_once(replay->fsm, entries.items[i]);
    }
    block_entries_free(&entries);
    return rv;
}

/* What was read before an error is right too. */
static void replay_ended(void *task, int status, const char *errmsg)
{
    struct replaying *r = ((struct task *)task)->state;

    r->search->status = status;
    (void)snprintf(r->search->errmsg, sizeof r->search->errmsg, "%s", status != 0 ? errmsg : "");
    for (uint32_t i = 0; i < r->n_replays; i++) {
        const struct partition_erasure *e = r->replays[i].fsm != NULL ? partition_fsm_erasure(r->replays[i].fsm) : NULL;
        for (uint32_t k = 0; e != NULL && k < e->n_requests; k++) {
            if (erasure_add(&r->search->found[i], e->requests[k], e->requests[k].keys.hashes) != 0) {
                r->search->status = ERR_NOMEM;
            }
        }
    }
    task_finish(task);
}

static void replaying_stop(struct task *t)
{
    struct replaying *r = t->state;

    point_reader_close(r->reader);
    for (uint32_t i = 0; i < r->n_replays; i++) {
        block_replay_close(&r->replays[i]);
    }
}

void restore_keys_of_point(struct task *t, struct restore_key_search *search, const struct object_ref *point,
                           task_cb *done)
{
    static const struct task_kind kind = {.size = sizeof(struct replaying), .stop = replaying_stop};
    static const struct point_reader_ops ops = {choose_partitions, replay_block, replay_ended};
    struct task *child = task_spawn(t, &kind, done);
    struct replaying *r = child != NULL ? child->state : NULL;

    if (r == NULL) {
        return;
    }
    r->search = search;
    r->replays = task_alloc(child, search->topic->n_partitions, sizeof *r->replays);
    if (r->replays == NULL) {
        return;
    }
    r->n_replays = search->topic->n_partitions;
    r->reader = point_reader_open(&((struct restore_work *)job_state(t))->source,
                                  shards_pool(cluster_shards(service_cluster(t->service))), point, &ops, child);
    if (r->reader == NULL) {
        replay_ended(child, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

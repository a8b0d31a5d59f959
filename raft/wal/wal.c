/* The shard log's calls: groups, the queue, the cache of recent entries, opening and closing. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

void wal_fatal_nomem(struct wal *wal)
{
    env_fatal(wal->env, "shard log: out of memory");
}

/* ---- groups ------------------------------------------------------------------------------------------------------ */

struct wal_group *wal_group_new(struct wal *wal, uint64_t group, uint64_t replica)
{
    struct wal_group *g = calloc(1, sizeof(*g));

    if (g == NULL) {
        return NULL;
    }
    g->group = group;
    g->replica = replica;
    g->refs = 1;
    g->recent.first = UINT64_MAX;
    list_init(&g->link);
    g->index.wal = wal;
    wal_index_reset(&g->index, 1);
    HASH_ADD(hh, wal->groups, group, sizeof(g->group), g);
    if (g->hh.tbl == NULL) {
        free(g);
        return NULL;
    }
    return g;
}

void wal_group_ref(struct wal_group *g)
{
    assert(g->refs > 0);
    g->refs++;
}

void wal_group_unref(struct wal_group *g)
{
    assert(g->refs > 0);
    if (--g->refs > 0) {
        return;
    }
    assert(list_empty(&g->link));
    wal_index_reset(&g->index, 1);
    assert(g->consumers.n_extents == 0);
    free((void *)g->consumers.extents);
    free(g->recent.ring);
    free(g);
}

struct wal_group *wal_group_find(struct wal *wal, uint64_t group)
{
    struct wal_group *g;

    HASH_FIND(hh, wal->groups, &group, sizeof(group), g);
    return g;
}

void wal_group_each(struct wal *wal, void (*each)(void *data, struct wal_group *g), void *data)
{
    struct wal_group *g;
    struct wal_group *next;

    HASH_ITER(hh, wal->groups, g, next)
    {
        each(data, g);
    }
}

void wal_group_info(const struct wal_group *g, struct wal_group_info *info)
{
    *info = (struct wal_group_info){.group = g->group,
                                    .replica = g->replica,
                                    .incarnation = g->now.incarnation,
                                    .term = g->now.term,
                                    .vote = g->now.vote,
                                    .first_index = g->index.first,
                                    .last_index = g->index.last,
                                    .founder = (g->now.flags & WAL_STATE_FOUNDER) != 0,
                                    .damaged = (g->now.flags & WAL_STATE_DAMAGED) != 0,
                                    .tombstone = (g->now.flags & WAL_STATE_TOMBSTONE) != 0};
}

uint64_t wal_group_term(const struct wal_group *g, uint64_t index)
{
    const struct wal_item *item = wal_index_at(&g->index, index);
    return item == NULL ? 0 : item->term;
}

uint8_t wal_group_kind(const struct wal_group *g, uint64_t index)
{
    if (wal_index_at(&g->index, index) == NULL || wal_page_need(g->index.wal, *wal_index_page(&g->index, index)) != 0) {
        return 0;
    }
    return wal_index_at(&g->index, index)->kind;
}

uint32_t wal_group_length(const struct wal_group *g, uint64_t index)
{
    const struct wal_item *item = wal_index_at(&g->index, index);
    return item == NULL ? 0 : item->length;
}

uint64_t wal_group_saved_bytes(const struct wal_group *g)
{
    return g->index.saved_bytes > 0 ? (uint64_t)g->index.saved_bytes : 0;
}

void wal_group_set_lifetime(struct wal_group *g, uint64_t lifetime_ms)
{
    g->lifetime_ms = lifetime_ms;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

void wal_enqueue(struct wal *wal, struct wal_write *write, enum wal_op op)
{
    struct wal_write_impl *impl = wal_write_impl(write);
    uint64_t bytes = wal_record_size(sizeof(struct wal_disk_state));

    assert(!wal->closing || op == WAL_OP_COPY || op == WAL_OP_DROP);
    impl->op = (uint8_t)op;
    impl->head_done = false;
    impl->cursor = 0;
    list_push_back(&wal->queue, &write->link);
    for (uint32_t i = 0; i < write->n_entries; i++) {
        bytes += wal_entry_size(write->entries[i]->length);
    }
    wal->queue_bytes += bytes;
    wal->account.granted_bytes -= MIN(wal->account.granted_bytes, bytes);
    if (write->group != NULL) {
        wal_group_ref(write->group);
    }
    if (!wal_op_lazy(impl->op)) {
        wal->n_eager++;
        env_wake(wal->env);
    } else if (!timer_active(&wal->closing_timer)) {
        env_timer_start(wal->env, &wal->closing_timer, WAL_CLOSING_DELAY_MS);
    }
}

/* Apply a write to the state that accessors and readers see, before it is flushed. */
static void apply_now(struct wal *wal, struct wal_write *write)
{
    struct wal_group *g = write->group;

    if (write->has_hard_state) {
        g->now.term = write->term;
        g->now.vote = write->vote;
    }
    if (write->n_entries == 0) {
        return;
    }
    assert(write->entries[0]->index >= g->index.first && write->entries[0]->index <= g->index.last + 1);
    wal_group_drop_above(wal, g, write->entries[0]->index - 1);
    if (wal_index_append(&g->index, write->entries, write->n_entries) != 0) {
        wal_fatal_nomem(wal);
    }
    g->n_unsynced += write->n_entries;
    for (uint32_t i = 0; i < write->n_entries; i++) {
        struct entry *entry = write->entries[i];
        assert(entry->group == g->group);
        if (wal_recent_push(&g->recent, entry->index, entry) != 0) {
            wal_fatal_nomem(wal);
        }
        wal->appended_bytes += entry->length;
        wal_cache_push(wal, g, entry);
    }
}

int wal_group_create(struct wal *wal, uint64_t group, uint64_t replica, bool founder, struct wal_write *write,
                     struct wal_group **out)
{
    struct wal_group *g;

    if (wal_group_find(wal, group) != NULL) {
        return ERR_EXISTS;
    }
    g = wal_group_new(wal, group, replica);
    if (g == NULL) {
        return ERR_NOMEM;
    }
    g->now.incarnation = 1;
    g->now.flags = founder ? WAL_STATE_FOUNDER : 0;
    write->group = g;
    wal_write_impl(write)->founder = founder;
    apply_now(wal, write);
    wal_enqueue(wal, write, WAL_OP_CREATE);
    *out = g;
    return 0;
}

void wal_append(struct wal *wal, struct wal_write *write)
{
    assert(!(write->group->now.flags & WAL_STATE_TOMBSTONE));
    apply_now(wal, write);
    wal_enqueue(wal, write, WAL_OP_APPEND);
}

void wal_group_install(struct wal *wal, struct wal_group *g, uint64_t next_index, struct wal_write *write)
{
    assert(!(g->now.flags & WAL_STATE_TOMBSTONE) && write->n_entries == 0 && next_index > 0);
    write->group = g;
    g->now.incarnation++;
    wal_group_drop_all(wal, g, next_index);
    apply_now(wal, write);
    wal_write_impl(write)->value = next_index;
    wal_enqueue(wal, write, WAL_OP_INSTALL);
}

void wal_group_delete(struct wal *wal, struct wal_group *g, struct wal_write *write)
{
    assert(!(g->now.flags & WAL_STATE_TOMBSTONE));
    write->group = g;
    write->has_hard_state = false;
    write->n_entries = 0;
    g->now.flags |= WAL_STATE_TOMBSTONE;
    wal_group_drop_all(wal, g, g->index.last + 1);
    wal_enqueue(wal, write, WAL_OP_DELETE);
}

static void own_write_done(struct wal_write *write)
{
    free(write);
}

static struct wal_write *own_write_new(struct wal_group *g)
{
    struct wal_write *write = calloc(1, sizeof(*write));

    if (write != NULL) {
        write->group = g;
        write->done = own_write_done;
    }
    return write;
}

void wal_enqueue_own(struct wal *wal, enum wal_op op, uint64_t value)
{
    struct wal_write *write = own_write_new(NULL);

    if (write == NULL) {
        wal_fatal_nomem(wal);
    }
    wal_write_impl(write)->value = value;
    wal_enqueue(wal, write, op);
}

void wal_tombstone_forget(struct wal *wal, uint64_t group)
{
    struct wal_group *g = wal_group_find(wal, group);
    struct wal_write *write;

    if (g == NULL || !(g->now.flags & WAL_STATE_TOMBSTONE) || wal->closing) {
        return;
    }
    write = own_write_new(g);
    if (write == NULL) {
        return; /* the tombstone stays; the caller may try again */
    }
    wal_enqueue(wal, write, WAL_OP_FORGET);
    wal_walk_leave(&wal->carry.walk, g);
    HASH_DEL(wal->groups, g);
    wal_group_unref(g);
}

void wal_group_trim(struct wal *wal, struct wal_group *g, uint64_t index)
{
    struct wal_write *write;

    if (index > g->index.last + 1) {
        index = g->index.last + 1;
    }
    if (index <= g->index.first || (g->now.flags & WAL_STATE_TOMBSTONE)) {
        return;
    }
    write = own_write_new(g);
    if (write == NULL) {
        return; /* the next trim covers this one too */
    }
    wal_group_drop_below(wal, g, index);
    wal_write_impl(write)->value = index;
    wal_enqueue(wal, write, WAL_OP_TRIM);
}

static void mark(struct wal *wal, struct wal_group *g, bool damaged)
{
    struct wal_write *write;

    if (damaged == ((g->now.flags & WAL_STATE_DAMAGED) != 0) || (g->now.flags & WAL_STATE_TOMBSTONE) || wal->closing) {
        return;
    }
    g->now.flags ^= WAL_STATE_DAMAGED;
    write = own_write_new(g);
    if (write == NULL) {
        wal_fatal_nomem(wal);
    }
    wal_enqueue(wal, write, damaged ? WAL_OP_DAMAGE : WAL_OP_REVIVE);
}

void wal_group_damage(struct wal *wal, struct wal_group *g)
{
    mark(wal, g, true);
}

void wal_group_revive(struct wal *wal, struct wal_group *g)
{
    mark(wal, g, false);
}

void wal_stats(const struct wal *wal, struct wal_stats *stats)
{
    *stats = wal->stats;
    wal_check_stats(wal, stats);
    stats->queue_bytes = wal->queue_bytes;
    stats->disk_wait_ns += wal->flush.running ? wal_pace_hanging_ns(wal) : 0;
    stats->bytes_packable = wal->account.packable_bytes;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

void wal_hook_run(struct env_hook *hook)
{
    struct wal *wal = container_of(hook, struct wal, hook);

    if (!wal->started) {
        wal->started = true;
        wal_prepare_next(wal);
    }
    wal->account.granted_bytes = 0;
    if (!wal->stalled) {
        wal_flush_start(wal, true);
    }
    wal_read_answer_unfounded(wal);
    if (wal->reclaim_due) {
        wal_reclaim(wal);
    }
    if (wal->carry.active || !wal_save_is_due(wal)) {
        wal_carry_step(wal);
    } else {
        wal_save_start(wal);
    }
    wal_paging_turn(wal);
    wal_release_ready(wal);
    wal_account_publish(wal, false);
    if (wal->closing) {
        wal_maybe_closed(wal);
    }
}

static bool params_allowed(const struct wal_params *p)
{
    return p->file_size_bytes >= WAL_FILE_SIZE_MIN && p->file_size_bytes <= WAL_FILE_SIZE_MAX &&
           p->file_size_bytes % WAL_BLOCK_SIZE == 0 && strlen(p->dir) < ENV_PATH_MAX - 64;
}

static int open_once(const struct wal_params *params, enum wal_start start, struct wal **out, struct wal_recovery *recovery,
                     char *errmsg)
{
    struct wal *wal;
    int rv;

    memset(recovery, 0, sizeof(*recovery));
    if (!params_allowed(params)) {
        snprintf(errmsg, ERRMSG_SIZE, "shard log: file size %llu or directory name not allowed",
                 (unsigned long long)params->file_size_bytes);
        return ERR_INVALID;
    }
    wal = calloc(1, sizeof(*wal));
    if (wal == NULL) {
        goto err_memory;
    }
    wal->params = *params;
    wal->alone.n_logs = 1;
    wal->params.budget = params->budget != NULL ? params->budget : &wal->alone;
    wal->env = params->env;
    wal->flush.wal = wal;
    wal->inline_max_bytes = params->inline_max_bytes == 0 ? WAL_INLINE_MAX_BYTES : params->inline_max_bytes;
    wal->disk_free = UINT64_MAX;
    wal->account.others_total_bytes = UINT64_MAX; /* they may not have been opened yet */
    wal_paging_init(wal);
    wal_carry_init(wal);
    list_init(&wal->streamed);
    list_init(&wal->queue);
    list_init(&wal->unfounded);
    wal_read_cache_init(&wal->read_cache);
    list_init(&wal->job_list);
    list_init(&wal->flush.done);
    list_init(&wal->completing);
    timer_init(&wal->closing_timer, wal_closing_fire);
    timer_init(&wal->tick, wal_tick_fire);
    timer_init(&wal->check.timer, wal_check_fire);
    wal->dir = strdup(params->dir);
    if (wal->dir == NULL) {
        goto err_after_alloc;
    }
    wal->params.dir = wal->dir;
    wal_purge_load(wal);
    rv = wal_recover(wal, start, recovery, errmsg);
    if (rv != 0) {
        wal_free(wal);
        return rv;
    }
    if (!params->read_only) {
        wal->file_sequence_first = wal->current->sequence;
        wal_recount_files(wal);
        wal_account_publish(wal, true);
    }
    wal_purge_taint(wal, wal->file_sequence_last);
    wal_pace_init(wal);
    wal_spare_init(wal);
    wal->hook.run = wal_hook_run;
    env_hook_add_at(wal->env, &wal->hook, ENV_PHASE_FLUSH);
    wal->switched_ns = env_now_ns(wal->env);
    wal->file_took_ns = UINT64_MAX;
    wal->reclaim_due = true;
    env_timer_start(wal->env, &wal->tick, WAL_TICK_MS);
    env_timer_start(wal->env, &wal->closing_timer, WAL_CLOSING_DELAY_MS);
    env_wake(wal->env);
    *out = wal;
    return 0;

err_after_alloc:
    free(wal);
err_memory:
    snprintf(errmsg, ERRMSG_SIZE, "shard log: out of memory");
    return ERR_NOMEM;
}

int wal_open(const struct wal_params *params, struct wal **out, struct wal_recovery *recovery, char *errmsg)
{
    int rv = open_once(params, params->read_only ? WAL_START_IN_MEMORY : WAL_START_BY_INDEX, out, recovery, errmsg);

    if (rv == ERR_BUSY && recovery->by_index) {
        log_event(params->env->logger, LOG_WARN, "wal_index_unused",
                  "shard=%u text=\"the saved index does not fit the log: this start takes longer\"", params->shard);
        rv = open_once(params, WAL_START_PAGED, out, recovery, errmsg);
    }
    if (rv == ERR_BUSY) {
        rv = open_once(params, WAL_START_IN_MEMORY, out, recovery, errmsg);
    }
    return rv;
}

void wal_own_writes_free(struct wal *wal)
{
    struct list *queues[] = {&wal->queue, &wal->flush.done, &wal->completing};

    if (wal->completing_group != NULL) {
        wal_group_unref(wal->completing_group);
    }
    for (size_t q = 0; q < 3; q++) {
        list_for_each_safe(node, queues[q])
        {
            struct wal_write *write = list_entry(node, struct wal_write, link);
            uint8_t op = wal_write_impl(write)->op;
            list_remove(node);
            if (write->group != NULL) {
                wal_group_unref(write->group);
            }
            if (op == WAL_OP_COPY) {
                wal_copy_free(container_of(write, struct wal_copy, write));
            } else if (wal_op_lazy(op)) {
                free(write);
            }
        }
    }
}

static void group_free_all(struct wal *wal)
{
    struct wal_group *g;
    struct wal_group *next;
    struct list *node;

    wal_cache_free(wal);
    while ((node = list_pop_front(&wal->streamed)) != NULL) {
        wal_group_unref(list_entry(node, struct wal_group, link));
    }
    HASH_ITER(hh, wal->groups, g, next)
    {
        HASH_DEL(wal->groups, g);
        wal_group_unref(g);
    }
}

/* Free the recent entries while the groups still exist, and the log's own queued writes. */
static void own_free_all(struct wal *wal)
{
    struct wal_group *g;
    struct wal_group *next;

    HASH_ITER(hh, wal->groups, g, next)
    {
        wal_cache_forget(wal, g);
    }
    wal_own_writes_free(wal);
}

void wal_free(struct wal *wal)
{
    wal_check_free(wal);
    wal_carry_free(wal);
    wal_read_cache_free(wal);
    own_free_all(wal);
    group_free_all(wal);
    wal_paging_close(wal);
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (wal->slots[s] != NULL) {
            wal_file_free(wal, wal->slots[s]);
        }
    }
    if (wal->next != NULL) {
        wal_file_free(wal, wal->next);
    }
    free(wal->slots);
    wal_direct_close(wal);
    free(wal->flush.staging);
    free(wal->flush.groups);
    free(wal->dir);
    free(wal);
}

void wal_abandon(struct wal *wal)
{
    env_hook_remove(&wal->hook);
    env_timer_stop(wal->env, &wal->closing_timer);
    env_timer_stop(wal->env, &wal->tick);
    env_timer_stop(wal->env, &wal->pace.timer);
    env_timer_stop(wal->env, &wal->check.timer);
    env_timer_stop(wal->env, &wal->carry.pause);
    wal_jobs_abandon(wal);
    wal_free(wal);
}

void wal_close(struct wal *wal, void (*closed)(void *data), void *data)
{
    assert(!wal->closing);
    wal->closing = true;
    wal->closed = closed;
    wal->closed_data = data;
    env_wake(wal->env);
}

/* At the end of a turn. */
void wal_maybe_closed(struct wal *wal)
{
    if (wal->flush.running || wal->jobs > 0 || (wal->stalled && MUTANT(CLOSE_WAITS_FOR_SPACE))) {
        return;
    }
    /* If the log is stalled although no job runs, the attempt to make the next file has failed. */
    if (!wal->stalled && (!wal->closed_off || !list_empty(&wal->queue))) {
        wal_flush_close_off(wal);
        return;
    }
    if (wal_witness_write(wal)) {
        return;
    }
    if (wal->stalled) {
        wal_flush_discard(wal);
    }
    assert(wal->n_eager == 0 && wal->n_copies == 0 && list_empty(&wal->job_list));
    void (*closed)(void *data) = wal->closed;
    void *data = wal->closed_data;
    env_hook_remove(&wal->hook);
    env_timer_stop(wal->env, &wal->closing_timer);
    env_timer_stop(wal->env, &wal->tick);
    env_timer_stop(wal->env, &wal->pace.timer);
    env_timer_stop(wal->env, &wal->check.timer);
    env_timer_stop(wal->env, &wal->carry.pause);
    wal_free(wal);
    closed(data);
}

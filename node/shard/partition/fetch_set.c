#include "node/shard/partition/fetch_set.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/group/readers.h"

struct cursor_read {
    struct partition_fetch fetch; /* first, because cursor->read is freed */
    struct fetch_cursor *cursor;
    int64_t begin;          /* the position before the last read */
    uint32_t counted_bytes; /* in limits->found_bytes */
};

static void advance(struct fetch_set *set);

void fetch_cursor_release(struct fetch_cursor *cursor)
{
    if (cursor->read != NULL) {
        partition_fetch_release(cursor->read);
        free(cursor->read);
        cursor->read = NULL;
    }
}

static void stop_waiting(struct fetch_set *set)
{
    if (set->state == FETCH_SET_WAITING) {
        set->state = FETCH_SET_STOPPING;
    }
}

/* ---- one cursor -------------------------------------------------------------------------------------------------- */

static int64_t position_of(const struct fetch_cursor *c)
{
    return c->read == NULL ? c->offset : c->read->position;
}

static bool is_at_end(const struct partition *p, const struct fetch_cursor *c)
{
    int64_t position = position_of(c);
    int64_t end = partition_fsm_high_watermark(p->fsm);

    if (position > end) {
        /* A follower may still get there; a leader has to report the offset. */
        return !p->replica.leading && !MUTANT(FOLLOWER_OUT_OF_RANGE);
    }
    return position == end || partition_is_held(p) ||
           (c->set->limits->stable && position >= partition_fsm_last_stable(p->fsm));
}

/* Whether the replica @p (may be NULL) may serve the cursor now, as the leader or as a follower. */
static bool may_serve(struct partition *p, const struct fetch_cursor *c)
{
    if (p == NULL || p->settings.topic_deleted) {
        return false;
    }
    return partition_check_leading(p) == 0 || (c->from_follower && follower_may_serve(p, position_of(c)));
}

/* Whether waiting longer would add nothing that the client needs. */
static bool count_read(struct fetch_set *set, struct cursor_read *r)
{
    const struct partition_fetch *fetch = &r->fetch;
    uint64_t added = (uint64_t)fetch->bytes - r->counted_bytes;
    uint64_t found = atomic_fetch_add_explicit(&set->limits->found_bytes, added, memory_order_relaxed) + added;

    r->counted_bytes = fetch->bytes;
    return fetch->error != 0 || found >= set->limits->min_bytes || fetch->bytes >= fetch->max_bytes ||
           fetch->n >= FETCH_BATCHES_MAX || fetch->is_closed;
}

static void read_done(struct shard_op *op)
{
    struct cursor_read *r = container_of(op, struct cursor_read, fetch.op);
    struct fetch_cursor *c = r->cursor;
    struct fetch_set *set = c->set;
    struct partition *p = partition_find(op->shard, c->group);
    bool serves = may_serve(p, c);

    assert(set->reads > 0 && c->read == &r->fetch && list_empty(&c->link));
    set->reads--;
    c->where = r->fetch.where;
    c->error = r->fetch.n > 0 ? 0 : r->fetch.error; /* return what was found before; the next fetch gets the error */
    if (count_read(set, r)) {
        stop_waiting(set);
    }
    if (r->fetch.error == 0 && serves && is_at_end(p, c)) {
        list_push_back(&p->watchers, &c->link);
    } else if (set->state == FETCH_SET_WAITING && (!serves || r->fetch.position > r->begin)) {
        list_push_back(&set->ready, &c->link); /* read on after what was found */
    }
    if (r->fetch.n == 0) {
        fetch_cursor_release(c);
    }
    advance(set);
}

/* All partitions are read at the same time, so each gets a share of the response. */
static struct partition_fetch *read_new(struct fetch_set *set, struct fetch_cursor *c)
{
    const struct fetch_limits *limits = set->limits;
    uint32_t asked = c->max_bytes == 0 ? SHARD_FETCH_BYTES_MAX : MIN(c->max_bytes, SHARD_FETCH_BYTES_MAX);
    struct cursor_read *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return NULL;
    }
    r->cursor = c;
    r->fetch.op.done = read_done;
    r->fetch.group = c->group;
    r->fetch.offset = c->offset;
    r->fetch.position = c->offset;
    r->fetch.stable = limits->stable;
    r->fetch.drop_aborted = limits->drop_aborted;
    r->fetch.in_set = true;
    r->fetch.from_follower = c->from_follower;
    r->fetch.max_bytes = asked <= limits->share_bytes ? asked : MIN(limits->share_bytes, limits->max_bytes);
    r->fetch.reader = limits->reader;
    if (c->max_bytes != 0) {
        r->fetch.oversized_read = &set->oversized_read;
        r->fetch.oversized_bytes = c->max_bytes;
    }
    if (limits->disk_share_bytes > 0) {
        r->fetch.disk_room = &set->disk_room;
        r->fetch.disk_max_bytes = MIN(asked, limits->disk_share_bytes);
    }
    return &r->fetch;
}

static void begin_read(struct fetch_set *set, struct fetch_cursor *c)
{
    if (c->read == NULL) {
        c->read = read_new(set, c);
    }
    if (c->read == NULL) {
        c->error = ERR_NOMEM;
        stop_waiting(set);
        return;
    }
    container_of(c->read, struct cursor_read, fetch)->begin = c->read->position;
    c->read->hurried = set->state != FETCH_SET_WAITING;
    set->reads++;
    shard_run_own(set->op.shard, &c->read->op, partition_fetch_run);
}

static void fill_leader(const struct partition *p, struct partition_where *where)
{
    where->leader_epoch = p->replica.term;
    where->leader_node = p->replica.shard->set->node;
    where->log_start = partition_fsm_log_start(p->fsm);
    where->high_watermark = partition_fsm_high_watermark(p->fsm);
    where->last_stable = partition_fsm_last_stable(p->fsm);
}

/* KIP-392. An offset that is out of range stays here, because only the leader may report it. */
static uint32_t choose_follower(struct partition *p, const struct fetch_cursor *c)
{
    if (c->near_nodes[0] == 0 || c->offset < c->where.log_start || c->offset > c->where.high_watermark ||
        !group_confirmed(p->replica.group)) {
        return 0;
    }
    for (uint32_t i = 0; i < FETCH_NEAR_MAX && c->near_nodes[i] != 0; i++) {
        if (group_offer_follower(p->replica.group, c->near_nodes[i])) {
            return c->near_nodes[i];
        }
    }
    return 0;
}

static void watch(struct partition *p, struct fetch_cursor *c)
{
    assert(list_empty(&c->link));
    partition_count_served(p, 0, 1);
    list_push_back(&p->watchers, &c->link);
}

static bool is_other_epoch(const struct fetch_cursor *c)
{
    return c->leader_epoch >= 0 && (uint64_t)c->leader_epoch != c->where.leader_epoch;
}

static void visit_leader(struct fetch_set *set, struct fetch_cursor *c, struct partition *p)
{
    fill_leader(p, &c->where);
    if (p->unread.has_open_miss) {
        partition_unread_resumed(p, c->offset, set->limits->reader);
    }
    c->read_node = is_other_epoch(c) ? 0 : choose_follower(p, c);
    if (is_other_epoch(c) || c->read_node != 0) {
        stop_waiting(set);
    } else if (is_at_end(p, c) && c->offset >= c->where.log_start && group_confirmed(p->replica.group)) {
        watch(p, c);
    } else {
        begin_read(set, c);
    }
}

static void visit_follower(struct fetch_set *set, struct fetch_cursor *c, struct partition *p)
{
    partition_fill_where(p, &c->where);
    if (is_other_epoch(c)) {
        c->error = ERR_NOT_LEADER; /* after UNKNOWN_LEADER_EPOCH, the Java client would ask this follower again */
        stop_waiting(set);
    } else if (is_at_end(p, c)) {
        watch(p, c);
    } else {
        begin_read(set, c);
    }
}

/* The cursor checks its partition and begins to watch it in one step, so no commit falls between the two. */
static void visit(struct fetch_set *set, struct fetch_cursor *c)
{
    struct partition *p = partition_find(set->op.shard, c->group);

    assert(c->set == set);
    if (c->held && p != NULL) {
        partition_assume_held(p);
    }
    if (!c->visited) {
        c->visited = true;
        c->error = 0;
        c->read_node = 0;
        c->next = NULL;
        *set->visited_end = c;
        set->visited_end = &c->next;
    }
    if (c->read != NULL && set->state != FETCH_SET_WAITING) {
        return;
    }
    if (c->read != NULL || p == NULL || !may_serve(p, c)) {
        begin_read(set, c);
    } else if (p->replica.leading) {
        visit_leader(set, c, p);
    } else {
        visit_follower(set, c, p);
    }
}

/* ---- the operation ----------------------------------------------------------------------------------------------- */

/* A cursor with records stays ready, because size limits and quotas may still drop them from the response. */
static void finish(struct fetch_set *set)
{
    assert(set->reads == 0 && !set->visiting);
    for (struct fetch_cursor *c = set->visited; c != NULL; c = c->next) {
        bool is_idle = !list_empty(&c->link) && (c->read == NULL || MUTANT(SESSION_FORGETS_UNSENT));

        if (!set->keep) {
            list_remove(&c->link);
        } else if (!is_idle) {
            list_remove(&c->link);
            list_push_back(&set->ready, &c->link);
        }
    }
    list_remove(&set->link);
    set->state = FETCH_SET_IDLE;
    shard_op_complete(&set->op);
}

static void end_memory_waits(struct fetch_set *set)
{
    for (struct fetch_cursor *c = set->visited; c != NULL && set->reads > 0; c = c->next) {
        if (c->read != NULL) {
            partition_fetch_give_up(c->read);
        }
    }
}

/* A visit to an idle partition consists mostly of cache misses, so they should overlap with the visit before it. */
static void prefetch_next(const struct fetch_set *set)
{
    const struct partition *p =
        list_empty(&set->ready)
            ? NULL
            : partition_find(set->op.shard, list_entry(set->ready.next, struct fetch_cursor, link)->group);

    if (p != NULL) {
        prefetch(p->fsm, 2 * (size_t)PREFETCH_LINE_BYTES);
        prefetch(p->replica.group, 2 * (size_t)PREFETCH_LINE_BYTES);
        prefetch(&p->traffic.out, sizeof p->traffic.out);
        prefetch(&p->watchers, sizeof p->watchers);
    }
}

/* May end the operation, after which @set must not be used. */
static void advance(struct fetch_set *set)
{
    struct list *pos;

    assert(set->state != FETCH_SET_IDLE);
    if (set->visiting) {
        return; /* a read has ended inside the loop below */
    }
    set->visiting = true;
    while ((pos = list_pop_front(&set->ready)) != NULL) {
        prefetch_next(set);
        visit(set, list_entry(pos, struct fetch_cursor, link));
    }
    if (set->state == FETCH_SET_STOPPING) {
        set->state = FETCH_SET_ENDING;
        end_memory_waits(set);
    }
    set->visiting = false;
    if (set->state == FETCH_SET_ENDING && set->reads == 0) {
        finish(set);
    }
}

static void run(struct shard *shard, struct shard_op *op)
{
    struct fetch_set *set = container_of(op, struct fetch_set, op);

    assert(set->state == FETCH_SET_IDLE);
    assert(set->reads == 0);
    for (struct fetch_cursor *c = set->changed; c != NULL; c = c->next) {
        if (c->set != NULL) {
            list_remove(&c->link);
        }
        c->set = c->removed ? NULL : set;
        if (!c->removed) {
            list_push_back(&set->ready, &c->link);
        }
    }
    set->changed = NULL;
    set->visited = NULL;
    set->visited_end = &set->visited;
    set->disk_room = set->limits == NULL ? 0 : set->limits->disk_bytes;
    set->oversized_read = false;
    set->state = set->wait ? FETCH_SET_WAITING : FETCH_SET_ENDING;
    advance(set);
}

static void cancel(struct shard *shard, struct shard_op *op)
{
    struct fetch_set *set = container_of(op, struct fetch_set, cancel);

    if (set->state != FETCH_SET_IDLE) {
        stop_waiting(set);
        advance(set);
    }
    shard_op_complete(op);
}

void fetch_set_init(struct fetch_set *set, void (*done)(struct shard_op *op), void (*cancelled)(struct shard_op *op))
{
    *set = (struct fetch_set){.op = {.run = run, .done = done}, .cancel = {.run = cancel, .done = cancelled}};
    list_init(&set->ready);
    list_init(&set->link);
}

/* ---- for the partitions ------------------------------------------------------------------------------------------ */

void partition_mark_watchers(struct partition *p)
{
    struct shard *shard = p->replica.shard;
    struct list *pos;

    while ((pos = list_pop_front(&p->watchers)) != NULL) {
        struct fetch_set *set = list_entry(pos, struct fetch_cursor, link)->set;

        if (set->state == FETCH_SET_IDLE && MUTANT(SESSION_MISSES_CHANGE)) {
            continue;
        }
        list_push_back(&set->ready, pos);
        if (set->state == FETCH_SET_WAITING && list_empty(&set->link)) {
            list_push_back(&shard_partitions(shard)->woken_sets, &set->link);
            env_wake(shard->env);
        }
    }
}

void partition_wake_fetch_sets(struct shard *shard)
{
    struct list *pos;

    while ((pos = list_pop_front(&shard_partitions(shard)->woken_sets)) != NULL) {
        advance(list_entry(pos, struct fetch_set, link));
    }
}

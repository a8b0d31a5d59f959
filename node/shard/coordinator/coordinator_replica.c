#include "node/shard/coordinator/coordinator_replica.h"

#include <assert.h>
#include <stdlib.h>

#include "node/fsm/coordinator/watched_groups.h"
#include "node/shard/coordinator/coordinator_import.h"
#include "node/shard/coordinator/offsets_server.h"
#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

struct coordinator_replica {
    struct replica replica;
    struct consumer_groups *fsm;
    struct coordinator *coordinator;
    struct txn_coordinator *txns;
    struct offsets_server offsets;
    struct list proposals; /* struct proposal */
    struct list confirms;  /* struct confirm */
    struct list answers;   /* struct coordinator_request: to be completed at the end of the turn */
    struct timer timer;    /* the coordinator's next deadline */
    uint64_t timer_ms;
};

struct proposal {
    struct group_proposal proposal;
    struct coordinator_replica *owner;
    uint64_t token;
    bool applied;
    struct consumer_groups_reply reply;
    struct list link;
};

struct confirm {
    struct group_barrier barrier;
    struct coordinator_replica *owner;
    uint64_t token;
    struct list link;
};

static struct coordinator_replica *coordinator_of(struct replica *r)
{
    return container_of(r, struct coordinator_replica, replica);
}

struct coordinator_replica *coordinator_replica_find(struct shard *shard, uint64_t group)
{
    struct replica *r = replica_find(shard, group, &coordinator_kind);
    return r == NULL ? NULL : coordinator_of(r);
}

const struct consumer_groups *coordinator_replica_state(const struct coordinator_replica *r)
{
    return r->fsm;
}

const struct coordinator *coordinator_replica_groups(const struct coordinator_replica *r)
{
    return r->coordinator;
}

struct offsets_server *coordinator_replica_offsets(struct coordinator_replica *r)
{
    return &r->offsets;
}

static uint64_t now_ms(const struct coordinator_replica *r)
{
    return env_now_ms(r->replica.shard->env);
}

/* ---- calls of the coordinator ------------------------------------------------------------------------------ */

static void proposal_done(struct group_proposal *group_proposal, int status)
{
    struct proposal *p = container_of(group_proposal, struct proposal, proposal);
    struct coordinator_replica *r = p->owner;
    if (status == 0 && !p->applied) {
        status = ERR_UNKNOWN_OUTCOME; /* the state machine has stopped before this entry */
    }
    assert(!list_empty(&p->link));
    list_remove(&p->link);
    coordinator_proposed(r->coordinator, now_ms(r), p->token, status, &p->reply);
    replica_mark_dirty(&r->replica);
    free(p);
}

static int on_propose(void *data, struct entry *entry, uint64_t token)
{
    struct coordinator_replica *r = data;
    struct proposal *p = calloc(1, sizeof *p);
    int rv;
    if (p == NULL) {
        return ERR_BUSY;
    }
    entry->base_offset = -1;
    p->owner = r;
    p->token = token;
    p->proposal.entry = entry;
    p->proposal.done = proposal_done;
    rv = group_propose(r->replica.group, &p->proposal);
    if (rv != 0) {
        free(p);
        return rv;
    }
    list_push_back(&r->proposals, &p->link);
    return 0;
}

static void confirm_done(struct group_barrier *barrier, int status)
{
    struct confirm *confirm = container_of(barrier, struct confirm, barrier);
    struct coordinator_replica *r = confirm->owner;
    assert(!list_empty(&confirm->link));
    list_remove(&confirm->link);
    coordinator_confirmed(r->coordinator, now_ms(r), confirm->token, status);
    replica_mark_dirty(&r->replica);
    free(confirm);
}

static int on_confirm(void *data, uint64_t token)
{
    struct coordinator_replica *r = data;
    struct confirm *confirm = calloc(1, sizeof *confirm);
    int rv;
    if (confirm == NULL) {
        return ERR_NOMEM;
    }
    confirm->owner = r;
    confirm->token = token;
    confirm->barrier.done = confirm_done;
    rv = group_barrier(r->replica.group, &confirm->barrier);
    if (rv != 0) {
        free(confirm);
        return rv;
    }
    list_push_back(&r->confirms, &confirm->link);
    return 0;
}

/* Answers leave at the end of the turn, so no caller above runs inside the coordinator or the group. */
static void on_answer(void *data, struct coordinator_request *request)
{
    struct coordinator_replica *r = data;
    list_push_back(&r->answers, &request->link);
    replica_mark_dirty(&r->replica);
}

static const struct coordinator_ops coordinator_ops = {
    .propose = on_propose,
    .confirm = on_confirm,
    .answer = on_answer,
};

/* ---- the coordinator and its replica's leadership --------------------------------------------------------- */

static int on_apply(struct replica *replica, const struct entry *entry, struct group_proposal *own)
{
    struct coordinator_replica *r = coordinator_of(replica);
    struct consumer_groups_reply reply;
    int rv = consumer_groups_apply(r->fsm, entry, &reply);
    if (rv == 0 && own != NULL && own->done == proposal_done) {
        struct proposal *p = container_of(own, struct proposal, proposal);
        assert(p->owner == r && !p->applied);
        p->applied = true;
        p->reply = reply;
    } else if (rv == 0 && own != NULL) {
        coordinator_import_applied(own, &reply);
    }
    offsets_server_changed(&r->offsets);
    return rv;
}

static void on_restored(struct replica *replica)
{
    struct coordinator_replica *r = coordinator_of(replica);
    struct consumer_groups *before = r->fsm;
    assert(before != replica->fsm);
    r->fsm = replica->fsm;
    coordinator_set_state(r->coordinator, r->fsm);
    consumer_groups_free(before);
}

/* Start the coordinator as soon as the replica is ready to serve. It steps down at once when the replica is not. */
static void lead(struct coordinator_replica *r)
{
    if (r->replica.ready && !coordinator_leading(r->coordinator) && coordinator_lead(r->coordinator, now_ms(r)) != 0) {
        log_event(r->replica.shard->env->logger, LOG_WARN, "coordinator_not_ready", "group=%llu text=\"out of memory\"",
                  (unsigned long long)r->replica.id); /* tried again by the next request */
    }
}

static void on_leadership(struct replica *replica, const struct replica_leadership *before)
{
    struct coordinator_replica *r = coordinator_of(replica);
    if (!replica->leading || !replica->ready || before->term != replica->term) {
        coordinator_step_down(r->coordinator);
        txn_coordinator_step_down(r->txns);
    }
    if (replica->leading && replica->ready && (!before->ready || before->term != replica->term)) {
        txn_coordinator_lead(r->txns);
    }
    replica->ready = replica->leading && (replica->ready || MUTANT(COORDINATE_BEFORE_BARRIER));
    lead(r);
    offsets_server_changed(&r->offsets);
}

/* ---- turns ------------------------------------------------------------------------------------------------------ */

static void on_timer(struct timer *timer)
{
    struct coordinator_replica *r = container_of(timer, struct coordinator_replica, timer);
    r->timer_ms = UINT64_MAX;
    coordinator_tick(r->coordinator, now_ms(r));
    replica_mark_dirty(&r->replica);
}

/* A heartbeat postpones a deadline, but does not change the timer. When the timer fires too early, it is set again. */
static void arm(struct coordinator_replica *r)
{
    uint64_t at_ms = coordinator_deadline(r->coordinator);
    uint64_t now = now_ms(r);
    if (at_ms == UINT64_MAX) {
        env_timer_stop(r->replica.shard->env, &r->timer);
        r->timer_ms = UINT64_MAX;
    } else if (at_ms < r->timer_ms) {
        r->timer_ms = at_ms;
        env_timer_start(r->replica.shard->env, &r->timer, at_ms > now ? at_ms - now : 0);
    }
}

static void complete_answers(struct coordinator_replica *r)
{
    struct list answers;
    struct list *pos;
    list_init(&answers);
    list_splice_back(&answers, &r->answers); /* new requests that follow from these answers wait for the next turn */
    while ((pos = list_pop_front(&answers)) != NULL) {
        struct coordinator_request *request = list_entry(pos, struct coordinator_request, link);
        shard_op_complete(&container_of(request, struct coordinator_op, u.request)->op);
    }
}

static void on_wake(struct replica *replica)
{
    struct coordinator_replica *r = coordinator_of(replica);
    arm(r);
    complete_answers(r);
    offsets_server_wake(&r->offsets);
    txn_coordinator_wake(coordinator_replica_txns(r));
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

static void refuse(struct coordinator_op *op, int error)
{
    op->u.request.error = error;
    shard_op_complete(&op->op);
}

static void feed(struct coordinator_replica *r, struct coordinator_op *op)
{
    struct coordinator *c = r->coordinator;
    uint64_t now = now_ms(r);
    assert(r->replica.ready && coordinator_leading(c));
    switch (op->verb) {
    case COORDINATOR_JOIN:
        coordinator_join(c, now, &op->u.join);
        break;
    case COORDINATOR_SYNC:
        coordinator_sync(c, now, &op->u.sync);
        break;
    case COORDINATOR_HEARTBEAT:
        coordinator_heartbeat(c, now, &op->u.heartbeat);
        break;
    case COORDINATOR_BEAT:
        op->u.beat.age_min = txn_coordinator_age_min(r->txns);
        coordinator_beat(c, now, &op->u.beat);
        break;
    case COORDINATOR_LEAVE:
        coordinator_leave(c, now, &op->u.leave);
        break;
    case COORDINATOR_COMMIT:
        if (op->u.commit.pends && !txn_coordinator_admits(r->txns, op)) {
            refuse(op, ERR_CLOSED);
            return;
        }
        coordinator_commit(c, now, &op->u.commit);
        break;
    case COORDINATOR_FETCH:
        coordinator_fetch(c, now, &op->u.fetch);
        break;
    case COORDINATOR_FORGET:
        coordinator_forget(c, now, &op->u.forget);
        break;
    case COORDINATOR_DELETE:
        coordinator_delete(c, now, &op->u.del);
        break;
    case COORDINATOR_DESCRIBE:
        coordinator_describe(c, now, &op->u.describe);
        break;
    case COORDINATOR_LIST:
        coordinator_list(c, now, &op->u.list);
        break;
    case COORDINATOR_SETTLE:
        if (op->renew) {
            txn_coordinator_renew(r->txns, op);
        }
        coordinator_settle(c, now, &op->u.settle);
        break;
    }
    replica_mark_dirty(&r->replica);
}

int coordinator_replica_check(struct coordinator_replica *r)
{
    if (r == NULL || r->replica.failed || !r->replica.leading) {
        return ERR_NOT_COORDINATOR;
    }
    lead(r);
    return r->replica.ready && coordinator_leading(r->coordinator) ? 0 : ERR_LEADER_NOT_READY;
}

struct txn_coordinator *coordinator_replica_txns(struct coordinator_replica *r)
{
    return r->txns;
}

static void confirmed(struct group_barrier *barrier, int status)
{
    struct coordinator_op *op = container_of(barrier, struct coordinator_op, barrier);
    struct coordinator_replica *r = coordinator_replica_find(op->op.shard, op->group);
    int rv = status != 0 ? ERR_NOT_COORDINATOR : coordinator_replica_check(r);
    if (rv != 0) {
        refuse(op, rv);
        return;
    }
    feed(r, op);
}

void coordinator_op_run(struct shard *shard, struct shard_op *shard_op)
{
    struct coordinator_op *op = container_of(shard_op, struct coordinator_op, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, op->group);
    int rv = coordinator_replica_check(r);
    if (rv == 0 && op->verb == COORDINATOR_COMMIT) {
        rv = wal_room(shard->wal, WAL_FOR_COMMITS, 0) == 0 ? 0 : ERR_NO_SPACE;
    }
    if (rv == 0 && !group_confirmed(r->replica.group) && !MUTANT(COORDINATE_BEFORE_BARRIER)) {
        op->barrier.done = confirmed;
        rv = group_barrier(r->replica.group, &op->barrier);
        if (rv == 0) {
            return;
        }
        rv = rv == ERR_NOT_LEADER ? ERR_NOT_COORDINATOR : rv;
    }
    if (rv != 0) {
        refuse(op, rv);
        return;
    }
    feed(r, op);
}

static bool keeps_leadership(struct replica *r)
{
    return coordinator_awaits_inherited(coordinator_of(r)->coordinator);
}

static void on_count(struct replica *r, struct shard_stats *stats)
{
    struct coordinator_stats counts;
    coordinator_stats(coordinator_of(r)->coordinator, &counts);
    stats->consumer_groups += counts.groups;
    stats->consumer_group_members += counts.members;
    stats->group_rebalances += counts.rebalances;
    stats->group_sessions_expired += counts.sessions_expired;
    stats->group_commits += counts.commits;
}

/* ---- topics ----------------------------------------------------------------------------------------------------- */

struct seen_topic {
    struct uuid topic;
    UT_hash_handle hh;
};

static bool see_topic(struct seen_topic **table, const struct uuid *topic)
{
    struct seen_topic *seen;
    HASH_FIND(hh, *table, topic, sizeof *topic, seen);
    if (seen != NULL) {
        return true;
    }
    seen = calloc(1, sizeof *seen);
    if (seen == NULL) {
        return false;
    }
    seen->topic = *topic;
    HASH_ADD(hh, *table, topic, sizeof seen->topic, seen);
    if (seen->hh.tbl == NULL) {
        free(seen);
        return false;
    }
    return true;
}

void coordinator_topics_run(struct shard *shard, struct shard_op *shard_op)
{
    struct coordinator_topics *op = container_of(shard_op, struct coordinator_topics, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, op->group);
    struct seen_topic *table = NULL;
    struct seen_topic *seen;
    struct seen_topic *next;

    op->topics = NULL;
    op->n = 0;
    op->names_index = UINT64_MAX;
    if (r != NULL && op->kept.known) {
        coordinator_keep_offsets(r->coordinator, &op->kept);
        coordinator_watch(r->coordinator, op->watched);
    }
    if (coordinator_replica_check(r) == 0) {
        if (offsets_log_enabled(r->fsm)) {
            op->names_index = offsets_log_names_index(r->fsm);
        }
        list_for_each (pos, consumer_groups_groups(r->fsm)) {
            const struct saved_group *g = list_entry(pos, struct saved_group, link);
            const struct consumer_offset *o = NULL;
            while ((o = consumer_groups_offset_next(g, o)) != NULL && see_topic(&table, &o->topic)) {
                continue;
            }
        }
    }
    op->topics = table == NULL ? NULL : calloc(HASH_COUNT(table), sizeof op->topics[0]);
    HASH_ITER (hh, table, seen, next) {
        HASH_DEL(table, seen);
        if (op->topics != NULL) {
            op->topics[op->n++] = seen->topic;
        }
        free(seen);
    }
    shard_op_complete(shard_op);
}

void coordinator_wakeup_run(struct shard *shard, struct shard_op *shard_op)
{
    struct coordinator_wakeup *op = container_of(shard_op, struct coordinator_wakeup, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, op->group);

    if (coordinator_replica_check(r) == 0) {
        coordinator_rebalance_readers(r->coordinator, now_ms(r), op->topic);
        replica_mark_dirty(&r->replica);
    }
    shard_op_complete(shard_op);
}

void coordinator_topics_forget_run(struct shard *shard, struct shard_op *shard_op)
{
    struct coordinator_topics *op = container_of(shard_op, struct coordinator_topics, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, op->group);
    if (op->changes != NULL && coordinator_replica_check(r) == 0) {
        coordinator_names_changed(r->coordinator, op->names_index, op->changes, op->n_changes);
    }
    for (uint32_t i = 0; i < op->n && coordinator_replica_check(r) == 0; i++) {
        coordinator_forget_topic(r->coordinator, &op->topics[i]);
    }
    if (op->n_living > 0 && coordinator_replica_check(r) == 0) {
        coordinator_expire_unread(r->coordinator, op->living, op->n_living);
    }
    shard_op_complete(shard_op);
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

static struct replica *coordinator_replica_new(struct shard *shard)
{
    struct coordinator_replica *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->fsm = consumer_groups_new();
    if (r->fsm == NULL) {
        goto err_after_alloc;
    }
    r->coordinator = coordinator_new(r->fsm, &shard->set->groups, &coordinator_ops, r);
    if (r->coordinator == NULL) {
        goto err_after_fsm;
    }
    r->txns = txn_coordinator_new(&r->replica);
    if (r->txns == NULL) {
        goto err_after_coordinator;
    }
    coordinator_keep_offsets(r->coordinator, &(struct coordinator_kept){.known = false});
    r->timer_ms = UINT64_MAX;
    list_init(&r->proposals);
    list_init(&r->confirms);
    list_init(&r->answers);
    offsets_server_init(&r->offsets, &r->replica);
    timer_init(&r->timer, on_timer);
    r->replica.fsm = r->fsm;
    return &r->replica;
err_after_coordinator:
    coordinator_free(r->coordinator);
err_after_fsm:
    consumer_groups_free(r->fsm);
err_after_alloc:
    free(r);
    return NULL;
}

/* All proposals and barriers have ended with the group. Send their answers now. */
static void coordinator_replica_free(struct replica *replica)
{
    struct coordinator_replica *r = coordinator_of(replica);
    assert(list_empty(&r->proposals) && list_empty(&r->confirms));
    complete_answers(r);
    env_timer_stop(replica->shard->env, &r->timer);
    coordinator_free(r->coordinator);
    txn_coordinator_free(r->txns);
    consumer_groups_free(r->fsm);
    free(r);
}

static void on_end_waiting(struct replica *replica, int error)
{
    /* coordinator_step_down() has answered the groups' waiting requests. The others end with the group. */
    offsets_server_end_waiting(&coordinator_of(replica)->offsets);
}

static void on_abandon(struct replica *replica)
{
    struct coordinator_replica *r = coordinator_of(replica);
    struct list *pos;
    while ((pos = list_pop_front(&r->proposals)) != NULL) {
        free(list_entry(pos, struct proposal, link));
    }
    while ((pos = list_pop_front(&r->confirms)) != NULL) {
        free(list_entry(pos, struct confirm, link));
    }
    list_init(&r->answers);
    offsets_server_init(&r->offsets, replica);
    coordinator_abandon(r->coordinator);
    txn_coordinator_abandon(r->txns);
}

const struct replica_kind coordinator_kind = {
    .id = REPLICA_COORDINATOR,
    .fsm = &consumer_groups_kind,
    .wal_writer = WAL_FOR_COMMANDS,
    .new = coordinator_replica_new,
    .free = coordinator_replica_free,
    .apply = on_apply,
    .restored = on_restored,
    .leadership = on_leadership,
    .wake = on_wake,
    .end_waiting = on_end_waiting,
    .abandon = on_abandon,
    .keeps_leadership = keeps_leadership,
    .count = on_count,
};

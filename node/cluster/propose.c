/* Calls to the leader of the metadata group: proposals and barriers, from this node and from peers that found the
 * leader here. If a call was certainly not proposed, it is tried again until its time limit. If it may have been
 * proposed, it ends with ERR_UNKNOWN_OUTCOME. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/call.h"
#include "node/fsm/access/access_state.h"
#include "node/fsm/cluster_features.h"
#include "raft/group/readers.h"

/* A proposal or barrier for which no struct cluster_call could be made. It is still answered, in the turn. */
struct unmade {
    struct list link;
    int error;
    bool is_barrier;
    void *owner;
};
_Static_assert(sizeof(struct unmade) <= sizeof(((struct cluster_proposal *)0)->impl), "fits");
_Static_assert(sizeof(struct unmade) <= sizeof(((struct cluster_barrier *)0)->impl), "fits");

void cluster_calls_init(struct cluster *c)
{
    list_init(&c->calls.active);
    list_init(&c->calls.finished);
    list_init(&c->calls.failed);
    /* random, so that late answers to calls from before a restart match no call */
    c->calls.id_next = env_random(c->env);
    cluster_on_ask(c, CLUSTER_ASK_APPLY, call_spread_serve, c);
}

uint64_t cluster_calls_new_id(struct cluster *c)
{
    c->calls.id_next++;
    if (c->calls.id_next == 0) {
        c->calls.id_next++;
    }
    return c->calls.id_next;
}

struct cluster_call *call_new(struct cluster *c, enum call_kind kind, uint32_t timeout_ms)
{
    struct cluster_call *call = c->calls.n < CLUSTER_CALLS_MAX ? calloc(1, sizeof *call) : NULL;
    if (call == NULL) {
        return NULL;
    }
    call->cluster = c;
    call->id = cluster_calls_new_id(c);
    call->kind = kind;
    call->state = CALL_WAITING;
    call->waiting_for = ERR_LEADER_NOT_READY;
    call->deadline_ms = env_now_ms(c->env) + (timeout_ms > 0 ? timeout_ms : CLUSTER_CALL_TIMEOUT_MS);
    c->calls.n++;
    list_push_back(&c->calls.active, &call->link);
    c->calls.kick = true;
    cluster_wake(c);
    return call;
}

static void call_free(struct cluster_call *call)
{
    call->cluster->calls.n--;
    list_remove(&call->link);
    entry_release(call->command);
    free(call->spread);
    free(call);
}

void call_finish(struct cluster_call *call, int error)
{
    struct cluster *c = call->cluster;
    call->error = error;
    call->state = CALL_FINISHED;
    call_spread_end(call);
    list_remove(&call->link);
    list_push_back(&c->calls.finished, &call->link);
    cluster_wake(c);
}

void call_wait_again(struct cluster_call *call, int why)
{
    call->state = CALL_WAITING;
    call->waiting_for = why;
    call->retry_ms = env_now_ms(call->cluster->env) + CLUSTER_CALL_RETRY_MS;
}

static bool is_everywhere(const struct cluster_call *call)
{
    return call->proposal != NULL && call->proposal->everywhere;
}

/* The command is committed at call->index. Answer when this node has applied that entry. */
void call_answered(struct cluster_call *call)
{
    int error = call->has_reply ? call->reply.error : 0;

    if (call->remote_node == 0 && error == 0 &&
        (metadata_fsm_index(call->cluster->metadata.fsm) < call->index || is_everywhere(call))) {
        call->state = CALL_APPLYING;
        cluster_wake(call->cluster);
    } else {
        call_finish(call, error);
    }
}

void cluster_on_enforce(struct cluster *c, bool (*enforce)(void *data), void *data)
{
    c->enforce = enforce;
    c->enforce_data = data;
}

/* Ends the calls whose entry this node has applied. A shard that is busy or hangs delays them only briefly. */
static void finish_applied(struct cluster *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    bool has_asked = c->enforce == NULL;
    bool in_force = true;

    list_for_each_safe (pos, &c->calls.active) {
        struct cluster_call *call = list_entry(pos, struct cluster_call, link);
        if (call->state != CALL_APPLYING || metadata_fsm_index(c->metadata.fsm) < call->index) {
            continue;
        }
        if (call->kind != CALL_KIND_APPLY && !is_everywhere(call)) {
            call_finish(call, 0);
            continue;
        }
        if (!has_asked) {
            has_asked = true;
            in_force = c->enforce(c->enforce_data);
        }
        if (call->enforce_until_ms == 0) {
            uint64_t left_ms = call->deadline_ms > now_ms ? call->deadline_ms - now_ms : 0;
            call->enforce_until_ms = now_ms + MIN(CLUSTER_ENFORCE_TIMEOUT_MS, left_ms / 2);
        }
        if (!in_force && now_ms < call->enforce_until_ms) {
            continue;
        }
        if (call->kind == CALL_KIND_APPLY) {
            call_finish(call, 0);
        } else {
            call_spread(call);
        }
    }
}

/* ---- attempts on the local group ----------------------------------------------------------------------------- */

/* Whether @status means that nothing was proposed: the group refused the call, or ended it before proposing. */
bool call_never_proposed(int status)
{
    return status == ERR_NOT_LEADER || status == ERR_LEADER_NOT_READY || status == ERR_BUSY;
}

static void local_ended(struct cluster_call *call, int status)
{
    if (call->detached) {
        call_free(call);
        return;
    }
    if (call_never_proposed(status) && call->remote_node == 0) {
        call_wait_again(call, status);
        return;
    }
    if (status == 0) {
        call_answered(call);
        return;
    }
    call_finish(call, status);
}

static void local_proposed(struct group_proposal *proposal, int status)
{
    struct cluster_call *call = container_of(proposal, struct cluster_call, group_proposal);
    if (status == 0 && !call->has_reply) {
        status = ERR_UNKNOWN_OUTCOME; /* the state machine stopped before this entry */
    }
    local_ended(call, status);
}

static void local_confirmed(struct group_barrier *barrier, int status)
{
    struct cluster_call *call = container_of(barrier, struct cluster_call, group_barrier);
    call->index = metadata_fsm_index(call->cluster->metadata.fsm);
    if (status == 0 && call->remote_node != 0) {
        /* Only that node waits for the entry. Telling all would double the messages of a read in a large cluster. */
        group_announce_commit(call->cluster->metadata.group, call->remote_node, call->index);
    }
    if (status == ERR_UNKNOWN_OUTCOME) {
        status = ERR_NOT_LEADER; /* a barrier changes nothing, so it can be repeated */
    }
    local_ended(call, status);
}

void cluster_call_applied(struct group_proposal *proposal, uint64_t index, const struct metadata_reply *reply)
{
    struct cluster_call *call = container_of(proposal, struct cluster_call, group_proposal);
    call->reply = *reply;
    call->has_reply = true;
    call->index = index;
}

int call_try_local(struct cluster_call *call)
{
    struct group *g = call->cluster->metadata.group;
    int rv;

    if (call->kind == CALL_KIND_BARRIER) {
        call->group_barrier.done = local_confirmed;
        rv = group_barrier(g, &call->group_barrier);
    } else {
        struct entry *entry = entry_new(ENTRY_COMMAND, call->command->buf, call->command->data, call->command->length);
        if (entry == NULL) {
            return ERR_BUSY;
        }
        entry->base_offset = -1;
        call->group_proposal.entry = entry;
        call->group_proposal.done = local_proposed;
        rv = group_propose(g, &call->group_proposal);
        if (rv != 0) {
            entry_release(entry);
        }
    }
    if (rv == 0) {
        call->state = CALL_LOCAL;
    }
    return rv;
}

/* ---- attempts ------------------------------------------------------------------------------------------------ */

/* Other commands may need a version that the cluster has not reached. */
static bool awaits_upgrade(const struct cluster_call *call)
{
    const struct metadata_replica_state *m = &call->cluster->metadata;

    return call->proposal != NULL && call->proposal != &m->found_proposal && call->proposal != &m->upgrade_proposal &&
           upgrade_is_pending(call->cluster);
}

static void attempt(struct cluster_call *call)
{
    struct cluster *c = call->cluster;
    uint32_t leader;
    int rv;

    if (!cluster_is_formed(c)) {
        call_wait_again(call, ERR_NOT_FORMED);
        return;
    }
    if (awaits_upgrade(call)) {
        call_wait_again(call, ERR_LEADER_NOT_READY);
        return;
    }
    if (c->metadata.leading) {
        rv = call_try_local(call);
        if (rv != 0 && call_never_proposed(rv)) {
            call_wait_again(call, rv);
        } else if (rv != 0) {
            call_finish(call, rv);
        }
        return;
    }
    leader = call->hint != 0 ? call->hint : cluster_metadata_leader(c);
    call->hint = 0;
    if (leader == 0 || leader == c->node || call_try_remote(call, leader) != 0) {
        call_wait_again(call, ERR_LEADER_NOT_READY);
    }
}

static void answer_lost(struct cluster_call *call)
{
    if (call->kind == CALL_KIND_BARRIER) {
        call_wait_again(call, ERR_LEADER_NOT_READY);
    } else {
        call_finish(call, ERR_UNKNOWN_OUTCOME);
    }
}

void cluster_calls_link_down(struct cluster *c, uint32_t node)
{
    list_for_each_safe (pos, &c->calls.active) {
        struct cluster_call *call = list_entry(pos, struct cluster_call, link);
        if (call->state == CALL_SENT && call->target == node) {
            answer_lost(call);
        }
    }
}

/* ---- answering ----------------------------------------------------------------------------------------------- */

static void report(struct cluster_call *call)
{
    struct cluster_proposal *proposal = call->proposal;
    struct cluster_barrier *barrier = call->barrier;
    struct metadata_reply none = {0};

    if (call->kind == CALL_KIND_APPLY) {
        cluster_answer(call->cluster, call->remote_node, call->remote_id, NULL, 0);
    } else if (call->remote_node != 0) {
        call_respond(call);
    } else if (proposal != NULL) {
        if (proposal->confirmations != NULL && call->error == 0) {
            call_spread_confirmations(call, proposal->confirmations);
        }
        none.error = call->error;
        proposal->done(proposal, call->error, call->has_reply ? &call->reply : &none);
    } else if (barrier != NULL) {
        barrier->done(barrier, call->error);
    }
}

static void report_finished(struct cluster *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->calls.failed)) != NULL) {
        struct unmade *unmade = list_entry(pos, struct unmade, link);
        struct metadata_reply none = {.error = unmade->error};
        if (unmade->is_barrier) {
            struct cluster_barrier *barrier = unmade->owner;
            barrier->done(barrier, unmade->error);
        } else {
            struct cluster_proposal *proposal = unmade->owner;
            proposal->done(proposal, none.error, &none);
        }
    }
    while ((pos = list_pop_front(&c->calls.finished)) != NULL) {
        struct cluster_call *call = list_entry(pos, struct cluster_call, link);
        report(call);
        call_free(call);
    }
}

static bool call_is_committed(const struct cluster_call *call)
{
    return call->state == CALL_APPLYING || call->state == CALL_SPREADING;
}

/* End a call at its time limit. True: its owner was answered, and may have made new calls or closed this node. */
static bool expire(struct cluster_call *call)
{
    if (call_is_committed(call)) {
        /* The command is committed, even if this node has not applied it. A barrier has failed, because a read now
         * could return old data. */
        call_finish(call, call->kind == CALL_KIND_BARRIER ? ERR_TIMEOUT : 0);
    } else if (call->state == CALL_WAITING) {
        call_finish(call, call->waiting_for == ERR_NOT_FORMED           ? ERR_NOT_FORMED
                          : call->waiting_for == ERR_BUSY               ? ERR_BUSY
                          : cluster_metadata_leader(call->cluster) == 0 ? ERR_LEADER_NOT_READY
                                                                        : ERR_TIMEOUT);
    } else if (call->state == CALL_SENT) {
        call_finish(call, call->kind == CALL_KIND_BARRIER ? ERR_TIMEOUT : ERR_UNKNOWN_OUTCOME);
    } else if (call->state == CALL_LOCAL && !call->detached) {
        /* The group still uses the call. Answer now, and free it when the group has finished. */
        call->error = call->kind == CALL_KIND_BARRIER ? ERR_TIMEOUT : ERR_UNKNOWN_OUTCOME;
        call->detached = true;
        call->has_reply = false;
        report(call);
        return true;
    }
    return false;
}

void cluster_calls_turn(struct cluster *c)
{
    if (c->calls.kick) {
        c->calls.kick = false;
        list_for_each_safe (pos, &c->calls.active) {
            struct cluster_call *call = list_entry(pos, struct cluster_call, link);
            if (call->state == CALL_WAITING) {
                attempt(call);
            }
        }
    }
    finish_applied(c);
    report_finished(c);
}

void cluster_calls_tick(struct cluster *c, uint64_t now_ms)
{
again:
    list_for_each_safe (pos, &c->calls.active) {
        struct cluster_call *call = list_entry(pos, struct cluster_call, link);
        if (now_ms >= call->deadline_ms) {
            if (expire(call)) {
                if (c->closing) {
                    return;
                }
                /* the callback may have changed the list, so begin again; answered calls are not answered twice */
                goto again;
            }
        } else if (call->state == CALL_WAITING && now_ms >= call->retry_ms) {
            attempt(call);
        } else if (call->state == CALL_SENT && call->way_back != transport_way_back(c->transport, call->target)) {
            answer_lost(call);
        } else if (call->state == CALL_APPLYING && call->enforce_until_ms != 0) {
            cluster_wake(c);
        }
    }
}

void cluster_calls_end(struct cluster *c)
{
    list_for_each_safe (pos, &c->calls.active) {
        struct cluster_call *call = list_entry(pos, struct cluster_call, link);
        assert(call->state != CALL_LOCAL); /* the group was closed before */
        call_finish(call, call->kind == CALL_KIND_BARRIER || call->state == CALL_WAITING ? ERR_SHUTDOWN
                          : call_is_committed(call)                                      ? 0
                                                                                         : ERR_UNKNOWN_OUTCOME);
    }
    report_finished(c);
}

void cluster_calls_free(struct cluster *c)
{
    struct list *pos;
    list_splice_back(&c->calls.active, &c->calls.finished);
    while ((pos = list_pop_front(&c->calls.active)) != NULL) {
        call_free(list_entry(pos, struct cluster_call, link));
    }
}

/* ---- the two calls ------------------------------------------------------------------------------------------- */

static void fail_later(struct cluster *c, void *owner, void *impl, bool is_barrier, int error)
{
    struct unmade *unmade = impl;
    unmade->owner = owner;
    unmade->is_barrier = is_barrier;
    unmade->error = error;
    list_push_back(&c->calls.failed, &unmade->link);
    cluster_wake(c);
}

static struct entry *pack(const Cairn__Command__MetadataCommand *command, const char *user)
{
    Cairn__Command__MetadataCommand copy = *command;

    copy.version = MAX(copy.version, METADATA_OLDEST_VERSION); /* the rules of older ones serve only to replay logs */
    if (user != NULL) {
        copy.user = (char *)(uintptr_t)user;
    }
    return metadata_command_entry(&copy);
}

void cluster_propose(struct cluster *c, Cairn__Command__MetadataCommand *command, struct cluster_proposal *p)
{
    struct entry *packed = c->closing ? NULL : pack(command, p->user);
    struct cluster_call *call;

    if (packed == NULL || packed->length > CLUSTER_COMMAND_MAX_BYTES) {
        fail_later(c, p, p->impl, false, c->closing ? ERR_SHUTDOWN : packed == NULL ? ERR_NOMEM : ERR_TOO_BIG);
        entry_release(packed);
        return;
    }
    call = call_new(c, CALL_KIND_PROPOSE, p->timeout_ms);
    if (call == NULL) {
        entry_release(packed);
        fail_later(c, p, p->impl, false, ERR_BUSY);
        return;
    }
    call->command = packed;
    call->proposal = p;
    call->creates = command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC ||
                    command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_PARTITIONS;
}

bool cluster_is_creating(const struct cluster *c)
{
    for (struct list *pos = c->calls.active.prev; pos != &c->calls.active; pos = pos->prev) {
        if (list_entry(pos, struct cluster_call, link)->creates) {
            return true;
        }
    }
    return false;
}

void cluster_barrier_describe(struct cluster *c, struct cluster_barrier *b, struct cluster_quorum *quorum)
{
    struct cluster_call *call = c->closing ? NULL : call_new(c, CALL_KIND_BARRIER, b->timeout_ms);
    if (call == NULL) {
        fail_later(c, b, b->impl, true, c->closing ? ERR_SHUTDOWN : ERR_BUSY);
        return;
    }
    call->barrier = b;
    call->quorum = quorum;
}

void cluster_barrier(struct cluster *c, struct cluster_barrier *b)
{
    cluster_barrier_describe(c, b, NULL);
}

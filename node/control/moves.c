/* Brings the groups that this node leads to the replicas that the metadata wants: for moves of partitions, and for
 * replicas that were replaced. It works in rounds. A round begins with a barrier of the metadata group: a new leader
 * must not follow an old goal. Then each group takes one step, which move_plan.c chooses from what is there. No step is
 * stored, so another leader can continue after any of them. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/leaders.h"
#include "node/control/control_internal.h"
#include "node/control/reserve.h"
#include "node/control/throttle.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/copy_limit.h"
#include "proto/base/mutant.h"

#define RENEWAL_DELAY_MAX_MS 1000 /* no voter is removed if its copy would wait longer for the throttle */

struct members_op {
    struct shard_op op;
    struct control *control;
    struct list link;
    uint64_t group;
    uint64_t term; /* in which this node led the group before the barrier */
    uint64_t revision;
    bool moves; /* else only replicas were replaced */
    bool may_add; /* it is this group's turn to get new members, or to renew one */
    bool is_throttled; /* a new copy would get nothing for now */
    bool is_granted[METADATA_LISTED_MAX]; /* space for this replica of @view */
    enum group_copy_kind copy_kind;
    uint64_t newest;
    struct living_node {
        uint32_t node;
        uint32_t rank;
        bool steady;
    } alive[METADATA_MEMBERS_MAX];
    uint32_t n_alive;
    struct move_view view;
    struct renewal_probe probe;
    struct group_barrier barrier;
    struct cluster_proposal proposal;
    /* the outcome */
    struct move_step step;
    bool looked;  /* so the next two count */
    bool held;    /* the next step adds a member or begins a renewal, and has to wait */
    bool blocked; /* it waits for something that may take for ever */
    bool taken; /* the step was taken, or is confirmed by a majority */
    bool probing; /* the step waits for @probe */
    uint64_t copy_bytes; /* to reserve for each new replica; 0: nothing */
    uint64_t saved_bytes; /* see struct reserve_copy */
    uint64_t spare_bytes; /* that its log then keeps free for compaction */
};

/* ---- on the shard of the group --------------------------------------------------------------------------------- */

static const struct living_node *find_living(const struct members_op *op, uint32_t node)
{
    for (uint32_t i = 0; i < op->n_alive; i++) {
        if (op->alive[i].node == node) {
            return &op->alive[i];
        }
    }
    return NULL;
}

static void view_members(struct members_op *op, struct group *g)
{
    const struct core_config *config = group_config(g);
    struct move_view *v = &op->view;

    v->self = core_replica(group_core(g));
    v->n_members = config->n;
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *from = &config->members[i];
        const struct living_node *living = find_living(op, group_address_node(from->address));
        struct move_member *m = &v->members[i];
        m->replica = from->id;
        m->node = group_address_node(from->address);
        m->voter = from->role == CORE_VOTER;
        m->alive = from->id == v->self || living != NULL;
        m->rank = living != NULL ? living->rank : 0;
        m->steady = living != NULL && living->steady;
        m->level = m->alive && group_is_level(g, from->id);
    }
}

/* Whether this node still leads the group in the term that it had before the barrier, and no change is under way. */
static bool may_step(struct members_op *op, struct group *g)
{
    struct group_info info = {0};
    if (g != NULL) {
        group_info(g, &info);
    }
    return info.leading && info.term == op->term && info.ready && core_config_committed(group_core(g));
}

static void confirmed(struct group_barrier *barrier, int status)
{
    struct members_op *op = container_of(barrier, struct members_op, barrier);
    struct group *g = group_host_find(shard_host(op->op.shard), op->group);
    enum move_kind kind = op->step.kind;

    if (status == 0 && may_step(op, g)) {
        view_members(op, g);
        op->step = move_plan(&op->view);
        op->taken = op->step.kind == kind;
    }
    shard_op_complete(&op->op);
}

static bool promote(struct group *g, const struct move_step *step)
{
    int rv = group_change(g, CORE_PROMOTE, step->replica, step->node);
    if (rv == ERR_BUSY && core_catch_up_status(group_core(g), step->replica) != CORE_CATCH_UP_RUNNING) {
        (void)!group_catch_up(g, step->replica); /* it is level, but has never had the very last entry */
    }
    return rv == 0;
}

bool moves_change(struct group *g, const struct move_step *step)
{
    switch (step->kind) {
    case MOVE_ADD:
        return group_change(g, CORE_ADD_LEARNER, step->replica, step->node) == 0;
    case MOVE_PROMOTE:
        return promote(g, step);
    case MOVE_REMOVE:
        return group_change(g, CORE_REMOVE, step->replica, step->node) == 0;
    case MOVE_HAND_OVER:
        return group_transfer(g, step->node) == 0;
    default:
        return false;
    }
}

static void probe_committed(struct group_barrier *barrier, int status)
{
    struct members_op *op = container_of(barrier, struct members_op, barrier);

    op->probing = status == 0;
    shard_op_complete(&op->op);
}

static bool others_have_probe(const struct members_op *op, struct group *g)
{
    for (const struct move_member *m = op->view.members; m < op->view.members + op->view.n_members; m++) {
        uint64_t match = 0;
        if (m->replica != op->view.self && m->replica != op->step.replica &&
            (core_match(group_core(g), m->replica, &match) != 0 || match < op->probe.index)) {
            return false;
        }
    }
    return true;
}

/* A node that has died counts as alive for a few seconds, and in an idle group its replica stays level. Removing another
 * voter then would stop the group. So the others have to store a new entry first. Returns like take(). */
static bool begin_renewal(struct members_op *op, struct group *g)
{
    if (op->probe.term != op->term) {
        op->probe = (struct renewal_probe){op->term, core_last(group_core(g)) + 1};
        op->barrier.done = probe_committed;
        return group_barrier(g, &op->barrier) != 0;
    }
    op->probing = !others_have_probe(op, g);
    op->taken = !op->probing && moves_change(g, &op->step);
    return true;
}

/* False: the operation goes on, and ends with its barrier. */
static bool take(struct members_op *op, struct group *g)
{
    if (op->step.kind == MOVE_REMOVE && op->step.renews && !MUTANT(RENEW_WITHOUT_PROBE)) {
        return begin_renewal(op, g);
    }
    switch (op->step.kind) {
    case MOVE_CANCEL:
    case MOVE_DONE:
    case MOVE_RENEW:
        /* The metadata will forget replicas, and their data will be deleted. So a majority must confirm that this is
         * the group's leader, whose members count: a later one has seen this goal, or a newer one. */
        op->barrier.done = confirmed;
        return group_barrier(g, &op->barrier) != 0;
    default:
        op->taken = moves_change(g, &op->step);
        return true;
    }
}

static const struct move_member *member_of(const struct move_view *v, const struct metadata_replica *r)
{
    for (uint32_t i = 0; i < v->n_members; i++) {
        if (v->members[i].replica == r->replica) {
            return &v->members[i];
        }
    }
    return NULL;
}

static bool is_voter(const struct move_view *v, const struct metadata_replica *r)
{
    const struct move_member *m = member_of(v, r);

    return m != NULL && m->voter;
}

/* Whether a replica that the partition had before its move has a successor that is no voter yet. */
static bool needs_repair(const struct move_view *v)
{
    for (const struct metadata_replica *r = v->listed; r < v->listed + v->n_listed; r++) {
        if (!r->adding && !r->removing && !is_voter(v, r)) {
            return true;
        }
    }
    return false;
}

/* Whether @r has caught up, and gets its vote only when the move's other copies have too. Tools that read the ISR to decide
 * whether a node may stop take it for a voter, so it does not count while a voter is missing or behind. */
static bool awaits_vote(const struct members_op *op, const struct metadata_replica *r)
{
    const struct move_view *v = &op->view;
    const struct move_member *own = member_of(v, r);

    for (const struct move_member *m = v->members; m < v->members + v->n_members; m++) {
        if (m->voter && !m->level) {
            return false;
        }
    }
    return op->step.kind == MOVE_WAIT && r->adding && own != NULL && own->level && !MUTANT(MOVE_HIDES_FINISHED_COPY);
}

/* For cluster_note_copied(). A replica has or awaits its vote when its copy has ended. One that the move began with has had
 * a vote, even if the group has removed it by now. */
static uint64_t lowest_uncopied(const struct members_op *op)
{
    const struct move_view *v = &op->view;
    uint64_t lowest = v->issued;

    for (const struct metadata_replica *r = v->listed; r < v->listed + v->n_listed; r++) {
        if (!is_voter(v, r) && !awaits_vote(op, r) && (r->adding || !(r->removing || r->returning)) &&
            r->replica < lowest) {
            lowest = r->replica;
        }
    }
    return lowest;
}

static bool changes_disk(const struct move_view *v)
{
    for (const struct metadata_replica *r = v->listed; r < v->listed + v->n_listed; r++) {
        if (r->wanted_shard != 0) {
            return true;
        }
    }
    return false;
}

/* A renewal that cannot begin is held, too: otherwise all of them would begin together when their obstacle is gone. One
 * that has cost a voter keeps its turn however long it waits, so that no further group loses one for the same reason. */
static void pace(struct members_op *op, struct group *g)
{
    bool repair = op->copy_kind != GROUP_COPY_REPAIR && needs_repair(&op->view); /* a pause must not hold it up */
    struct group_health health;

    group_copy_as(g, repair ? GROUP_COPY_REPAIR : op->copy_kind);
    group_health(g, &health);
    op->looked = true;
    if (op->step.renews) {
        op->blocked = op->step.kind == MOVE_WAIT;
        op->held = op->blocked || op->is_throttled || (!op->may_add && !MUTANT(RENEW_UNPACED));
        return;
    }
    op->held = op->step.kind == MOVE_ADD && !op->may_add && !repair;
    op->blocked = op->step.kind == MOVE_WAIT && !(repair && changes_disk(&op->view)) &&
                  (health.left_bytes == 0 || health.vain_ms >= CONTROL_MOVES_VAIN_MS);
}

/* Chooses another step if the replica that would be added has no space reserved. Coordinators need none, because they
 * can use the reserve of a full log (I8), and a partition without records is like a new one. */
static void check_room(struct members_op *op, struct shard *shard, struct group *g)
{
    struct replica_size size = replica_size_of(shard, op->group);

    if (size.bytes > 0 && size.plain_bytes > 0) {
        op->copy_bytes = (uint64_t)MAX(MUTANT(COPY_RESERVES_PLAIN_SIZE) ? size.plain_bytes : size.required_bytes, 1);
        op->saved_bytes = (uint64_t)size.plain_bytes - op->copy_bytes;
    }
    op->spare_bytes = (uint64_t)size.spare_bytes;
    if (op->step.kind != MOVE_ADD || op->held || op->copy_bytes == 0 || MUTANT(ROOM_NOT_CHECKED)) {
        return;
    }
    for (uint32_t i = 0; i < op->view.n_listed; i++) {
        op->view.lacks_room[i] = !op->is_granted[i];
    }
    op->step = move_plan(&op->view);
}

static void members_run(struct shard *shard, struct shard_op *shard_op)
{
    struct members_op *op = container_of(shard_op, struct members_op, op);
    struct group *g = group_host_find(shard_host(shard), op->group);

    if (may_step(op, g)) {
        view_members(op, g);
        op->step = move_plan(&op->view);
        pace(op, g);
        check_room(op, shard, g);
        if (!op->held && !take(op, g)) {
            return;
        }
    }
    shard_op_complete(shard_op);
}

/* ---- on the hub ------------------------------------------------------------------------------------------------ */

static void op_end(struct members_op *op)
{
    op->control->moves.under_way--;
    list_remove(&op->link);
    free(op);
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    (void)error; /* a refused or lost report is repeated in one of the next rounds */
    (void)reply;
    op_end(container_of(proposal, struct members_op, proposal));
}

static void propose_end(struct members_op *op)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FinishMove body = CAIRN__COMMAND__FINISH_MOVE__INIT;
    body.group = op->group;
    body.revision = op->revision;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FINISH_MOVE;
    command.finish_move = &body;
    op->proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
    cluster_propose(op->control->cluster, &command, &op->proposal);
}

/* False: the partition has another goal by now. */
static bool propose_cancel(struct members_op *op)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(op->control->metadata, op->group);
    Cairn__Command__MetadataCommand *command;
    struct control_move move;

    if (p == NULL || p->revision != op->revision) {
        return false;
    }
    move = (struct control_move){.group = p->group};
    if (control_move(op->control, &move, 1, &command) != 0) {
        return false;
    }
    op->proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
    cluster_propose(op->control->cluster, command, &op->proposal);
    cairn__command__metadata_command__free_unpacked(command, NULL);
    return true;
}

static const char *const step_names[] = {
    [MOVE_DONE] = "done",
    [MOVE_WAIT] = "wait",
    [MOVE_ADD] = "learner_added",
    [MOVE_PROMOTE] = "learner_promoted",
    [MOVE_REMOVE] = "member_removed",
    [MOVE_HAND_OVER] = "handed_over",
    [MOVE_CANCEL] = "cancelled",
    [MOVE_RENEW] = "renewed",
};

/* The step needs a command of the metadata. False: it does not. */
static bool report(struct members_op *op)
{
    struct control *c = op->control;
    const struct metadata_node *n = metadata_fsm_node(c->metadata, op->step.node);

    op->proposal.done = proposed;
    if (op->step.kind == MOVE_RENEW && n != NULL) {
        replace_propose(c, op->group, op->step.replica, n, &op->proposal);
        return true;
    }
    if (op->step.kind == MOVE_DONE && op->moves) {
        propose_end(op);
        return true;
    }
    return op->step.kind == MOVE_CANCEL && propose_cancel(op);
}

static bool replaces_dead_replica(const struct members_op *op)
{
    for (const struct metadata_replica *r = op->view.listed; r < op->view.listed + op->view.n_listed; r++) {
        if (r->removing && !r->adding && find_living(op, r->node) == NULL) {
            return true;
        }
    }
    return false;
}

static uint32_t max_percent(const struct members_op *op, const struct metadata_replica *r)
{
    const struct metadata_fsm *m = op->control->metadata;
    const struct metadata_node *target = metadata_fsm_node(m, r->node);
    struct copy_facts copy = {.is_in_place = !r->adding, .replaces_dead = replaces_dead_replica(op)};

    if (r->adding && copy.replaces_dead && target != NULL) {
        copy.to_substitute = metadata_is_substitute(m, target);
    }
    return (uint32_t)copy_max_percent((int)cluster_config_number(m, CLUSTER_CONFIG_COPY_FILL), copy);
}

/* For the copies that are under way, and for those that wait only for space. */
static void reserve_space(struct members_op *op)
{
    for (uint32_t i = 0; i < op->view.n_listed && op->copy_bytes > 0; i++) {
        const struct metadata_replica *r = &op->view.listed[i];
        struct reserve_copy copy = {.group = op->group,
                                    .replica = r->replica,
                                    .node = r->node,
                                    .bytes = op->copy_bytes,
                                    .saved_bytes = op->saved_bytes,
                                    .spare_bytes = op->spare_bytes,
                                    .max_percent = max_percent(op, r),
                                    .has_begun = member_of(&op->view, r) != NULL};
        if (!r->removing && !is_voter(&op->view, r) && (copy.has_begun || op->view.lacks_room[i])) {
            reserve_request(op->control, &copy);
            /* As in pace(), a group that has lost a voter to a renewal keeps its turn. */
            op->blocked |= reserve_is_denied(op->control, r->replica) && (r->adding || r->wanted_shard == 0);
        }
    }
}

static void members_done(struct shard_op *shard_op)
{
    struct members_op *op = container_of(shard_op, struct members_op, op);
    struct control *c = op->control;
    struct local *l = reconcile_find(c, op->group);

    if (op->looked) {
        reserve_space(op);
        cluster_note_copied(c->cluster, op->group, lowest_uncopied(op));
    }
    if (l != NULL && op->looked) {
        l->changing = !op->held && op->step.kind != MOVE_DONE;
        l->blocked = op->blocked;
    }
    if (l != NULL) {
        l->probe = op->probing ? op->probe : (struct renewal_probe){0};
    }
    c->moves.stepped |= op->probing;
    if (!op->taken) {
        op_end(op);
        return;
    }
    if (l != NULL && op->step.kind == MOVE_DONE) {
        l->members_settled = op->newest;
    }
    if (op->moves || op->step.kind != MOVE_DONE) {
        c->moves.stepped = true;
        log_event(c->env->logger, LOG_INFO, "members_step", "group=%llu step=%s replica=%llu node=%u",
                  (unsigned long long)op->group, step_names[op->step.kind], (unsigned long long)op->step.replica,
                  op->step.node);
    }
    if (!report(op)) {
        op_end(op);
    }
}

static uint64_t newest_replica(const struct metadata_partition *p)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (!p->replicas[i].founder && p->replicas[i].replica > newest) {
            newest = p->replicas[i].replica;
        }
    }
    return newest;
}

/* Fill in what the metadata wants by now. False: the group was deleted meanwhile. */
static bool aim(struct control *c, struct members_op *op)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, op->group);

    if (p == NULL) {
        return false;
    }
    op->revision = p->revision;
    op->moves = p->moves;
    op->is_throttled = control_throttle_delay_ms(c) > RENEWAL_DELAY_MAX_MS;
    op->newest = newest_replica(p);
    op->view.n_listed = p->n_replicas;
    memcpy(op->view.listed, p->replicas, p->n_replicas * sizeof p->replicas[0]);
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        op->is_granted[i] = reserve_is_granted(c, p->replicas[i].replica);
    }
    op->view.needless = evacuate_needless(c, p);
    op->view.issued = metadata_fsm_issued(c->metadata);
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata) && op->n_alive < METADATA_MEMBERS_MAX; i++) {
        uint32_t node = metadata_fsm_node_at(c->metadata, i)->node;
        if (cluster_node_alive(c->cluster, node)) {
            op->alive[op->n_alive++] =
                (struct living_node){node, balance_leader_rank(c, node, p->group), control_node_dependable(c, node)};
        }
    }
    return true;
}

static void metadata_is_new(struct cluster_barrier *barrier, int error)
{
    struct control *c = container_of(barrier, struct control, moves.barrier);
    struct list round;
    struct list *pos;

    list_init(&round);
    list_splice_back(&round, &c->moves.operations);
    while ((pos = list_pop_front(&round)) != NULL) {
        struct members_op *op = list_entry(pos, struct members_op, link);
        list_push_back(&c->moves.operations, &op->link);
        if (error == 0 && aim(c, op)) {
            op->op.run = members_run;
            op->op.done = members_done;
            shards_submit(c->shards, op->group, &op->op);
        } else {
            op_end(op);
        }
    }
}

/* The next partition that this node leads, and whose members may differ from what the metadata wants. NULL: the end. */
static const struct metadata_partition *next_unsettled(const struct control *c, const struct leader **at,
                                                       struct local **l)
{
    uint64_t group;

    while (cluster_led_next(c->cluster, at, &group)) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, group);
        if (p == NULL || (!p->moves && newest_replica(p) == 0)) {
            continue;
        }
        *l = reconcile_find(c, group);
        if (*l != NULL && (p->moves || (*l)->members_settled < newest_replica(p))) {
            return p;
        }
    }
    return NULL;
}

static enum group_copy_kind copy_kind(const struct control *c, const struct metadata_partition *p)
{
    if (!p->moves || p->automatic) {
        return GROUP_COPY_REPAIR;
    }
    return cluster_config_number(c->metadata, CLUSTER_CONFIG_MOVES_PAUSED) ? GROUP_COPY_PAUSED : GROUP_COPY_MOVE;
}

/* Whether the nodes of all new replicas can take records. */
static bool targets_work(const struct control *c, const struct metadata_partition *p)
{
    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        bool is_new = p->moves ? r->adding && !r->removing : r->replica == newest_replica(p);
        if (is_new && (!cluster_node_alive(c->cluster, r->node) || cluster_log_full(c->cluster, r->node, p->group))) {
            return false;
        }
    }
    return true;
}

static void look_at(struct control *c, const struct metadata_partition *p, const struct local *l, bool may_add)
{
    struct members_op *op = calloc(1, sizeof *op);

    if (op != NULL) {
        op->control = c;
        op->group = p->group;
        op->probe = l->probe;
        op->copy_kind = copy_kind(c, p);
        op->may_add = may_add && op->copy_kind != GROUP_COPY_PAUSED;
        cluster_leader_of(c->cluster, p->group, &op->term);
        list_push_back(&c->moves.operations, &op->link);
        c->moves.under_way++;
    }
}

/* A round has the groups whose members are being changed, and new ones up to moves.concurrency. Repairs and moves are
 * counted apart, so that no repair waits for a move. Some of the other groups are looked at, too: they may be
 * cancelled, or an earlier leader may have begun. Successors of damaged replicas begin together, unless they are
 * throttled: then the log's files are read once for all of them. */
static void choose_round(struct control *c)
{
    int64_t most = cluster_config_number(c->metadata, CLUSTER_CONFIG_MOVES_CONCURRENCY);
    int64_t places[] = {[GROUP_COPY_REPAIR] = most, [GROUP_COPY_MOVE] = most, [GROUP_COPY_PAUSED] = 0};
    const struct leader *first = cluster_led_since(c->cluster, c->moves.settled_gains);
    const struct metadata_partition *p;
    uint64_t rate = UINT64_MAX;
    int64_t successors = shards_throttle(c->shards)->spares_repairs ? CONTROL_SUCCESSORS_BATCH : 0;
    uint32_t waiting = 0;
    bool any = false;
    struct local *l;

    for (const struct leader *at = first; (p = next_unsettled(c, &at, &l)) != NULL;) {
        places[copy_kind(c, p)] -= l->changing && !l->blocked && targets_work(c, p);
        any = true;
    }
    c->moves.settled_gains = any ? c->moves.settled_gains : cluster_led_gains(c->cluster);
    for (const struct leader *at = first; any && (p = next_unsettled(c, &at, &l)) != NULL;) {
        if (l->changing || (!p->moves && successors-- > 0) || (!l->blocked && places[copy_kind(c, p)]-- > 0)) {
            rate = throttle_of_targets(c, p, rate);
            look_at(c, p, l, true);
        } else if (waiting++ / CONTROL_MOVES_LOOKS == c->moves.rotor / CONTROL_MOVES_LOOKS) {
            look_at(c, p, l, false);
        }
    }
    c->moves.rotor = c->moves.rotor + CONTROL_MOVES_LOOKS < waiting ? c->moves.rotor + CONTROL_MOVES_LOOKS : 0;
    throttle_set(c, rate);
}

static void begin_round(struct control *c)
{
    choose_round(c);
    if (c->moves.under_way > 0) {
        c->moves.barrier.done = metadata_is_new;
        c->moves.barrier.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
        cluster_barrier(c->cluster, &c->moves.barrier);
    }
}

void moves_tick(struct control *c, uint64_t now_ms)
{
    if (c->moves.stepped) {
        c->moves.stepped = false;
        c->moves.next_ms = now_ms + CONTROL_MOVES_SOON_MS;
    }
    if (now_ms < c->moves.next_ms || c->moves.under_way > 0 || !cluster_metadata_confirmed(c->cluster) ||
        !c->reconcile.scanned) {
        return;
    }
    c->moves.next_ms = now_ms + CONTROL_MOVES_MS;
    begin_round(c);
}

bool control_replica_is_copying(const struct control *c, const struct metadata_partition *p,
                                const struct metadata_replica *r)
{
    if (r->founder || MUTANT(COPY_COUNTS_IN_SYNC)) {
        return false;
    }
    uint64_t below = cluster_copied_below(c->cluster, p->group);
    if (r->replica < below || cluster_leader_of(c->cluster, p->group, NULL) == r->node) {
        return false;
    }
    if (r->adding || r == metadata_refilled_replica(p)) {
        return true;
    }
    /* The metadata does not say when the successor of a lost replica is complete. Until a leader has told, only those
     * count as copies that are newer than this node's start. */
    return below != 0 || (c->reconcile.issued != 0 && r->replica >= c->reconcile.issued);
}

void moves_init(struct control *c)
{
    list_init(&c->moves.operations);
}

void moves_free(struct control *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->moves.operations)) != NULL) {
        free(list_entry(pos, struct members_op, link));
    }
}

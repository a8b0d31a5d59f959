/* The steps of a recovery:
 * 1. Ask the nodes what they have (copies.c). Refuse if a majority is whole.
 * 2. The metadata lists the chosen replica alone. So each other one is deleted, also if its node returns much later.
 * 3. The chosen replica makes itself the only member of its group.
 * 4. An ordinary move gives the partition as many replicas as it had, or as its topic has if only one was listed.
 * If a step is lost before the third is done, the partition still has no majority, and the operator repeats the
 * command. If only the fourth is lost, "cairn cluster check" warns. For the metadata group itself, the third step
 * includes the second, and members.c does the fourth. */
#include "node/control/recover.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/control/control_internal.h"

#define QUESTION_BYTES_MAX 64

__attribute__((format(printf, 3, 4))) static void fail(struct control_recover *r, int error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->text, sizeof r->text, format, args);
    va_end(args);
    r->error = error;
    r->done(r);
}

static void ask(struct control_recover *r, struct cluster_ask *ask)
{
    uint8_t bytes[QUESTION_BYTES_MAX];

    ask->subject = CLUSTER_ASK_COPIES;
    cluster_ask(r->control->cluster, ask, bytes, cairn__native__copy_ask__pack(&r->question, bytes));
}

/* Returns the error of the question or of its answer. */
static int take_answer(struct recover_copy *copy, int error, const uint8_t *bytes, size_t size)
{
    Cairn__Native__PartitionCopy *m = error == 0 ? cairn__native__partition_copy__unpack(NULL, size, bytes) : NULL;

    if (m == NULL) {
        return error != 0 ? error : ERR_MALFORMED;
    }
    copy->told = *m;
    copy->told.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&cairn__native__partition_copy__descriptor);
    copy->told.node = copy->ask.node;
    snprintf(copy->lost_names, sizeof copy->lost_names, "%s", m->lost_names);
    copy->told.lost_names = copy->lost_names;
    copy->told.voters = copy->voters;
    copy->told.n_voters = m->n_voters < CORE_MEMBERS_MAX ? m->n_voters : CORE_MEMBERS_MAX;
    for (size_t i = 0; i < copy->told.n_voters; i++) {
        copy->voters[i] = m->voters[i];
    }
    cairn__native__partition_copy__free_unpacked(m, NULL);
    return (int)copy->told.error;
}

static void propose(struct control_recover *r, Cairn__Command__MetadataCommand *command,
                    void (*done)(struct cluster_proposal *p, int error, const struct metadata_reply *reply))
{
    r->proposal = (struct cluster_proposal){.done = done, .timeout_ms = r->timeout_ms};
    cluster_propose(r->control->cluster, command, &r->proposal);
}

/* ---- 4. as many replicas as before ------------------------------------------------------------------------------ */

static void grown(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct control_recover *r = container_of(proposal, struct control_recover, proposal);

    if (error != 0) {
        fail(r, ERR_REFUSED, "it works again, but with one replica (%s): use \"cairn partition move --replicas %u\"",
             err_text(error), r->n_origin);
        return;
    }
    r->done(r);
}

/* Living nodes come first, and among them those that had the partition. The rest waits for nodes that are dead now. */
static size_t choose_nodes(const struct control_recover *r, uint32_t nodes[METADATA_REPLICAS_MAX])
{
    const struct control *c = r->control;
    uint32_t all = metadata_fsm_nodes(c->metadata);
    size_t n = 0;

    nodes[n++] = r->node;
    for (unsigned rank = 0; rank < 3; rank++) {
        for (uint32_t i = 0; i < all && n < r->n_origin; i++) {
            const struct metadata_node *m = metadata_fsm_node_at(c->metadata, (uint32_t)((r->question.group + i) % all));
            uint32_t node = m->node;
            bool had = false;
            for (uint32_t k = 0; k < r->n_origin; k++) {
                had |= r->origin[k] == node;
            }
            if (node != r->node && !m->leaving && rank == 2u * !cluster_node_alive(c->cluster, node) + !had) {
                nodes[n++] = node;
            }
        }
    }
    return n;
}

static void grow(struct control_recover *r)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(r->control->metadata, r->question.group);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__MovePartitions body = CAIRN__COMMAND__MOVE_PARTITIONS__INIT;
    Cairn__Command__PartitionMove move = CAIRN__COMMAND__PARTITION_MOVE__INIT;
    Cairn__Command__PartitionMove *moves = &move;
    uint32_t nodes[METADATA_REPLICAS_MAX];

    if (p == NULL || r->n_origin <= 1) {
        r->done(r);
        return;
    }
    move.group = p->group;
    move.revision = p->revision;
    move.nodes = nodes;
    move.n_nodes = choose_nodes(r, nodes);
    body.moves = &moves;
    body.n_moves = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_MOVE_PARTITIONS;
    command.move_partitions = &body;
    propose(r, &command, grown);
}

/* A recovery leaves one replica, and a term that elections do not reach. */
bool control_restores_replicas(const struct control *c, const struct metadata_partition *p)
{
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint64_t term = 0;

    (void)cluster_leader_of(c->cluster, p->group, &term);
    return term >= group_forced_term(0) && metadata_partition_origin(p, nodes) == 1 && metadata_partition_wanted(p) > 1;
}

/* ---- 2. and 3. one replica alone -------------------------------------------------------------------------------- */

static void force(struct control_recover *r);

static void force_again(struct cluster_barrier *barrier, int error)
{
    force(container_of(barrier, struct control_recover, barrier));
}

static void forced(struct cluster_ask *asked, int error, const uint8_t *bytes, size_t size)
{
    struct control_recover *r = container_of(asked, struct control_recover, ask);
    struct recover_copy answer = {0};

    error = take_answer(&answer, error, bytes, size);
    if (error == ERR_NOT_FOUND && r->empty && env_now_ms(r->control->env) < r->deadline_ms) {
        r->barrier.done = force_again; /* its node has not made the empty replica yet */
        cluster_barrier(r->control->cluster, &r->barrier);
    } else if (error != 0) {
        fail(r, ERR_UNKNOWN_OUTCOME, "node %u did not confirm that it has recovered (%s): repeat the command", r->node,
             err_text(error));
    } else {
        grow(r);
    }
}

static void force(struct control_recover *r)
{
    r->ask = (struct cluster_ask){.node = r->node, .done = forced};
    ask(r, &r->ask);
}

static void listed_alone(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct control_recover *r = container_of(proposal, struct control_recover, proposal);

    if (error != 0) {
        fail(r, error, "%s", reply->text[0] != '\0' ? reply->text : err_text(error));
        return;
    }
    r->question.replica = (uint64_t)reply->value;
    force(r);
}

/* @kept NULL: the partition begins empty. */
static void carry_out(struct control_recover *r, const Cairn__Native__PartitionCopy *kept)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RecoverPartition body = CAIRN__COMMAND__RECOVER_PARTITION__INIT;
    char user[ERRMSG_SIZE];

    log_event(r->control->env->logger, LOG_WARN, "audit",
              "action=recover_partition user=%s address=%s topic=%s partition=%u node=%u kept_entries=%llu "
              "end_offset=%lld text=\"an operator has accepted the loss of all that this copy lacks\"",
              log_quote(user, sizeof user, r->user), r->address, r->topic, r->partition, r->node,
              (unsigned long long)(kept != NULL ? kept->last : 0), (long long)(kept != NULL ? kept->end_offset : 0));
    r->question.replica = kept != NULL ? kept->replica : 0;
    r->question.last = kept != NULL && kept->state == CAIRN__NATIVE__COPY_STATE__COPY_DAMAGED ? kept->last : UINT64_MAX;
    if (r->question.group == METADATA_GROUP) {
        force(r);
        return;
    }
    body.group = r->question.group;
    body.revision = r->revision;
    body.node = r->node;
    body.replica = r->question.replica;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_RECOVER_PARTITION;
    command.recover_partition = &body;
    propose(r, &command, listed_alone);
}

/* ---- 1. what is left -------------------------------------------------------------------------------------------- */

/* Whole copies come first: a damaged one may turn out to be worse than it looks. Then Raft 5.4.1. */
static bool is_better(const Cairn__Native__PartitionCopy *a, const Cairn__Native__PartitionCopy *b)
{
    if (a->state != b->state) {
        return a->state > b->state;
    }
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last > b->last;
}

const Cairn__Native__PartitionCopy *control_best_copy(const struct control_recover *r, uint32_t node)
{
    const Cairn__Native__PartitionCopy *best = NULL;

    for (uint32_t i = 0; i < r->n_copies; i++) {
        const Cairn__Native__PartitionCopy *c = &r->copies[i].told;
        if (c->state >= CAIRN__NATIVE__COPY_STATE__COPY_DAMAGED && c->last > 0 && (node == 0 || c->node == node) &&
            (best == NULL || is_better(c, best))) {
            best = c;
        }
    }
    return best;
}

static bool has_majority(const struct control_recover *r)
{
    const Cairn__Native__PartitionCopy *best = control_best_copy(r, 0);
    size_t whole = 0;

    for (size_t v = 0; best != NULL && v < best->n_voters; v++) {
        for (uint32_t i = 0; i < r->n_copies; i++) {
            const Cairn__Native__PartitionCopy *c = &r->copies[i].told;
            whole += c->state == CAIRN__NATIVE__COPY_STATE__COPY_WHOLE && c->replica == best->voters[v];
        }
    }
    return best != NULL && whole > best->n_voters / 2;
}

static uint64_t newest_term(const struct control_recover *r)
{
    uint64_t term;

    cluster_leader_of(r->control->cluster, r->question.group, &term);
    for (uint32_t i = 0; i < r->n_copies; i++) {
        term = r->copies[i].told.term > term ? r->copies[i].told.term : term;
    }
    return term;
}

static void decide(struct control_recover *r)
{
    const Cairn__Native__PartitionCopy *kept = r->empty ? NULL : control_best_copy(r, r->node);
    bool wish_fails = kept == NULL && !r->empty && (r->node != 0 || r->accept_data_loss);

    r->has_majority = has_majority(r);
    r->question.term = group_forced_term(newest_term(r));
    r->empty = kept == NULL;
    r->node = kept != NULL ? kept->node : r->node != 0 ? r->node : r->control->node;
    if (r->error != 0 || (r->has_majority && !r->accept_data_loss)) {
        r->done(r);
    } else if (r->has_majority) {
        fail(r, ERR_REFUSED, "a majority of its replicas is running, so there is nothing to recover");
    } else if (wish_fails || !cluster_node_alive(r->control->cluster, r->node)) {
        fail(r, ERR_REFUSED, "node %u has no copy to recover from", r->node);
    } else if (r->empty && r->question.group == METADATA_GROUP) {
        fail(r, ERR_REFUSED, "the metadata cannot begin empty: start a node that has a copy");
    } else if (r->question.term == 0) {
        fail(r, ERR_REFUSED, "it was recovered a thousand times, and its leader epochs are used up");
    } else if (r->accept_data_loss) {
        carry_out(r, kept);
    } else {
        r->done(r);
    }
}

static void release(struct control_recover *r)
{
    if (--r->pending > 0) {
        return;
    }
    if (r->only_surveys) {
        r->done(r);
    } else {
        decide(r);
    }
}

static void told(struct cluster_ask *asked, int error, const uint8_t *bytes, size_t size)
{
    struct recover_copy *copy = container_of(asked, struct recover_copy, ask);
    struct control_recover *r = copy->recover;

    error = take_answer(copy, error, bytes, size);
    if (error != 0) {
        r->error = ERR_BUSY;
        snprintf(r->text, sizeof r->text, "node %u seems to live, but has not told what it has (%s): try again",
                 asked->node, err_text(error));
    } else if (copy->listed != 0 && copy->listed != copy->told.replica) {
        copy->told.state = CAIRN__NATIVE__COPY_STATE__COPY_EMPTY; /* its node is about to delete it */
    }
    release(r);
}

static void add_copy(struct control_recover *r, uint32_t node, uint64_t listed)
{
    struct recover_copy *copy = &r->copies[r->n_copies++];

    *copy = (struct recover_copy){
        .told = CAIRN__NATIVE__PARTITION_COPY__INIT, .listed = listed, .recover = r, .ask = {.node = node, .done = told}};
    copy->told.node = node;
    copy->told.end_offset = -1;
}

static void survey(struct control_recover *r)
{
    r->pending = 1;
    for (uint32_t i = 0; i < r->n_copies; i++) {
        if (cluster_node_presumed_alive(r->control->cluster, r->copies[i].ask.node)) {
            r->pending++;
            ask(r, &r->copies[i].ask);
        }
        if (r->only_surveys) {
            r->copies[i].ask.deadline_ms = r->deadline_ms;
        }
    }
    release(r);
}

static void survey_partition(struct cluster_barrier *barrier, int error)
{
    struct control_recover *r = container_of(barrier, struct control_recover, barrier);
    const struct metadata_partition *p = control_partition(r->control, r->topic, r->partition);

    if (error != 0) {
        fail(r, ERR_REFUSED,
             "the metadata group does not answer; if its majority is lost too, recover %s/0 first, or use --all",
             RECOVER_METADATA_NAME);
        return;
    }
    if (p == NULL) {
        fail(r, ERR_UNKNOWN_TOPIC, "there is no such partition");
        return;
    }
    r->question.group = p->group;
    r->revision = p->revision;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        add_copy(r, p->replicas[i].node, p->replicas[i].replica);
        if (!p->replicas[i].removing && r->n_origin < METADATA_REPLICAS_MAX) {
            r->origin[r->n_origin++] = p->replicas[i].node;
        }
    }
    if (p->n_replicas == 1) { /* perhaps by the second step of an earlier attempt */
        while (r->n_origin < p->topic->replication) {
            r->origin[r->n_origin++] = 0; /* no node is preferred */
        }
    }
    survey(r);
}

/* Without a majority, this node may not have applied the list of nodes. So its links count. */
static void survey_metadata(struct control_recover *r)
{
    struct transport_life lives[RECOVER_COPIES_MAX - 1];
    size_t n = transport_lives(cluster_transport(r->control->cluster), lives, RECOVER_COPIES_MAX - 1);

    add_copy(r, r->control->node, 0);
    for (size_t i = 0; i < n; i++) {
        add_copy(r, lives[i].node, 0);
    }
    survey(r);
}

void control_recover(struct control *c, struct control_recover *r)
{
    r->control = c;
    r->deadline_ms = env_now_ms(c->env) + r->timeout_ms;
    cairn__native__copy_ask__init(&r->question);
    if (strcmp(r->topic, RECOVER_METADATA_NAME) == 0 && r->partition == 0) {
        survey_metadata(r);
    } else {
        r->barrier = (struct cluster_barrier){.done = survey_partition, .timeout_ms = r->timeout_ms / 2};
        cluster_barrier(c->cluster, &r->barrier);
    }
}

/* NULL: this node has no usable replica. */
static const struct core_config *metadata_members(const struct control *c)
{
    const struct group *g = cluster_metadata_group(c->cluster);

    return g == NULL ? NULL : group_config(g);
}

void control_recover_survey(struct control *c, struct control_recover *r, const struct metadata_partition *p)
{
    r->control = c;
    r->only_surveys = true;
    r->error = 0;
    r->n_copies = 0;
    cairn__native__copy_ask__init(&r->question);
    r->question.group = p != NULL ? p->group : METADATA_GROUP;
    for (uint32_t i = 0; p != NULL && i < p->n_replicas; i++) {
        add_copy(r, p->replicas[i].node, p->replicas[i].replica);
    }
    const struct core_config *config = p == NULL ? metadata_members(c) : NULL;
    for (uint32_t i = 0; config != NULL && i < config->n && r->n_copies < RECOVER_COPIES_MAX; i++) {
        if (config->members[i].role == CORE_VOTER) {
            add_copy(r, group_address_node(config->members[i].address), config->members[i].id);
        }
    }
    survey(r);
}

/* ---- whether to advise it --------------------------------------------------------------------------------------- */

bool control_replica_damaged(const struct control *c, uint64_t group)
{
    const struct local *l = reconcile_find(c, group);

    return l != NULL && l->state == LOCAL_FAILED && l->corrupt;
}

bool control_lacks_metadata(const struct control *c)
{
    return cluster_formed(c->cluster) && cluster_metadata_group(c->cluster) == NULL;
}

bool control_majority_runs(const struct control *c, const struct metadata_partition *p)
{
    int before = 0; /* those that run, less the others */
    int after = 0;
    bool lacks_voter = false; /* perhaps, because a replica is being copied to another disk */

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        bool runs = cluster_node_presumed_alive(c->cluster, r->node) && !cluster_node_awaits_disk(c->cluster, r->node);
        int vote = runs ? 1 : -1;

        before += r->adding ? 0 : vote;
        after += r->removing ? 0 : vote;
        lacks_voter |= r->wanted_shard != 0 && !r->adding && runs;
    }
    return before > (lacks_voter ? 1 : 0) && after > 0 && !p->lost;
}

bool control_metadata_majority_runs(const struct control *c)
{
    const struct core_config *config = metadata_members(c);
    size_t running = 0;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        running += m->role == CORE_VOTER && cluster_node_presumed_alive(c->cluster, group_address_node(m->address));
    }
    return config != NULL && running > core_config_voters(config) / 2;
}

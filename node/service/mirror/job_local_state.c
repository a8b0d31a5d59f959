/* The step of the readiness report that finds offsets which clients have committed in this cluster, and its handler on
 * every node.
 *
 * A mirror never replaces a committed offset, because its group may have moved here. So a single commit of a trial
 * consumer pins the offset, while the real group goes on at the source. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/service/mirror/mirror_readiness.h"
#include "node/service/service_view.h"
#include "node/service/task/peer.h"
#include "node/shard/mirror/local_state.h"
#include "proto/native/merge.h"

#define GROUPS_LISTED_MAX 500

typedef Cairn__Cluster__LocalGroup LocalGroup;
typedef Cairn__Cluster__MirrorLocalState LocalState;

/* ---- on every node ---- */

static void local_state_read(struct task *t, void *data)
{
    const struct local_state *op = container_of(data, struct local_state, op);

    if (op->out_of_memory) {
        peer_respond_error(t, ERR_NOMEM);
    } else {
        peer_respond(t, op->out);
    }
}

void mirror_handle_local_state(struct task *t, void *data)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_mirror *mirror = metadata_fsm_mirror(m, ((const LocalState *)data)->mirror);
    struct local_state_topic *topics = task_alloc(t, metadata_fsm_topic_count(m) + 1, sizeof *topics);
    LocalState *out = task_own(t, message_new(&cairn__cluster__mirror_local_state__descriptor), message_free);
    struct local_state *op = task_alloc(t, 1, sizeof *op);

    if (topics == NULL || out == NULL || op == NULL) {
        return;
    }
    if (mirror == NULL) {
        peer_respond_error(t, ERR_NOT_FOUND);
        return;
    }
    *op = (struct local_state){.op.run = local_state_run, .topics = topics, .out = out};
    op->lists_copies = ((const LocalState *)data)->lists_copies;
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        if (topic->mirroring.mirror != mirror || !topic_follows(&topic->mirroring)) {
            continue;
        }
        uint64_t *groups = task_alloc(t, topic->n_partitions, sizeof *groups);
        if (groups == NULL) {
            return;
        }
        for (uint32_t i = 0; i < topic->n_partitions; i++) {
            groups[i] = topic->partitions[i].group;
        }
        topics[op->n_topics++] = (struct local_state_topic){topic->id, groups, topic->n_partitions};
    }
    qsort(topics, op->n_topics, sizeof *topics, local_state_compare);
    task_on_each_shard(t, &op->op, NULL, local_state_read);
}

/* ---- in the job ---- */

/* The partition in which a group's offsets differ most, in one direction. */
struct divergence {
    const struct job_partition *partition; /* NULL: there is none */
    int64_t here;
    int64_t source;
    int64_t total; /* over all partitions */
};

struct compared_group {
    struct job_group *group;
    struct divergence behind;
    struct divergence ahead;
};

struct comparison {
    struct compared_group *groups; /* sorted by type and name */
    size_t n_groups;
    bool *coordinators; /* which of them have responded */
    uint32_t n_coordinators;
    uint32_t n_pending; /* responses */
    int error;
};

static int by_name(const void *left, const void *right)
{
    const struct job_group *a = ((const struct compared_group *)left)->group;
    const struct job_group *b = ((const struct compared_group *)right)->group;

    return a->share != b->share ? a->share - b->share : strcmp(a->name.data, b->name.data);
}

static void add_divergence(struct divergence *d, const struct job_partition *p, int64_t here, int64_t source)
{
    assert(here != source);
    if (d->partition == NULL || llabs(here - source) > llabs(d->here - d->source)) {
        *d = (struct divergence){p, here, source, d->total};
    }
    d->total += llabs(here - source);
}

static void compare_offset(struct compared_group *c, const struct job_partition *p, int64_t here)
{
    const struct job_group *g = c->group;

    for (uint32_t i = 0; i < g->n_offsets; i++) {
        if (g->offsets[i].partition == p->number && uuid_equal(&g->offsets[i].topic, &p->topic->id)) {
            int64_t source = g->offsets[i].offset;
            if (g->drained[i] && p->source_end > source) {
                source = p->source_end;
            }
            if (here != source) {
                add_divergence(here < source ? &c->behind : &c->ahead, p, here, source);
            }
            return;
        }
    }
}

static void take_group(struct mirror_round *round, struct comparison *all, const LocalGroup *local)
{
    struct job_group wanted = {.name = kafka_string(local->name), .share = local->share};
    struct compared_group *c =
        bsearch(&(struct compared_group){.group = &wanted}, all->groups, all->n_groups, sizeof *c, by_name);

    if (c == NULL) {
        return;
    }
    c->group->n_here += local->copied + (uint32_t)local->n_offsets;
    for (size_t i = 0; i < local->n_offsets && i < local->n_partitions; i++) {
        const struct job_partition *p = round_find_partition(round, local->partitions[i]);
        if (p != NULL) {
            compare_offset(c, p, local->offsets[i] > 0 ? local->offsets[i] : 0);
        }
    }
}

static void take_response(struct mirror_round *round, struct comparison *all, const LocalState *m)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(service_metadata(round->service));

    for (size_t i = 0; i < m->n_groups; i++) {
        take_group(round, all, m->groups[i]);
    }
    for (size_t i = 0; i < m->n_coordinators; i++) {
        for (uint32_t k = 0; k < all->n_coordinators; k++) {
            all->coordinators[k] |= coordinators->partitions[k].group == m->coordinators[i];
        }
    }
}

/* A group that is ahead has usually moved here before the promotion, so that does not block. */
static void report_group(struct mirror_round *round, const struct compared_group *c)
{
    const struct divergence *d = &c->behind;

    if (d->partition != NULL) {
        round_block(round, "offsets_pinned", d->partition->topic->name, d->partition->number,
                    "group \"%.100s\" would repeat %" PRId64 " records: a client has committed offset %" PRId64
                    " of %s-%d in this cluster, so the source's offset %" PRId64 " is not copied",
                    c->group->name.data, d->total, d->here, d->partition->topic->name, (int)d->partition->number,
                    d->source);
    }
    d = &c->ahead;
    if (d->partition != NULL) {
        round_note(round, "offsets_ahead", d->partition->topic->name, d->partition->number,
                   "group \"%.100s\" keeps the offsets that it has committed in this cluster, %" PRId64
                   " records ahead of the source's. If that was only a trial, it would skip these records: delete "
                   "the group here before the promotion",
                   c->group->name.data, d->total);
    }
}

static void report(struct mirror_round *round, const struct comparison *all)
{
    bool known = all->error == 0;
    uint32_t listed = 0;

    for (uint32_t i = 0; i < all->n_coordinators; i++) {
        known = known && all->coordinators[i];
    }
    round->groups->here_known = known;
    if (!known && all->n_groups > 0) {
        round_wait(round, NULL, -1, "the group offsets in this cluster are not known: %s",
                   all->error != 0 ? "a node is down or not ready" : "a coordinator has no leader");
    }
    for (size_t i = 0; i < all->n_groups; i++) {
        const struct compared_group *c = &all->groups[i];
        if (c->behind.partition != NULL || (c->ahead.partition != NULL && listed < GROUPS_LISTED_MAX)) {
            report_group(round, c);
            listed++;
        }
    }
}

static void local_state_received(struct task *task, struct peer_response *response)
{
    struct comparison *all = response->data;

    assert(all->n_pending > 0);
    all->n_pending--;
    if (response->error == 0) {
        take_response(task->state, all, response->message);
    } else {
        all->error = response->error;
    }
    if (all->n_pending == 0) {
        report(task->state, all);
    }
}

/* NULL: the round has ended. */
static struct comparison *new_comparison(struct mirror_round *round)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(service_metadata(round->service));
    struct comparison *all = round_alloc(round, 1, sizeof *all);
    size_t n = 0;

    if (all == NULL) {
        return NULL;
    }
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        n++;
    }
    all->n_coordinators = coordinators != NULL ? coordinators->n_partitions : 0;
    all->coordinators = round_alloc(round, all->n_coordinators, sizeof *all->coordinators);
    all->groups = round_alloc(round, n, sizeof *all->groups);
    if (round->job->ended) {
        return NULL;
    }
    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        if (g->retries) {
            g->n_here = g->n_offsets; /* no client can change them here */
        } else {
            all->groups[all->n_groups++].group = g;
        }
    }
    qsort(all->groups, all->n_groups, sizeof *all->groups, by_name);
    return all;
}

void job_compare_local_state(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct metadata_fsm *m = service_metadata(round->service);
    LocalState request = CAIRN__CLUSTER__MIRROR_LOCAL_STATE__INIT;

    struct comparison *all = new_comparison(round);
    request.mirror = round->job->key;
    for (uint32_t i = 0; all != NULL && i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(round->service) || service_node_alive(round->service, node)) {
            all->n_pending++;
            task_call(
                task,
                &(struct peer_call){.name = PEER_MIRROR_LOCAL_STATE, .request = &request, .node = node, .data = all},
                local_state_received);
        }
    }
}

#include "node/control/losses.h"

#include <stdlib.h>

#include "node/control/control_internal.h"
#include "node/control/recover.h"
#include "proto/base/mutant.h"

struct suspect {
    uint64_t group;
    bool is_judged;
    enum loss loss;
};

struct control_losses {
    struct control *control;
    void (*done)(void *data);
    void *data;
    struct control_recover survey;        /* of suspects[next - 1] */
    uint64_t issued;                      /* when it began; a voter with a higher id is not listed yet */
    uint64_t listed[METADATA_LISTED_MAX]; /* then, without those that a move adds */
    size_t n_listed;
    bool is_asking;
    bool is_in_loop; /* answers may come inside the call */
    bool any_lost;
    size_t next;
    size_t n;
    struct suspect suspects[];
};

static int by_group(const void *left, const void *right)
{
    const struct suspect *a = left;
    const struct suspect *b = right;

    return (a->group > b->group) - (a->group < b->group);
}

/* The voters are those that the best copy knows. One that the metadata does not list any more was lost, and its
 * successor cannot vote before a leader has added it. */
static enum loss judge(const struct control_losses *l)
{
    const struct control_recover *r = &l->survey;
    const Cairn__Native__PartitionCopy *best = control_best_copy(r, 0);
    bool knows_voters = best != NULL && best->n_voters > 0 && !MUTANT(SUCCESSOR_COUNTS_AS_VOTER);
    size_t voters = knows_voters ? best->n_voters : l->n_listed;
    size_t lost = 0;
    size_t down = 0;

    for (size_t v = 0; v < voters; v++) {
        uint64_t replica = knows_voters ? best->voters[v] : l->listed[v];
        const Cairn__Native__PartitionCopy *copy = NULL;

        for (uint32_t i = 0; i < r->n_copies; i++) {
            copy = r->copies[i].listed == replica ? &r->copies[i].told : copy;
        }
        lost += copy != NULL ? copy->lost : replica < l->issued;
        down += copy != NULL && copy->state == CAIRN__NATIVE__COPY_STATE__COPY_UNREACHABLE;
    }
    if (lost > 0 && 2 * lost >= voters) {
        return LOSS_MAJORITY;
    }
    return lost > 0 && 2 * (lost + down) >= voters ? LOSS_POSSIBLE : LOSS_NONE;
}

static void ask_next(struct control_losses *l)
{
    struct control *c = l->control;

    l->is_in_loop = true;
    while (!l->is_asking && l->next < l->n && !c->closing && env_now_ms(c->env) < l->survey.deadline_ms) {
        uint64_t group = l->suspects[l->next++].group;
        const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, group);

        l->n_listed = 0;
        for (uint32_t i = 0; p != NULL && i < p->n_replicas; i++) {
            l->listed[l->n_listed] = p->replicas[i].replica;
            l->n_listed += !p->replicas[i].adding;
        }
        if (l->n_listed > 0 || group == METADATA_GROUP) {
            l->is_asking = true;
            l->issued = p != NULL ? metadata_fsm_issued(c->metadata) : 0;
            control_recover_survey(c, &l->survey, p);
        }
    }
    l->is_in_loop = false;
    if (!l->is_asking) {
        l->done(l->data);
    }
}

static void surveyed(struct control_recover *r)
{
    struct control_losses *l = container_of(r, struct control_losses, survey);
    struct suspect *s = &l->suspects[l->next - 1];

    s->is_judged = r->error == 0;
    s->loss = s->is_judged ? judge(l) : LOSS_NONE;
    l->any_lost |= s->loss == LOSS_MAJORITY;
    l->is_asking = false;
    if (!l->is_in_loop) {
        ask_next(l);
    }
}

static bool is_suspect(const struct control *c, const struct metadata_partition *p)
{
    uint32_t leader = cluster_leader_of(c->cluster, p->group, NULL);

    return leader != c->node && (leader == 0 || !cluster_node_alive(c->cluster, leader)) && control_majority_runs(c, p);
}

void control_find_losses(struct control *c, bool is_stale, struct control_losses **out, void (*done)(void *data),
                         void *data)
{
    bool suspects_metadata = is_stale && control_metadata_majority_runs(c);
    size_t n = suspects_metadata ? 1 : 0;

    metadata_for_each_partition (p, c->metadata) {
        n += is_suspect(c, p);
    }
    struct control_losses *l = calloc(1, sizeof *l + n * sizeof l->suspects[0]);
    *out = l;
    if (l == NULL) {
        done(data);
        return;
    }
    if (suspects_metadata) {
        l->suspects[l->n++].group = METADATA_GROUP;
    }
    metadata_for_each_partition (p, c->metadata) {
        if (l->n < n && is_suspect(c, p)) {
            l->suspects[l->n++].group = p->group;
        }
    }
    qsort(l->suspects, l->n, sizeof l->suspects[0], by_group);
    l->control = c;
    l->done = done;
    l->data = data;
    l->survey.done = surveyed;
    l->survey.deadline_ms = env_now_ms(c->env) + LOSSES_TIMEOUT_MS;
    ask_next(l);
}

enum loss control_loss_of(const struct control_losses *l, uint64_t group)
{
    const struct suspect key = {.group = group};
    const struct suspect *s = l != NULL ? bsearch(&key, l->suspects, l->n, sizeof key, by_group) : NULL;

    if (s == NULL) {
        return LOSS_NONE;
    }
    /* Nodes without the metadata do not know which of their replicas are lost. */
    bool lacks_metadata = l->suspects[0].group == METADATA_GROUP && l->suspects[0].loss != LOSS_NONE;
    return s->loss == LOSS_NONE && (lacks_metadata || (!s->is_judged && l->any_lost)) ? LOSS_POSSIBLE : s->loss;
}

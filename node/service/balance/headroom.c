/* Finds out whether self-healing would have room after the loss of any one node, for "cairn cluster check" and the
 * metrics. Those are answered by one node at once, but the prediction needs the sizes from all nodes. */
#include "node/fsm/metadata/metadata_changes.h"
#include "node/service/balance/balance_internal.h"
#include "proto/plan/node_loss.h"

#define HEALING_NODES_MIN 4 /* three replicas keep a majority, and the lost one needs another node */
#define PAUSE_MIN_MS 10000
#define PAUSE_PER_ITEM_US 50 /* a round costs nodes × partitions. 100 × 100,000 make a pause of eight minutes */

struct headroom_round {
    struct balance_round status; /* first, for balance_read_status() */
    uint32_t next;               /* of status.whole->nodes: the one whose loss is predicted */
    bool has_failed;
    struct balance_headroom result;
};

static uint64_t generation(struct service *s, uint64_t key)
{
    return control_plans_evacuations(service_control(s)) &&
           metadata_fsm_nodes(service_metadata(s)) >= HEALING_NODES_MIN;
}

/* While a node with replicas is missing, as in a rolling restart, the last result stays. */
static void check_status(struct task *t)
{
    const Cairn__Native__SurveyResponse *whole = ((struct balance_round *)t->state)->whole;
    bool is_whole = node_loss_knows_sizes(whole);

    for (size_t i = 0; i < whole->n_nodes; i++) {
        is_whole &= whole->nodes[i]->answered ||
                    metadata_node_load(service_metadata(t->service), whole->nodes[i]->node).replicas == 0;
    }
    job_schedule(job_of(t), PAUSE_MIN_MS + (uint32_t)(whole->n_nodes * whole->n_partitions * PAUSE_PER_ITEM_US / 1000));
    if (!is_whole) {
        job_end_round(t);
    }
}

static void predict_on_worker(void *data)
{
    struct headroom_round *r = data;
    struct node_loss *loss = node_loss_predict(r->status.whole, set128_of(r->next));

    if (loss == NULL) {
        r->has_failed = true;
        return;
    }
    r->result.nodes += loss->missing_bytes > 0;
    if (loss->missing_bytes > r->result.missing_bytes) {
        r->result.missing_bytes = loss->missing_bytes;
        r->result.worst_node = r->status.whole->nodes[r->next]->node;
    }
    node_loss_free(loss);
}

/* One node at a time, so that a worker thread is never taken for long. */
static void predicted(struct task *t, void *data)
{
    struct headroom_round *r = data;

    if (r->has_failed) {
        job_fail(t, "out of memory");
        job_end_round(t);
    } else if (++r->next < r->status.whole->n_nodes) {
        job_repeat(t, 0, 0);
    } else {
        *(struct balance_headroom *)job_state(t) = r->result;
    }
}

static void predict(struct task *t)
{
    task_on_worker(t, predict_on_worker, predicted, t->state);
}

struct balance_headroom service_balance_headroom(const struct service *s)
{
    const struct job *job = job_find(s, &headroom_job, 0);

    return job != NULL ? *(const struct balance_headroom *)job->instance->state : (struct balance_headroom){0};
}

static const struct job_step steps[] = {
    {"read_status", balance_read_status}, {"check_status", check_status}, {"predict", predict}, {0}};

const struct job_kind headroom_job = {
    .name = "headroom",
    .where = JOB_ON_METADATA_LEADER,
    .generation = generation,
    .steps = steps,
    .pause_ms = PAUSE_MIN_MS,
    .instance = {.size = sizeof(struct balance_headroom)},
    .round = {.size = sizeof(struct headroom_round), .free = balance_round_free, .check = balance_round_check},
};

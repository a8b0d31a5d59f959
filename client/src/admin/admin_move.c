#include <cairn/operate.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

#define BATCH_MAX 256 /* moves in one request */
#define TRIES_MAX 5   /* of a request that has lost a race with another change of its partitions */

static void fill_goal(Cairn__Native__PartitionGoal *goal, struct cairn_move *m)
{
    cairn__native__partition_goal__init(goal);
    goal->topic = admin_borrow(m->topic);
    goal->partition = m->partition;
    goal->nodes = m->nodes;
    goal->n_nodes = m->node_count;
    goal->replicas = m->replicas;
    goal->if_group = m->only_if.id;
    goal->if_revision = m->only_if.revision;
}

/* An error that a later try may not have concerns the whole request, and is returned. */
static int take_result(struct cairn_move *m, const Cairn__Native__GoalResult *r, struct cairn_error *error)
{
    int code = (int)r->error;
    const char *text = r->text[0] != '\0' ? r->text : err_text(code);

    memset(&m->result, 0, sizeof m->result);
    m->was_moving = r->was_moving;
    if (code != 0) {
        (void)error_set(&m->result, code, "%s", text);
    } else if (r->n_nodes > 0 && r->n_nodes <= CAIRN_REPLICAS_MAX) {
        m->node_count = r->n_nodes;
        memcpy(m->nodes, r->nodes, r->n_nodes * sizeof r->nodes[0]);
    }
    if (code == ERR_VERSION || (err_retriable(code) && code != ERR_UNKNOWN_TOPIC)) {
        return error_set(error, code, "move partitions: %s", text);
    }
    return 0;
}

static int send_batch(struct cairn_client *client, struct cairn_move *moves, size_t n, bool dry_run,
                      uint32_t timeout_ms, struct cairn_error *error)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goals[BATCH_MAX];
    Cairn__Native__PartitionGoal *pointers[BATCH_MAX];
    Cairn__Native__MovePartitionsResponse *in = NULL;
    int rv;

    for (size_t i = 0; i < n; i++) {
        fill_goal(&goals[i], &moves[i]);
        pointers[i] = &goals[i];
    }
    m.goals = m.trials = pointers;
    *(dry_run ? &m.n_trials : &m.n_goals) = n;
    m.timeout_ms = timeout_ms / 10 * 9; /* so that the node can still say why it fails */
    rv = admin_ask(client, &m, timeout_ms, "move partitions", &in, error);
    if (rv != 0) {
        return rv;
    }
    if (in->n_results != n) {
        rv = error_set(error, ERR_MALFORMED, "move partitions: the answer lacks results");
    }
    for (size_t i = 0; rv == 0 && i < n; i++) {
        rv = take_result(&moves[i], in->results[i], error);
    }
    message_free(in);
    return rv;
}

int cairn_admin_start_moves(struct cairn_client *client, struct cairn_move *moves, size_t count, bool dry_run,
                            uint32_t timeout_ms, struct cairn_error *error)
{
    int rv = ARGUMENTS("move partitions", error, {"moves", moves});

    for (size_t i = 0; rv == 0 && i < count; i++) {
        if (moves[i].node_count > CAIRN_REPLICAS_MAX) {
            rv = error_set(error, ERR_INVALID_REPLICAS, "move partitions: a partition has 1 to %d replicas",
                           CAIRN_REPLICAS_MAX);
        }
    }
    for (size_t at = 0; rv == 0 && at < count; at += BATCH_MAX) {
        int tries = 0;
        do {
            rv = send_batch(client, moves + at, MIN(count - at, BATCH_MAX), dry_run, timeout_ms, error);
        } while (rv == ERR_BUSY && ++tries < TRIES_MAX);
    }
    return rv;
}

int cairn_admin_move_partitions(struct cairn_client *client, const char *name, const struct cairn_partition_goal *goals,
                                size_t goal_count, uint32_t timeout_ms, struct cairn_error *error)
{
    struct cairn_move *moves;
    int rv = ARGUMENTS("move partitions", error, {"name", name}, {"goals", goals});

    if (rv != 0) {
        return rv;
    }
    moves = calloc(goal_count + 1, sizeof *moves);
    if (moves == NULL) {
        return error_set(error, ERR_NOMEM, "move partitions: out of memory");
    }
    for (size_t i = 0; i < goal_count; i++) {
        const struct cairn_partition_goal *g = &goals[i];
        moves[i] = (struct cairn_move){
            .topic = name, .partition = g->partition, .node_count = g->node_count, .replicas = g->replicas};
        for (size_t k = 0; k < g->node_count && k < CAIRN_REPLICAS_MAX; k++) {
            moves[i].nodes[k] = g->nodes[k];
        }
    }
    rv = cairn_admin_start_moves(client, moves, goal_count, false, timeout_ms, error);
    for (const struct cairn_move *m = moves; rv == 0 && m < moves + goal_count; m++) {
        if (m->result.code != 0) {
            rv = error_set(error, m->result.code, "move topic %.100s: partition %u: %s", name, m->partition,
                           m->result.text);
        }
    }
    free(moves);
    return rv;
}

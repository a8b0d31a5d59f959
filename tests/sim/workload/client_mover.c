/* An operator who moves partitions: to other nodes, to more or fewer of them, and back in the middle. When the faults
 * are over, all partitions get the number of replicas that they began with, and must arrive there. Then a
 * node is drained, until it leads nothing and no partition needs it. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/native/operate.pb-c.h"
#include "tests/sim/fleet/fleet_topics.h"

#define TICK_MS 20
#define LOOK_MS 300
#define PARTITIONS_MAX 8
#define REPLICAS_MAX 4
#define COORDINATORS 16
#define DRAINED 1 /* the node that is drained in the end */

struct mover {
    struct env *env;
    struct workload *w;
    struct client_net *net;
    struct client_tick tick;
    unsigned asking; /* requests under way */
    uint64_t next_ns;
    unsigned missing; /* partitions that have not arrived, when they were last looked at */
    bool arrived;
    unsigned drain; /* 0: the node is ready to be stopped */
    bool undrained;
    bool raising; /* the last request sets a high throttle, and ends a pause */
    bool raised;
};

static bool is_moving(const struct mover *m)
{
    return m->w->mixed ? m->w->operating : m->w->healed_ns == 0;
}

static void later(struct mover *m, uint64_t low_ms, uint64_t high_ms)
{
    m->next_ns = env_now_ns(m->env) + (low_ms + client_random(m->net, high_ms - low_ms)) * SIM_MS;
}

static void on_stored(void *data, int status, const struct frame *frame)
{
    struct mover *m = data;
    Cairn__Native__MovePartitionsResponse *answer;

    m->asking--;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    answer = cairn__native__move_partitions_response__unpack(NULL, frame->header.message_length, frame->message);
    if (answer == NULL || answer->n_results != 1) {
        oracle_violation(m->w->oracle, "the answer to a move cannot be read");
    }
    switch (answer->results[0]->error) {
    case 0:
        oracle_counts(m->w->oracle)->moves++;
        break;
    case ERR_NOT_FOUND:        /* there was no move to cancel */
    case ERR_UNKNOWN_TOPIC:    /* it was deleted, or does not exist yet */
    case ERR_INVALID_REPLICAS: /* too few of these nodes live */
        break;
    default:
        if (!err_retriable((int)answer->results[0]->error)) {
            oracle_violation(m->w->oracle, "a move is refused: %s: %s", err_name((int)answer->results[0]->error),
                             answer->results[0]->text);
        }
    }
    cairn__native__move_partitions_response__free_unpacked(answer, NULL);
}

/* @n random nodes; 0: cancel. */
static void move(struct mover *m, const char *topic, unsigned partition, unsigned n)
{
    Cairn__Native__MovePartitionsRequest request = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;
    Cairn__Native__PartitionGoal *goals[1] = {&goal};
    uint32_t nodes[REPLICAS_MAX];
    unsigned first = (unsigned)client_random(m->net, m->w->n_nodes);
    unsigned at = client_any_node(m->net);

    if (at == 0) {
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        nodes[i] = 1 + (first + i) % m->w->n_nodes;
    }
    if (n > 1 && client_random(m->net, 2) == 0) {
        uint32_t other = nodes[0];
        nodes[0] = nodes[n - 1];
        nodes[n - 1] = other;
    }
    goal.topic = (char *)(uintptr_t)topic;
    goal.partition = partition;
    goal.nodes = nodes;
    goal.n_nodes = n;
    if (m->w->members && m->w->healed_ns != 0) { /* the cluster knows which nodes are left */
        goal.n_nodes = 0;
        goal.replicas = n;
    }
    request.goals = goals;
    request.n_goals = 1;
    request.timeout_ms = m->w->request_timeout_ms;
    m->asking += client_request(m->net, at, CALL_MOVE_PARTITIONS, &request.base, NULL, 0,
                                m->w->request_timeout_ms + 500, on_stored, m) == 0;
}

static void move_some(struct mover *m)
{
    unsigned most = m->w->n_nodes < REPLICAS_MAX ? m->w->n_nodes : REPLICAS_MAX;
    unsigned topic = (unsigned)client_random(m->net, m->w->n_topics + 1);
    unsigned n = client_random(m->net, 4) == 0 ? 0 : 1 + (unsigned)client_random(m->net, most);
    char name[16];

    if (m->w->mixed) {
        const struct fleet *c = fleet_of(m->w);
        const struct metadata_partition *p = fleet_pick_movable(c, client_random(m->net, UINT32_MAX));
        if (p != NULL) { /* I5 is for partitions that have a majority beside a sick node */
            bool keeps_number = metadata_is_coordinator(p->group) || (c->params->partial && n != 0);
            move(m, p->topic->name, p->partition, keeps_number ? m->w->replication : n);
        }
        return;
    }
    if (topic == m->w->n_topics) { /* they keep their number of replicas, because nobody looks after them in the end */
        move(m, "__consumer_offsets", (unsigned)client_random(m->net, COORDINATORS), m->w->replication);
        return;
    }
    client_topic_name(m->w, topic, name);
    move(m, name, (unsigned)client_random(m->net, m->w->partitions), n);
}

static void on_paced(void *data, int status, const struct frame *frame)
{
    struct mover *m = data;

    m->asking--;
    m->raised = m->raising && status == 0 && (frame->header.status == 0 || frame->header.status == ERR_NOT_FORMED);
}

/* While there are faults, the throttle is so low that small logs meet it, and moves are paused now and then.
 * Without a rate, repairs run as rebuilds. */
static void pace(struct mover *m)
{
    static char keys[][32] = {"copy.max.bytes.per.second", "copy.unthrottled.bytes", "moves.paused", "moves.concurrency"};
    static char values[][4][8] = {{"9000000", "1024", "", ""},
                                  {"2000", "1024", "", "1"},
                                  {"50000", "8000", "", "2"},
                                  {"20000", "1024", "true", ""},
                                  {"", "1024", "", ""}};
    Cairn__Native__ClusterConfigRequest request = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue changes[4];
    Cairn__Native__KeyValue *pointers[4];
    uint64_t row = is_moving(m) ? 1 + client_random(m->net, 4) : 0;
    unsigned at = client_any_node(m->net);

    if (is_moving(m) && m->w->wants_default_throttle) {
        row = 4;
    }
    for (unsigned i = 0; i < 4; i++) {
        cairn__native__key_value__init(&changes[i]);
        changes[i].key = keys[i];
        changes[i].value = values[row][i];
        pointers[i] = &changes[i];
    }
    request.changes = pointers;
    request.n_changes = 4;
    request.timeout_ms = m->w->request_timeout_ms;
    m->raising = row == 0;
    m->asking += at != 0 && client_request(m->net, at, CALL_CLUSTER_CONFIG, &request.base, NULL, 0, m->w->request_timeout_ms + 500, on_paced, m) == 0;
}

static void look_after(struct mover *m, const Cairn__Native__TopicInfo *info)
{
    for (size_t i = 0; i < info->n_partitions && i < PARTITIONS_MAX; i++) {
        const Cairn__Native__PartitionInfo *p = info->partitions[i];
        bool right = p->n_replicas - p->n_removing == m->w->replication;
        if (right && !p->moves) {
            continue;
        }
        m->missing++;
        if (!right) {
            move(m, info->name, p->partition, m->w->replication);
        }
    }
}

static void on_metadata(void *data, int status, const struct frame *frame)
{
    struct mover *m = data;
    Cairn__Native__MetadataResponse *answer;

    m->asking--;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    answer = cairn__native__metadata_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(answer != NULL);
    m->missing = 0;
    for (size_t i = 0; i < answer->n_topics; i++) {
        if (answer->topics[i]->error != 0) {
            m->missing++; /* it is being made */
        } else {
            look_after(m, answer->topics[i]);
        }
    }
    m->arrived = m->missing == 0;
    cairn__native__metadata_response__free_unpacked(answer, NULL);
}

static void look(struct mover *m)
{
    Cairn__Native__MetadataRequest request = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    char names[CLIENT_TOPICS_MAX][16];
    char *pointers[CLIENT_TOPICS_MAX];
    unsigned at = client_any_node(m->net);

    for (unsigned t = 0; t < m->w->n_topics; t++) {
        client_topic_name(m->w, t, names[t]);
        pointers[t] = names[t];
    }
    request.topics = pointers;
    request.n_topics = m->w->mixed ? 0 : m->w->n_topics;
    if (at != 0) {
        m->asking += client_request(m->net, at, CALL_METADATA, &request.base, NULL, 0, m->w->request_timeout_ms,
                                    on_metadata, m) == 0;
    }
}

/* ---- a node is drained ------------------------------------------------------------------------------------------- */

static void on_drained(void *data, int status, const struct frame *frame)
{
    struct mover *m = data;
    Cairn__Native__DrainNodeResponse *answer;

    m->asking--;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    answer = cairn__native__drain_node_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(answer != NULL);
    if (m->drain == 0) {
        m->undrained = !answer->drained;
    } else if (answer->drained && answer->leading == 0 && answer->stopping == 0 && answer->behind == 0) {
        oracle_counts(m->w->oracle)->drains++;
        m->drain = 0;
        m->arrived = false; /* look once more: a request for a move may have been carried out late */
    } else if (answer->stopping > 0) {
        m->arrived = false; /* a move whose request had timed out may have begun after all */
    }
    cairn__native__drain_node_response__free_unpacked(answer, NULL);
}

/* @change: 1 drain, 2 undrain. */
static void drain(struct mover *m, unsigned node, unsigned change)
{
    Cairn__Native__DrainNodeRequest request = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    unsigned at = client_any_node(m->net);

    request.node = node;
    request.change = change;
    request.timeout_ms = m->w->request_timeout_ms;
    if (at != 0) {
        m->asking += client_request(m->net, at, CALL_DRAIN_NODE, &request.base, NULL, 0,
                                    m->w->request_timeout_ms + 4000, on_drained, m) == 0;
    }
}

static void mover_tick(void *data)
{
    struct mover *m = data;

    if (m->asking > 0 || env_now_ns(m->env) < m->next_ns) {
        return;
    }
    /* After the faults it is repeated, because an earlier request may arrive late. */
    if (is_moving(m) ? client_random(m->net, 6) == 0 || m->w->wants_default_throttle : !m->raised || !m->undrained) {
        pace(m);
        later(m, LOOK_MS, 2 * LOOK_MS);
    }
    if (is_moving(m)) {
        move_some(m);
        later(m, 50, 1200);
    } else if (!m->arrived) {
        look(m);
        later(m, LOOK_MS, 2 * LOOK_MS);
    } else if (!m->undrained) {
        drain(m, DRAINED, m->drain != 0 ? 1 : 2);
        later(m, LOOK_MS, 2 * LOOK_MS);
    }
}

static void *mover_start(struct env *env, struct workload *w)
{
    struct mover *m = calloc(1, sizeof *m);

    assert(m != NULL);
    m->env = env;
    m->w = w;
    m->net = client_net_new(env, w);
    m->drain = w->n_nodes >= 3 ? DRAINED : 0;
    client_tick_start(&m->tick, env, TICK_MS, mover_tick, m);
    return m;
}

static void mover_abandon(void *client)
{
    struct mover *m = client;
    client_net_abandon(m->net);
    free(m);
}

static bool mover_fresh(const void *client)
{
    const struct mover *m = client;
    return m->undrained && m->raised;
}

static bool mover_idle(const void *client)
{
    return ((const struct mover *)client)->asking == 0;
}

static void mover_describe(const void *client, char *out, size_t size)
{
    const struct mover *m = client;
    snprintf(out, size, "mover: %u partitions have not arrived, node %u is not drained, asking %u", m->missing,
             m->drain, m->asking);
}

const struct client_kind client_mover = {"mover", mover_start, mover_abandon, mover_fresh, mover_idle, mover_describe};

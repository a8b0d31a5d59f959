/* The step that asks all nodes how far a mirror's partitions are, and their answers. */
#include <stdlib.h>

#include "node/service/mirror/job.h"
#include "node/service/service_internal.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_peer.pb-c.h"

struct position_servers {
    struct list serving;
};

/* ---- on every node ---- */

struct serving {
    struct list link;
    struct service *service;
    uint32_t node;
    uint64_t id;
    uint32_t shard; /* the next one */
    Cairn__Cluster__FollowPositions *message;
    struct follow_positions op;
};

static void serving_free(struct serving *v)
{
    list_remove(&v->link);
    free(v->op.items);
    message_free(v->message);
    free(v);
}

/* A position that is left out for lack of memory makes the job wait, like a partition without a leader. */
static void add_position(struct serving *v, const struct follow_position *from)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(v->service), from->group);
    const struct metadata_mirror *mirror = p == NULL ? NULL : p->topic->mirroring.mirror;
    Cairn__Cluster__FollowPosition *to =
        mirror != NULL && mirror->id == v->message->mirror ? message_add(v->message, "positions") : NULL;

    if (to != NULL) {
        to->group = from->group;
        to->end = from->end;
        to->last_stable = from->last_stable;
        to->open_producer = from->open_producer;
        to->copied_end = from->copied_end;
        to->first_copy_done = from->first_copy_done;
    }
}

static void ask_next_shard(struct shard_op *op)
{
    struct serving *v = container_of(op, struct serving, op.op);
    struct service *s = v->service;
    uint8_t *bytes;
    size_t size;

    for (uint32_t i = 0; !s->ending && i < v->op.n; i++) {
        add_position(v, &v->op.items[i]);
    }
    free(v->op.items);
    v->op = (struct follow_positions){.op = {.run = follow_positions_run, .done = ask_next_shard}};
    if (!s->ending && v->shard < service_shards(s)) {
        service_ask_shard(s, v->shard++, op);
        return;
    }
    bytes = message_pack(v->message, &size);
    if (bytes != NULL) {
        cluster_answer(s->cluster, v->node, v->id, bytes, size);
    }
    free(bytes);
    serving_free(v);
}

/* A question that is dropped times out. */
static void serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct service *s = data;
    struct serving *v = s->ending ? NULL : calloc(1, sizeof *v);

    if (v == NULL) {
        return;
    }
    *v = (struct serving){.service = s, .node = node, .id = id};
    list_push_back(&s->position_servers->serving, &v->link);
    v->message = cairn__cluster__follow_positions__unpack(NULL, size, bytes);
    if (v->message == NULL) {
        serving_free(v);
        return;
    }
    ask_next_shard(&v->op.op);
}

int service_init_position_servers(struct service *s)
{
    s->position_servers = calloc(1, sizeof *s->position_servers);
    if (s->position_servers == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->position_servers->serving);
    cluster_on_ask(s->cluster, CLUSTER_ASK_POSITIONS, serve, s);
    return 0;
}

void service_free_position_servers(struct service *s)
{
    list_for_each_safe (pos, &s->position_servers->serving) {
        serving_free(list_entry(pos, struct serving, link));
    }
}

/* ---- in the job ---- */

struct position_ask {
    struct cluster_ask ask;
    struct job *job;
};

/* Two nodes may both think that they lead, and both tell the truth. */
static void take_position(struct job *job, const Cairn__Cluster__FollowPosition *from)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(job->service), from->group);
    const struct job_topic *t = p == NULL ? NULL : job_find_topic(job, kafka_string(p->topic->name));
    struct job_partition *to = t != NULL && p->partition < t->n_partitions ? &t->partitions[p->partition] : NULL;

    if (to != NULL && to->group == from->group && from->end >= to->here.end) {
        to->here = (struct follow_position){from->group,         from->end,        from->last_stable,
                                            from->open_producer, from->copied_end, from->first_copy_done};
    }
}

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct job *job = container_of(ask, struct position_ask, ask)->job;
    Cairn__Cluster__FollowPositions *m =
        error == 0 && !job->ended ? cairn__cluster__follow_positions__unpack(NULL, size, bytes) : NULL;

    for (size_t i = 0; m != NULL && i < m->n_positions; i++) {
        take_position(job, m->positions[i]);
    }
    message_free(m);
    job_release(job);
}

void job_read_positions(struct job *job)
{
    Cairn__Cluster__FollowPositions question = CAIRN__CLUSTER__FOLLOW_POSITIONS__INIT;
    struct service *s = job->service;
    const struct metadata_fsm *m = service_metadata(s);
    uint8_t bytes[16];
    size_t size;

    if (job->round.asks == NULL) { /* a round may repeat this step for hours */
        job->round.asks = job_alloc(job, METADATA_NODES_MAX, sizeof *job->round.asks);
    }
    question.mirror = job->mirror;
    size = cairn__cluster__follow_positions__pack(&question, bytes);
    for (uint32_t i = 0; job->round.asks != NULL && i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(s) || service_node_alive(s, node)) {
            job->round.asks[i] =
                (struct position_ask){{.node = node, .subject = CLUSTER_ASK_POSITIONS, .done = answered}, job};
            job_hold(job);
            cluster_ask(s->cluster, &job->round.asks[i].ask, bytes, size);
        }
    }
}

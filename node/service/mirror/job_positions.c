/* The step that reads from all nodes how far a mirror's partitions are, and its handler. */
#include <stdlib.h>

#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_remedies.h"
#include "node/service/mirror/mirror_run.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_peer.pb-c.h"

/* ---- on every node. The request becomes the response ---- */

static Cairn__Cluster__FollowPositions *message_of(const struct task *t)
{
    return ((const struct peer_request *)t->state)->message;
}

/* A position that is left out for lack of memory makes the job wait, like a partition without a leader. */
static void shard_positions_read(struct task *t, void *data)
{
    struct follow_positions *op = container_of(data, struct follow_positions, op);
    Cairn__Cluster__FollowPositions *m = message_of(t);

    for (const struct follow_position *from = op->items; from != NULL && from < op->items + op->n; from++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(t->service), from->group);
        const struct metadata_mirror *mirror = p == NULL ? NULL : p->topic->mirroring.mirror;
        Cairn__Cluster__FollowPosition *to =
            mirror != NULL && mirror->id == m->mirror ? message_add(m, "positions") : NULL;
        if (to != NULL) {
            to->group = from->group;
            to->end = from->end;
            to->last_stable = from->last_stable;
            to->open_producer = from->open_producer;
            to->copied_end = from->copied_end;
            to->first_copy_done = from->first_copy_done;
            to->stop_cause = from->stop_cause;
            to->skipped_ms = from->skipped_ms;
        }
    }
    free(op->items);
    *op = (struct follow_positions){.op.run = follow_positions_run};
}

static void add_if_stopped(void *data, const struct mirror_partition_status *status)
{
    Cairn__Cluster__FollowPosition *to = status->state == MIRROR_COPY_STOPPED ? message_add(data, "stopped") : NULL;

    if (to != NULL) {
        to->group = status->group;
        to->stop_cause = status->cause;
    }
}

static void all_positions_read(struct task *t, void *data)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(t->service), message_of(t)->mirror);

    if (mirror != NULL) {
        service_mirror_partitions(t->service, mirror->spec->name, add_if_stopped, message_of(t));
    }
    peer_respond(t, message_of(t));
}

static void free_positions(void *op)
{
    free(((struct follow_positions *)op)->items);
}

void mirror_handle_positions(struct task *t, void *data)
{
    struct follow_positions *op = task_own(t, task_alloc(t, 1, sizeof *op), free_positions);

    if (op != NULL) {
        op->op.run = follow_positions_run;
        task_on_each_shard(t, &op->op, shard_positions_read, all_positions_read);
    }
}

/* ---- in the job ---- */

/* NULL: the round does not have it. */
static struct job_partition *partition_of(const struct mirror_round *round, uint64_t group)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(round->service), group);
    const struct job_topic *t = p == NULL ? NULL : round_find_topic(round, kafka_string(p->topic->name));
    struct job_partition *to = t != NULL && p->partition < t->n_partitions ? &t->partitions[p->partition] : NULL;

    return to != NULL && to->group == group ? to : NULL;
}

static void take_stop(struct mirror_round *round, const Cairn__Cluster__FollowPosition *from)
{
    struct job_partition *p = partition_of(round, from->group);
    const struct metadata_mirror *mirror = round_mirror(round);
    const char *cause = mirror_cause_name((enum mirror_cause)from->stop_cause);

    if (p == NULL || p->stopped) {
        return;
    }
    p->stopped = true;
    if (round->reports_stops) {
        struct mirror_note *note =
            round_block(round, "partition_stopped", p->topic->name, p->number, "copying has stopped (%s)", cause);
        if (note != NULL) {
            mirror_stop_remedy(mirror->spec->name, cause, note->remedy, sizeof note->remedy);
        }
    }
}

/* Two nodes may both think that they lead, and both tell the truth. */
static void take_position(struct mirror_round *round, const Cairn__Cluster__FollowPosition *from)
{
    struct job_partition *to = partition_of(round, from->group);

    if (to != NULL && from->end >= to->here.end) {
        to->here = (struct follow_position){from->group,         from->end,        from->last_stable,
                                            from->open_producer, from->copied_end, from->first_copy_done,
                                            from->stop_cause,    from->skipped_ms};
    }
    if (from->stop_cause != 0) {
        take_stop(round, from);
    }
}

static void positions_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__FollowPositions *m = response->message;

    for (size_t i = 0; m != NULL && i < m->n_positions; i++) {
        take_position(t->state, m->positions[i]);
    }
    for (size_t i = 0; m != NULL && i < m->n_stopped; i++) {
        take_stop(t->state, m->stopped[i]);
    }
}

void job_read_positions(struct task *t)
{
    Cairn__Cluster__FollowPositions request = CAIRN__CLUSTER__FOLLOW_POSITIONS__INIT;

    request.mirror = job_of(t)->key;
    task_call(t, &(struct peer_call){.name = PEER_MIRROR_POSITIONS, .request = &request, .node = PEER_ALL_LIVE_NODES},
              positions_received);
}

void job_find_stopped(struct task *t)
{
    ((struct mirror_round *)t->state)->reports_stops = true;
    job_read_positions(t);
}

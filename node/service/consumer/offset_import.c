#include "node/service/consumer/offset_import.h"

#include <stdlib.h>
#include <string.h>

#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "node/shard/coordinator/coordinator_import.h"
#include "node/shard/coordinator/coordinator_loss.h"
#include "proto/native/mirror_peer.pb-c.h"

/* Of one request. It shares a link with heartbeats. */
#define SLICE_OFFSETS_MAX 2000
#define SLICE_METADATA_MAX_BYTES (64u << 10)

/* ---- on the coordinator's node ---- */

static void offsets_stored(struct task *t, void *data)
{
    peer_respond_error(t, container_of(data, struct coordinator_import, op)->error);
}

static void share_group_created(struct task *t, void *data)
{
    int error = ((const struct coordinator_op *)data)->u.request.error;

    peer_respond_error(t, error == ERR_NON_EMPTY_GROUP ? 0 : error);
}

static void deletion_done(struct task *t, void *data)
{
    int error = ((const struct coordinator_op *)data)->u.request.error;

    peer_respond_error(t, error == ERR_NON_EMPTY_GROUP || error == ERR_GROUP_NOT_FOUND ? 0 : error);
}

static void delete_offsets(struct task *t, const Cairn__Command__ImportOffsets *m)
{
    struct coordinator_forget forget = {.group = m->group, .parts = task_alloc(t, m->n_offsets, sizeof *forget.parts)};

    for (size_t i = 0; forget.parts != NULL && i < m->n_offsets; i++) {
        if (m->offsets[i]->topic_id.len == sizeof(struct uuid)) {
            memcpy(&forget.parts[forget.n_parts].topic, m->offsets[i]->topic_id.data, sizeof(struct uuid));
            forget.parts[forget.n_parts++].partition = m->offsets[i]->partition;
        }
    }
    if (forget.parts != NULL) {
        task_on_coordinator(t, "mirror", &(struct coordinator_op){.verb = COORDINATOR_FORGET, .u.forget = forget},
                            deletion_done);
    }
}

static void free_loss_write(void *data)
{
    struct coordinator_loss *op = data;

    entry_release(op->entry);
    blob_release(op->losses);
    free(op);
}

static void losses_stored(struct task *t, void *data)
{
    peer_respond_error(t, container_of(data, struct coordinator_loss, op)->error);
}

static void store_losses(struct task *t, uint64_t group, Cairn__Command__ConsumerGroupLoss *losses)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    struct coordinator_loss *op = task_own(t, calloc(1, sizeof *op), free_loss_write);

    if (op == NULL) {
        return;
    }
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_LOSS;
    command.loss = losses;
    *op = (struct coordinator_loss){.op.run = coordinator_loss_run,
                                    .group = group,
                                    .name = losses->group,
                                    .entry = consumer_groups_entry(&command)};
    if (op->entry == NULL) {
        peer_respond_error(t, ERR_NOMEM);
    } else {
        task_on_shard(t, group, &op->op, losses_stored);
    }
}

void consumer_handle_import(struct task *t, void *data)
{
    const Cairn__Cluster__ImportAsk *request = data;
    uint64_t group = request->offsets != NULL ? service_internal_group(t->service, request->offsets->group) : 0;

    if (group == 0) {
        peer_respond_error(t, request->offsets == NULL ? ERR_MALFORMED : ERR_NOT_COORDINATOR);
        return;
    }
    if (request->losses != NULL) {
        store_losses(t, group, request->losses);
        return;
    }
    if (request->delete_group) {
        struct coordinator_op op = {.verb = COORDINATOR_DELETE, .u.del.group = request->offsets->group};
        task_on_coordinator(t, "mirror", &op, deletion_done);
        return;
    }
    if (request->delete_offsets) {
        delete_offsets(t, request->offsets);
        return;
    }
    if (request->share) {
        struct coordinator_beat beat = {.group = request->offsets->group, .epoch = -1, .share = SHARE_MAKE_EMPTY};
        task_on_coordinator(t, "mirror", &(struct coordinator_op){.verb = COORDINATOR_BEAT, .u.beat = beat},
                            share_group_created);
        return;
    }
    struct coordinator_import *op = task_alloc(t, 1, sizeof *op);
    if (op != NULL) {
        *op =
            (struct coordinator_import){.op.run = coordinator_import_run, .group = group, .offsets = request->offsets};
        task_on_shard(t, group, &op->op, offsets_stored);
    }
}

/* ---- on the calling node ---- */

static void slice_stored(struct task *t, struct peer_response *response);

struct loss_message {
    Cairn__Command__PartitionLoss partition;
    Cairn__Command__LossStep step;
    Cairn__Command__LossStep *steps;
};

static Cairn__Command__PartitionLoss *pack_loss(const struct consumer_loss *from, struct loss_message *to)
{
    *to = (struct loss_message){CAIRN__COMMAND__PARTITION_LOSS__INIT, CAIRN__COMMAND__LOSS_STEP__INIT, &to->step};
    to->partition.topic_id = (ProtobufCBinaryData){sizeof from->topic.bytes, (uint8_t *)(uintptr_t)from->topic.bytes};
    to->partition.partition = (int32_t)from->partition;
    to->partition.steps = &to->steps;
    to->partition.n_steps = 1;
    to->step.step = LOSS_SET;
    to->step.begin = from->records;
    to->step.end = from->counted_to;
    return &to->partition;
}

static void send_slice(struct task *t)
{
    Cairn__Cluster__ImportAsk request = CAIRN__CLUSTER__IMPORT_ASK__INIT;
    Cairn__Command__ImportOffsets command = CAIRN__COMMAND__IMPORT_OFFSETS__INIT;
    Cairn__Command__ConsumerGroupLoss losses = CAIRN__COMMAND__CONSUMER_GROUP_LOSS__INIT;
    struct offset_import *import = t->state;
    uint32_t node = service_coordinator_of(t->service, import->group);
    struct {
        Cairn__Command__CommittedOffset items[SLICE_OFFSETS_MAX];
        Cairn__Command__CommittedOffset *pointers[SLICE_OFFSETS_MAX];
        struct loss_message losses[SLICE_OFFSETS_MAX];
        Cairn__Command__PartitionLoss *loss_pointers[SLICE_OFFSETS_MAX];
    } *slice = node != 0 ? malloc(sizeof *slice) : NULL;
    size_t metadata_bytes = 0;

    if (slice == NULL) {
        import->error = node == 0 ? ERR_LEADER_NOT_READY : ERR_NOMEM;
        task_finish(t);
        return;
    }
    while (import->sent < import->n && command.n_offsets < SLICE_OFFSETS_MAX &&
           metadata_bytes < SLICE_METADATA_MAX_BYTES) {
        const struct imported_offset *from = &import->offsets[import->sent++];
        Cairn__Command__CommittedOffset *to = &slice->items[command.n_offsets];
        cairn__command__committed_offset__init(to);
        to->topic_id = (ProtobufCBinaryData){sizeof from->topic.bytes, (uint8_t *)(uintptr_t)from->topic.bytes};
        to->partition = from->partition;
        to->offset = from->offset;
        to->metadata = (ProtobufCBinaryData){from->metadata_size, (uint8_t *)(uintptr_t)from->metadata};
        metadata_bytes += from->metadata_size;
        slice->pointers[command.n_offsets++] = to;
    }
    while (command.n_offsets == 0 && import->sent < import->n + import->n_losses &&
           losses.n_partitions < SLICE_OFFSETS_MAX) {
        size_t at = losses.n_partitions++;
        slice->loss_pointers[at] = pack_loss(&import->losses[import->sent++ - import->n], &slice->losses[at]);
        request.losses = &losses;
    }
    losses.partitions = slice->loss_pointers;
    losses.group = command.group = (char *)(uintptr_t)import->group;
    command.round = import->round;
    command.offsets = slice->pointers;
    request.offsets = &command;
    request.share = import->share;
    request.delete_offsets = import->action == IMPORT_DELETE_OFFSETS;
    request.delete_group = import->action == IMPORT_DELETE_GROUP;
    task_call(t, &(struct peer_call){.name = PEER_IMPORT_OFFSETS, .request = &request, .node = node}, slice_stored);
    free(slice);
}

static void slice_stored(struct task *t, struct peer_response *response)
{
    struct offset_import *import = t->state;

    import->error = response->error;
    if (import->error == 0 && import->sent < import->n + import->n_losses) {
        send_slice(t);
    } else {
        task_finish(t);
    }
}

static void offset_import_check(const struct task *t)
{
    const struct offset_import *import = t->state;

    assert(import->error == 0 && import->sent <= import->n + import->n_losses);
}

void import_offsets(struct task *t, const struct offset_import *import, task_cb *done)
{
    static const struct task_kind kind = {.size = sizeof *import, .check = offset_import_check};
    struct task *child = task_spawn(t, &kind, done);

    assert(import->round > 0 && import->sent == 0);
    if (child == NULL) {
        return;
    }
    *(struct offset_import *)child->state = *import;
    if (import->share) {
        ((struct offset_import *)child->state)->n_losses = 0;
    }
    if (import->n == 0 && !import->share && import->action != IMPORT_DELETE_GROUP) {
        task_finish(child);
        return;
    }
    if (metadata_fsm_coordinators(service_metadata(t->service)) == NULL) {
        service_create_offsets_topic(t->service);
    }
    send_slice(child);
}

/* This node's part in a recovery (recover.c): it tells what it has of a group, and goes on alone with it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/control/control_internal.h"
#include "node/control/recover.h"
#include "proto/native/recover.pb-c.h"
#include "proto/record/record_batch.h"

#define ANSWER_BYTES_MAX (512 + RECOVER_NAMES_SIZE)

struct copy_op {
    struct control *control;
    struct list link;
    uint32_t node; /* that has asked */
    uint64_t id;
    struct shard_op look;
    struct group_remains remains;
    uint32_t lost_topics;
    char lost_names[RECOVER_NAMES_SIZE];
    struct replica_force force;
};

static void op_free(struct copy_op *op)
{
    entry_release(op->remains.newest);
    list_remove(&op->link);
    free(op);
}

static void answer(struct copy_op *op, const Cairn__Native__PartitionCopy *m)
{
    uint8_t bytes[ANSWER_BYTES_MAX];

    cluster_answer(op->control->cluster, op->node, op->id, bytes, cairn__native__partition_copy__pack(m, bytes));
    op_free(op);
}

/* ---- what it has ------------------------------------------------------------------------------------------------ */

static void examined(struct group_remains *remains)
{
    shard_op_complete(&container_of(remains, struct copy_op, remains)->look);
}

/* A topic goes, with all its records, if the command that created it is dropped. */
static void note_lost_topic(struct group_remains *remains, const struct entry *entry)
{
    struct copy_op *op = container_of(remains, struct copy_op, remains);
    size_t used = strlen(op->lost_names);
    Cairn__Command__MetadataCommand *command =
        entry->kind == ENTRY_COMMAND && entry->length > 0
            ? cairn__command__metadata_command__unpack(NULL, entry->length, entry->data)
            : NULL;

    if (command != NULL && command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC) {
        const char *name = command->create_topic->name;
        op->lost_topics++;
        if (used + 1 + strlen(name) < sizeof op->lost_names) {
            snprintf(op->lost_names + used, sizeof op->lost_names - used, "%s%s", used > 0 ? " " : "", name);
        }
    }
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

static void look_run(struct shard *shard, struct shard_op *look)
{
    struct group_remains *r = &container_of(look, struct copy_op, look)->remains;
    bool has_records = r->group != METADATA_GROUP && !metadata_is_coordinator(r->group);

    r->done = examined;
    r->dropped = r->group == METADATA_GROUP ? note_lost_topic : NULL;
    group_examine(shard_host(shard), r, has_records ? ENTRY_BATCH : ENTRY_COMMAND);
}

static void looked(struct shard_op *look)
{
    struct copy_op *op = container_of(look, struct copy_op, look);
    const struct group_remains *r = &op->remains;
    Cairn__Native__PartitionCopy m = CAIRN__NATIVE__PARTITION_COPY__INIT;
    uint64_t voters[CORE_MEMBERS_MAX];
    struct record_batch_header batch;

    m.error = r->error == ERR_NOT_FOUND ? 0 : (uint32_t)r->error;
    m.state = r->error != 0 || (r->damaged && r->last == 0) ? CAIRN__NATIVE__COPY_STATE__COPY_EMPTY
              : r->damaged                                  ? CAIRN__NATIVE__COPY_STATE__COPY_DAMAGED
                                                            : CAIRN__NATIVE__COPY_STATE__COPY_WHOLE;
    m.replica = r->replica;
    m.lost = r->group == METADATA_GROUP ? control_lacks_metadata(op->control)
                                        : control_replica_damaged(op->control, r->group);
    m.term = r->term;
    m.last = r->last;
    m.last_term = r->last_term;
    m.end_offset = -1;
    if (r->newest != NULL) {
        m.time_ms = r->newest->time_ms;
        if (r->newest->kind == ENTRY_BATCH && record_batch_peek(r->newest->data, r->newest->length, &batch) == 0) {
            m.end_offset = record_batch_offset_next(&batch);
        }
    }
    m.end_offset = r->extract_mark != 0 ? r->extract_mark : m.end_offset;
    m.lost_topics = op->lost_topics;
    m.lost_names = op->lost_names;
    m.voters = voters;
    for (uint32_t i = 0; i < r->config.n; i++) {
        if (r->config.members[i].role == CORE_VOTER) {
            voters[m.n_voters++] = r->config.members[i].id;
        }
    }
    answer(op, &m);
}

/* ---- going on alone --------------------------------------------------------------------------------------------- */

static void forced(struct shard_op *shard_op)
{
    struct copy_op *op = container_of(shard_op, struct copy_op, force.op);
    const struct group_force *f = &op->force.force;
    Cairn__Native__PartitionCopy m = CAIRN__NATIVE__PARTITION_COPY__INIT;
    struct control *c = op->control;
    struct local *l = reconcile_find(c, f->group);

    if (op->force.error == 0) {
        log_event(c->env->logger, LOG_WARN, "replica_goes_on_alone", "group=%llu replica=%llu term=%llu asked_by=%u",
                  (unsigned long long)f->group, (unsigned long long)f->replica, (unsigned long long)f->term, op->node);
    }
    if (op->force.error == 0 && l != NULL && l->replica == f->replica && l->state != LOCAL_DELETING) {
        list_remove(&l->failed_link);
        *l = (struct local){.group = l->group, .replica = l->replica, .state = LOCAL_OPEN, .hh = l->hh};
        list_init(&l->failed_link);
        reconcile_again(c, f->group); /* its settings must be sent again */
        cluster_wake(c->cluster);
    }
    m.error = op->force.error == ERR_EXISTS ? 0 : (uint32_t)op->force.error;
    answer(op, &m);
}

static void force(struct copy_op *op, const Cairn__Native__CopyAsk *m)
{
    struct control *c = op->control;

    op->force.force = (struct group_force){.group = m->group,
                                           .replica = m->replica,
                                           .term = m->term,
                                           .last = m->last,
                                           .time_ms = cluster_wall_ms(c->cluster)};
    if (m->group == METADATA_GROUP) {
        op->force.error = cluster_force_metadata(c->cluster, &op->force.force);
        forced(&op->force.op);
        return;
    }
    op->force.salvages = m->last != UINT64_MAX; /* the operator was told that the copy is damaged */
    op->force.op.run = replica_force_run;
    op->force.op.done = forced;
    shards_submit(c->shards, m->group, &op->force.op);
}

void copies_serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct control *c = data;
    Cairn__Native__CopyAsk *m = cairn__native__copy_ask__unpack(NULL, size, bytes);
    struct copy_op *op = m != NULL && m->group < GROUP_STATE_LOG && m->term < INT32_MAX ? calloc(1, sizeof *op) : NULL;

    if (op != NULL) {
        op->control = c;
        op->node = node;
        op->id = id;
        list_push_back(&c->copies, &op->link);
        if (m->term != 0) {
            force(op, m);
        } else {
            op->remains.group = m->group;
            op->look = (struct shard_op){.run = look_run, .done = looked};
            shards_submit(c->shards, m->group, &op->look);
        }
    }
    cairn__native__copy_ask__free_unpacked(m, NULL);
}

void copies_free(struct control *c)
{
    struct list *pos;

    while ((pos = list_pop_front(&c->copies)) != NULL) {
        op_free(list_entry(pos, struct copy_op, link));
    }
}

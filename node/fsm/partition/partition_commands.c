/* Encodes the commands of a partition as entries of its log. partition_fsm.c applies them. */
#include "node/fsm/partition/partition_state.h"

struct entry *partition_command_entry(const Cairn__Command__PartitionCommand *c)
{
    size_t size = cairn__command__partition_command__get_packed_size(c);
    struct buf *buf = buf_new(NULL, size);
    struct entry *entry;

    if (buf == NULL) {
        return NULL;
    }
    cairn__command__partition_command__pack(c, buf->data);
    entry = entry_new(ENTRY_COMMAND, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    if (entry != NULL) {
        entry->base_offset = -1;
    }
    return entry;
}

/* Each command has the version that first knew it, so that older programs understand what they know. */
struct entry *partition_fsm_trim_entry(int64_t offset)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionTrim trim = CAIRN__COMMAND__PARTITION_TRIM__INIT;

    trim.offset = offset;
    c.version = 1;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_TRIM;
    c.trim = &trim;
    return partition_command_entry(&c);
}

struct entry *partition_fsm_begin_entry(const struct transaction *begun)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionBegin begin = CAIRN__COMMAND__PARTITION_BEGIN__INIT;

    begin.producer_id = begun->producer_id;
    begin.epoch = begun->epoch;
    begin.number = begun->number;
    c.version = 2;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_BEGIN;
    c.begin = &begin;
    return partition_command_entry(&c);
}

struct entry *producers_age_entry(int64_t expiry_ms, int64_t age_ms, int64_t end)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionProducerAge age = CAIRN__COMMAND__PARTITION_PRODUCER_AGE__INIT;

    age.expiry_ms = expiry_ms;
    age.age_ms = age_ms;
    age.end = end;
    c.version = 7;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_PRODUCER_AGE;
    c.producer_age = &age;
    return partition_command_entry(&c);
}

struct entry *partition_fsm_queue_entry(Cairn__Command__QueueCommand *command)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;

    c.version = command->kind == QUEUE_SCHEDULED ? 6 : 4;
    if (command->kind == QUEUE_RETIRED || (command->open != NULL && command->open->keeps_counts) ||
        command->dropped > 0 || command->acknowledged_lost > 0 || command->acknowledged_dropped > 0) {
        c.version = 8;
    }
    if (command->rejected > 0 || (command->open != NULL && command->open->external)) {
        c.version = 9;
    }
    for (size_t i = 0; i < command->n_runs; i++) {
        if (command->runs[i]->lock != 0 || command->runs[i]->crashes > 0) {
            c.version = 9;
        }
    }
    if (command->n_reservations > 0) {
        c.version = 11;
    }
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_QUEUE;
    c.queue = command;
    return partition_command_entry(&c);
}

static struct entry *once_entry(Cairn__Command__OnceRule *rule, uint64_t floor)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionOnce once = CAIRN__COMMAND__PARTITION_ONCE__INIT;

    once.rule = rule;
    once.floor = floor;
    c.version = 4;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_ONCE;
    c.once = &once;
    return partition_command_entry(&c);
}

struct entry *once_rule_entry(const struct once_rule *rule, const uint64_t secret[2], uint32_t unit)
{
    Cairn__Command__OnceRule m = once_rule_message(rule, secret, unit);

    return once_entry(&m, 0);
}

struct entry *once_floor_entry(uint64_t floor)
{
    return once_entry(NULL, floor);
}

Cairn__Command__PartitionCompact partition_marks_message(const struct compaction_marks *marks)
{
    Cairn__Command__PartitionCompact m = CAIRN__COMMAND__PARTITION_COMPACT__INIT;

    m.end = marks->end;
    m.cleaned = marks->cleaned;
    m.cleaned_ms = marks->cleaned_ms;
    m.expired = marks->expired;
    return m;
}

struct entry *partition_fsm_compact_entry(const struct compaction_marks *marks)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionCompact compact = partition_marks_message(marks);

    c.version = 3;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT;
    c.compact = &compact;
    return partition_command_entry(&c);
}

/* Counts the records of erased keys in the partitions that this node leads, one after the other. It reads them as a
 * consumer of uncommitted records does, and commits the counts. Only then may passes erase the records. */
#include <sys/param.h>

#include "node/service/erase/erase_internal.h"
#include "node/shard/erase/erase.h"
#include "node/shard/partition/partition.h"
#include "proto/record/record_iter.h"

#define READ_BYTES (1U << 20)
#define RETRY_MS 100
#define FAILURES_MAX 50 /* in a row. Then the other partitions get their turn */

struct counter {
    struct erase_uncounted partition;
    struct partition_fetch fetch;
    struct erase_submit submit;
    struct codec_scratch scratch;
    int64_t offset;
    unsigned n_failures;
    int error;
};

static task_cb find_partition, read_next;

static void count_batches(void *data)
{
    struct counter *c = data;
    struct record_iter it;
    struct record record;

    for (uint32_t i = 0; i < c->fetch.n && c->error != ERR_NOMEM; i++) {
        /* The pass reports a batch that cannot be parsed. */
        c->error = record_iter_init(&it, c->fetch.entries[i]->data, c->fetch.entries[i]->length, &c->scratch);
        while (c->error == 0 && !record_batch_is_control(&it.batch) && record_iter_next(&it, &record)) {
            if (record.offset >= c->offset) {
                erasure_count(&c->partition.erasure, &record);
            }
        }
    }
    c->offset = c->fetch.position;
}

static void batches_counted(struct task *t, void *data)
{
    const struct counter *c = t->state;

    task_sleep(t, c->fetch.pause_ms, c->error != ERR_NOMEM ? read_next : find_partition, NULL);
}

static void batches_read(struct task *t, void *data)
{
    struct counter *c = t->state;

    if (c->fetch.n > 0) {
        c->n_failures = 0;
        task_on_worker(t, count_batches, batches_counted, c);
        return;
    }
    c->offset = MAX(c->offset, c->fetch.where.log_start);
    task_sleep(t, RETRY_MS, ++c->n_failures < FAILURES_MAX ? read_next : find_partition, NULL);
}

static void read_next(struct task *t, void *data)
{
    struct counter *c = t->state;
    const struct partition_erasure *e = &c->partition.erasure;
    uint64_t group = c->partition.group;

    partition_fetch_release(&c->fetch);
    if (c->offset >= e->requests[e->n_requests - 1].end) {
        c->submit = (struct erase_submit){.op.run = erase_submit_run, .group = group, .counted = e};
        task_on_shard(t, group, &c->submit.op, find_partition); /* after an error, the next poll counts again */
        return;
    }
    c->fetch = (struct partition_fetch){.op.run = partition_fetch_run,
                                        .group = group,
                                        .offset = c->offset,
                                        .max_bytes = READ_BYTES,
                                        .even_deleted = true};
    task_on_shard(t, group, &c->fetch.op, batches_read);
}

static void partition_found(struct task *t, void *data)
{
    struct counter *c = t->state;

    if (c->partition.group == 0) {
        task_finish(t);
        return;
    }
    c->offset = c->partition.log_start;
    c->n_failures = 0;
    c->error = 0;
    read_next(t, NULL);
}

static void find_partition(struct task *t, void *data)
{
    struct erase_uncounted *u = &((struct counter *)t->state)->partition;

    u->op = (struct shard_op){.run = erase_uncounted_run};
    u->after = u->group;
    u->group = 0;
    task_on_each_shard(t, &u->op, NULL, partition_found);
}

static void counter_free(struct task *t)
{
    struct counter *c = t->state;

    partition_fetch_release(&c->fetch);
    erasure_close(&c->partition.erasure);
    codec_scratch_close(&c->scratch);
}

void erase_begin_counting(struct service *s, uint64_t due_index)
{
    static const struct task_kind kind = {.size = sizeof(struct counter), .free = counter_free};
    struct task *t = task_count(s, &kind) == 0 ? task_new(s, &kind) : NULL;

    if (t != NULL) {
        struct counter *c = t->state;
        codec_scratch_init(&c->scratch, 0);
        c->partition.due_index = due_index;
        find_partition(t, NULL);
    }
}

/* The second phase, on every node: reads the backup once for all replicas that the node lacks, and passes each block to
 * the shard of its partition. A block counts against the reader's window until it is durable, so the disk sets the
 * pace. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/control/control_import.h"
#include "node/service/restore/restore_internal.h"
#include "node/shard/log_space.h"
#include "node/shard/restore/partition_import.h"

#define OP_BYTES 1024 /* what a block costs in memory beside its bytes */

struct load_replica {
    struct partition_import import;
    bool started;
};

struct restore_load {
    struct service *service;
    uint64_t job;
    struct source source;
    struct point_reader *reader;
    struct import_job shared;
    struct load_replica *replicas;
    size_t n_replicas;
    enum {
        LOAD_READING,
        LOAD_READ,      /* blocks are still being written */
        LOAD_FINISHING, /* the replicas get their last entries, and start */
        LOAD_DONE,
        LOAD_FAILED,
        LOAD_STOPPED /* it is freed when no op is under way */
    } state;
    struct list ops;
    uint64_t bytes;
    struct timer timer;
    char problem[RESTORE_TEXT_SIZE];
};

struct load_op {
    struct partition_import_op op;
    struct restore_load *load;
    struct list link;
    struct object_name object;
};

static void stop_reading(struct restore_load *load)
{
    point_reader_close(load->reader);
    load->reader = NULL;
}

/* Callbacks leave the next step to the timer, because it may close the reader or free everything. */
static void wake(struct restore_load *load)
{
    if (load->state != LOAD_STOPPED) {
        env_timer_start(load->service->env, &load->timer, 0);
    }
}

static void give_up(struct restore_load *load, const char *text)
{
    if (load->state != LOAD_FAILED && load->state != LOAD_STOPPED) {
        load->state = LOAD_FAILED;
        (void)snprintf(load->problem, sizeof load->problem, "node %u: %s", service_self(load->service), text);
        wake(load);
    }
}

/* ---- ops ---- */

static void op_failed(struct restore_load *load, const struct load_op *op)
{
    const struct metadata_partition *p =
        metadata_fsm_partition_of_group(service_metadata(load->service), op->op.import->log.group);
    char what[METADATA_NAME_MAX + ERRMSG_SIZE];
    char text[BUCKET_ERRMSG_SIZE];

    (void)snprintf(what, sizeof what, "cannot be restored to %s/%u: %s", p != NULL ? p->topic->name : "a topic",
                   p != NULL ? p->partition : 0, err_text(op->op.error));
    if (op->op.error == ERR_NO_SPACE) {
        (void)snprintf(text, sizeof text,
                       "its log is over %u %% full: add disk space or nodes, or restore fewer topics",
                       load->shared.fill_percent);
        give_up(load, text);
    } else if (op->op.buf != NULL) {
        source_describe(&load->source, &op->object, what, text);
        give_up(load, text);
    } else {
        (void)snprintf(text, sizeof text, "the backup %s", what);
        give_up(load, text);
    }
}

static void op_free(struct load_op *op)
{
    list_remove(&op->link);
    buf_release(op->op.buf);
    free(op);
}

static void on_op_done(struct shard_op *shard_op)
{
    struct load_op *op = container_of(shard_op, struct load_op, op.op);
    struct restore_load *load = op->load;

    if (op->op.error != 0 && load->state != LOAD_STOPPED) {
        op_failed(load, op);
    } else if (op->op.error == 0 && op->op.buf == NULL) {
        container_of(op->op.import, struct load_replica, import)->started = true;
        control_import_end(load->service->control, op->op.import->log.group, true);
    }
    load->bytes += op->op.written_bytes;
    if (load->reader != NULL) {
        point_reader_hold(load->reader, -((int64_t)op->op.block.size + OP_BYTES));
    }
    op_free(op);
    if (list_empty(&load->ops) && load->state != LOAD_READING) {
        wake(load);
    }
}

/* @block NULL: finish the replica. */
static int submit(struct restore_load *load, struct load_replica *replica, const struct point_reader_block *block)
{
    struct load_op *op = calloc(1, sizeof *op);

    if (op == NULL) {
        return ERR_NOMEM;
    }
    op->load = load;
    op->op.op.run = partition_import_run;
    op->op.op.done = on_op_done;
    op->op.import = &replica->import;
    if (block != NULL) {
        op->object = *block->object;
        op->op.buf = buf_acquire(block->buf);
        op->op.bytes = block->bytes;
        op->op.block = *block->info;
        op->op.block.sha256 = (ProtobufCBinaryData){0};
        point_reader_hold(load->reader, (int64_t)block->info->size + OP_BYTES);
    }
    list_push_back(&load->ops, &op->link);
    shards_submit(cluster_shards(load->service->cluster), replica->import.log.group, &op->op.op);
    return 0;
}

/* ---- reading ---- */

static int on_begin(void *data, struct point_reader *reader, const struct point *point)
{
    struct restore_load *load = data;

    load->shared.commits = calloc(point->n_commits + 1, sizeof *point->commits);
    if (load->shared.commits == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < point->n_commits; i++) {
        load->shared.commits[load->shared.n_commits++] = point->commits[i];
    }
    for (size_t i = 0; i < load->n_replicas; i++) {
        const struct point_row *row = point_row(point, load->replicas[i].import.source_group);
        const struct point_tier *tier = point_tier(point, load->replicas[i].import.source_group);
        if (row != NULL) {
            load->replicas[i].import.skip_before = tier != NULL ? tier->restore_from : 0;
            point_reader_want(reader, row, &load->replicas[i]);
        }
    }
    return 0;
}

static int on_block(void *data, const struct point_reader_block *block)
{
    return submit(data, block->group, block);
}

static void on_end(void *data, int status, const char *errmsg)
{
    struct restore_load *load = data;

    if (status != 0) {
        give_up(load, errmsg);
    } else if (load->state == LOAD_READING) {
        load->state = LOAD_READ;
        wake(load);
    }
}

static void on_timer(struct timer *timer)
{
    struct restore_load *load = container_of(timer, struct restore_load, timer);

    stop_reading(load);
    if (load->state == LOAD_READ && list_empty(&load->ops)) {
        load->state = LOAD_FINISHING;
        for (size_t i = 0; i < load->n_replicas; i++) {
            if (submit(load, &load->replicas[i], NULL) != 0) {
                give_up(load, err_text(ERR_NOMEM));
            }
        }
    } else if (load->state == LOAD_FINISHING && list_empty(&load->ops)) {
        load->state = LOAD_DONE;
    }
    restore_job_step(load->service);
}

/* ---- beginning and end ---- */

static void share_job(struct import_job *shared, const struct restore_job *job)
{
    shared->time_ms = job->spec->time_ms;
    /* Beside other topics, it leaves room for their producers. */
    shared->fill_percent = restore_is_whole(job->spec) ? LOG_SPACE_AGAIN_PERCENT : LOG_SPACE_WARN_PERCENT;
    shared->drops_queues = job->spec->new_name[0] != '\0';
    for (size_t i = 0; i < sizeof shared->salt; i++) {
        shared->salt = shared->salt << 8 | job->spec->salt.data[i];
    }
    for (size_t i = 0; i < job->n_groups; i++) {
        shared->pairs[shared->n_pairs++] = (struct import_pair){job->source_groups[i], job->groups[i]};
    }
    qsort(shared->pairs, shared->n_pairs, sizeof *shared->pairs, import_pair_compare);
}

static void start_reading(struct restore_load *load, const struct restore_job *job)
{
    static const struct point_reader_ops ops = {on_begin, on_block, on_end};
    struct service *s = load->service;
    char errmsg[ERRMSG_SIZE];
    struct object_ref point;

    if (restore_source_of_job(s, job, &load->source, &point, errmsg) != 0) {
        give_up(load, errmsg);
        return;
    }
    load->reader = point_reader_open(&load->source, shards_pool(cluster_shards(s->cluster)), &point, &ops, load);
    if (load->reader == NULL) {
        give_up(load, err_text(ERR_NOMEM));
    }
}

/* Does nothing until the node knows of all its replicas whether it has them, or if memory is short. */
static void begin(struct service *s, const struct restore_job *job)
{
    size_t n = 0;

    for (size_t i = 0; i < job->n_groups; i++) {
        enum control_import state = control_import_state(s->control, job->groups[i]);
        if (state == CONTROL_IMPORT_UNDECIDED) {
            return;
        }
        n += state == CONTROL_IMPORT_NEEDED;
    }
    struct restore_load *load = calloc(1, sizeof *load);
    if (load == NULL) {
        return;
    }
    s->restore->load = load;
    load->service = s;
    load->job = job->id;
    list_init(&load->ops);
    timer_init(&load->timer, on_timer);
    load->replicas = calloc(n + 1, sizeof *load->replicas);
    load->shared.pairs = calloc(job->n_groups + 1, sizeof *load->shared.pairs);
    if (load->replicas == NULL || load->shared.pairs == NULL) {
        restore_load_free(s);
        return;
    }
    share_job(&load->shared, job);
    for (size_t i = 0; i < job->n_groups; i++) {
        struct partition_import *import = &load->replicas[load->n_replicas].import;
        if (control_import_begin(s->control, job->groups[i], &import->log)) {
            import->job = &load->shared;
            import->source_group = job->source_groups[i];
            load->n_replicas++;
        }
    }
    if (load->n_replicas == 0) {
        load->state = LOAD_DONE;
    } else {
        start_reading(load, job);
    }
}

struct restore_outcome restore_load_step(struct service *s, const struct restore_job *job)
{
    struct restore_outcome outcome = {.state = RESTORE_WORKS, .problem = ""};

    if (s->restore->load == NULL) {
        begin(s, job);
    }
    const struct restore_load *load = s->restore->load;
    if (load == NULL || load->state == LOAD_STOPPED) {
        return outcome;
    }
    outcome.bytes = load->bytes;
    outcome.problem = load->state == LOAD_FAILED ? load->problem : load->source.problem;
    if (load->state == LOAD_DONE || load->state == LOAD_FAILED) {
        outcome.state = load->state == LOAD_DONE ? RESTORE_DONE : RESTORE_GAVE_UP;
    }
    return outcome;
}

void restore_load_stop(struct service *s, uint64_t keep_job, bool crashed)
{
    struct restore_load *load = s->restore->load;

    if (load == NULL || (load->job == keep_job && load->state != LOAD_STOPPED)) {
        return;
    }
    load->state = LOAD_STOPPED;
    load->source.crashed = crashed;
    env_timer_stop(s->env, &load->timer);
    stop_reading(load);
    source_close(&load->source);
    if (crashed || !list_empty(&load->ops)) {
        return;
    }
    for (size_t i = 0; i < load->n_replicas && !s->ending; i++) {
        if (!load->replicas[i].started) {
            control_import_end(s->control, load->replicas[i].import.log.group, false);
        }
    }
    restore_load_free(s);
}

void restore_load_free(struct service *s)
{
    struct restore_load *load = s->restore->load;

    if (load == NULL) {
        return;
    }
    list_for_each_safe (pos, &load->ops) {
        op_free(list_entry(pos, struct load_op, link));
    }
    for (size_t i = 0; i < load->n_replicas; i++) {
        partition_import_close(&load->replicas[i].import);
    }
    free(load->replicas);
    free(load->shared.commits);
    free(load->shared.pairs);
    free(load);
    s->restore->load = NULL;
}

/* The second phase, on every node: reads the backup once for all replicas that the node lacks, and passes each block to
 * the shard of its partition. A block counts against the reader's window until it is durable, so the disk sets the
 * pace. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/control/control_import.h"
#include "node/fsm/partition/erasure_message.h"
#include "node/service/restore/restore_internal.h"
#include "node/shard/restore/partition_import.h"
#include "proto/base/mutant.h"

#define BLOCK_OVERHEAD_BYTES 1024 /* what a block costs in memory beside its bytes */
#define ROOM_POLL_MS 20

struct load_replica {
    struct partition_import import;
    struct partition_import_op start; /* start.import NULL: it was not submitted */
    uint32_t checksum;                /* of the segments that the leader has found beyond its cut */
    uint64_t n_blocks;                /* that were read */
    bool handed_back;                 /* to node/control */
};

struct load {
    struct task_op reading;
    struct point_reader *reader; /* NULL: @reading is not under way */
    struct import_job shared;
    struct load_replica *replicas;
    size_t n_replicas;
    struct point *point; /* once all blocks are read */
    size_t n_searched;   /* of the replicas: for these segments */
    struct list writes;  /* struct block_write, in the order in which they were read */
    bool is_polling;     /* for those that wait for room */
};

/* A child of the round, for each block that a shard is writing. */
struct block_write {
    struct partition_import_op op;
    struct object_name object;
    struct task *task;
    struct list link;
    bool awaits_room;
};

static void close_reader(struct task_op *reading)
{
    struct load *load = container_of(reading, struct load, reading);

    point_reader_close(load->reader);
    load->reader = NULL;
}

static void stop_reading(struct load *load)
{
    if (load->reader != NULL) {
        close_reader(&load->reading);
        (void)task_op_end(&load->reading);
    }
}

/* @object: where the block is from; NULL: the replica could not be started. */
static void import_failed(struct task *t, const struct partition_import_op *op, const struct object_name *object)
{
    const struct metadata_partition *p =
        metadata_fsm_partition_of_group(service_metadata(t->service), op->import->log.group);
    char what[METADATA_NAME_MAX + ERRMSG_SIZE];
    char text[BUCKET_ERRMSG_SIZE];

    (void)snprintf(what, sizeof what, "cannot be restored to %s/%u: %s", p != NULL ? p->topic->name : "a topic",
                   p != NULL ? p->partition : 0, err_text(op->error));
    if (op->error == ERR_NO_SPACE) {
        (void)snprintf(text, sizeof text,
                       "its log is over %u %% full: add disk space or nodes, or restore fewer topics",
                       op->import->job->fill_percent);
    } else if (object != NULL) {
        source_describe(&((struct restore_work *)job_state(t))->source, object, what, text);
    } else {
        (void)snprintf(text, sizeof text, "the backup %s", what);
    }
    restore_work_failed(t, text);
}

/* ---- choosing the replicas ---- */

static void share_job(struct import_job *shared, const struct restore_job *job)
{
    shared->time_ms = job->spec->time_ms;
    shared->fill_percent = restore_fill_percent(job->spec);
    shared->applies_erasures = job->spec->applies_erasures;
    shared->drops_queues = job->spec->new_name[0] != '\0';
    for (size_t i = 0; i < sizeof shared->salt; i++) {
        shared->salt = shared->salt << 8 | job->spec->salt.data[i];
    }
    for (size_t i = 0; i < job->n_groups; i++) {
        shared->pairs[shared->n_pairs++] = (struct import_pair){job->source_groups[i], job->groups[i]};
    }
    qsort(shared->pairs, shared->n_pairs, sizeof *shared->pairs, import_pair_compare);
}

/* The topic's present configs must not count, because all founders import the same. Errors: ERR_NOMEM. */
static int share_erasures(const struct metadata_fsm *m, struct partition_import *import)
{
    const struct restore_job *job = metadata_fsm_restore_job(m);
    const struct metadata_partition *p = metadata_fsm_stored_partition(m, import->log.group);
    uint64_t origins[RESTORE_ORIGINS_MAX];
    int rv = 0;

    if (p == NULL || !restore_job_origin_groups(job, p->topic->partitions[0].group, origins)) {
        return 0;
    }
    for (size_t i = 0; i < job->spec->n_compacted; i++) {
        import->compacts = import->compacts || job->spec->compacted[i] == origins[0];
    }
    for (size_t i = 0; i < job->n_keys && rv == 0; i++) {
        if (job->keys[i]->first_group == p->topic->partitions[0].group) {
            rv = erasure_add_message(&import->later, job->keys[i], p->partition);
        }
    }
    return rv;
}

/* Waits until the node knows of all its replicas whether it has them. */
static void choose_replicas(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct load *load = t->state;
    size_t n = 0;

    for (size_t i = 0; i < job->n_groups; i++) {
        enum control_import state = control_import_state(service_control(t->service), job->groups[i]);
        if (state == CONTROL_IMPORT_UNDECIDED) {
            job_repeat(t, 0, SERVICE_TICK_MS);
            return;
        }
        n += state == CONTROL_IMPORT_NEEDED;
    }
    load->replicas = task_alloc(t, n + 1, sizeof *load->replicas);
    load->shared.pairs = task_alloc(t, job->n_groups + 1, sizeof *load->shared.pairs);
    if (load->replicas == NULL || load->shared.pairs == NULL) {
        return;
    }
    share_job(&load->shared, job);
    for (size_t i = 0; i < job->n_groups; i++) {
        struct partition_import *import = &load->replicas[load->n_replicas].import;
        if (control_import_begin(service_control(t->service), job->groups[i], &import->log)) {
            import->job = &load->shared;
            import->source_group = job->source_groups[i];
            import->error = share_erasures(service_metadata(t->service), import);
            load->n_replicas++;
        }
    }
    assert(load->n_replicas == n);
    if (n == 0) {
        restore_work_done(t);
    }
}

/* ---- writing the blocks ---- */

int64_t restore_skip_before(const struct point *point, const struct point_row *row)
{
    const struct point_tier *tier = point_tier(point, row->group);
    int64_t log_start = MUTANT(RESTORE_WRITES_DELETED_RECORDS) ? 0 : row->log_start;

    return MAX(log_start, tier != NULL ? tier->restore_from : 0);
}

/* The leader has found no damage before the job's cuts, so this is new. */
static int refuse_cut(void *task, void *group, uint64_t index, const struct object_name *object)
{
    return ERR_CORRUPT;
}

static void choose_group(struct point_reader *reader, const struct point *point, const struct restore_job *job,
                         struct partition_import *import)
{
    const Cairn__Native__RestoreLoss *cut = restore_job_cut(job, import->source_group);
    const struct point_row *row = point_row(point, import->source_group);

    if (cut != NULL && restore_cut_has_history(cut)) {
        import->has_history = true;
        container_of(import, struct load_replica, import)->checksum = cut->history_checksum;
    }
    if (row == NULL || (cut != NULL && cut->index == 0)) {
        return;
    }
    import->skip_before = restore_skip_before(point, row);
    point_reader_want(reader, row, import);
    if (cut != NULL) {
        import->skip_before = import->has_history ? 0 : cut->skip_before;
        import->log_start = row->log_start;
        point_reader_end_at(reader, row, cut->index);
    }
}

static int choose_groups(void *task, struct point_reader *reader, const struct point *point)
{
    const struct restore_job *job = restore_job_of(((struct task *)task)->service);
    struct load *load = ((struct task *)task)->state;

    if (!restore_work_is_current(task)) {
        return ERR_SHUTDOWN;
    }
    load->shared.commits = task_alloc(task, point->n_commits + 1, sizeof *point->commits);
    if (load->shared.commits == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < point->n_commits; i++) {
        load->shared.commits[load->shared.n_commits++] = point->commits[i];
    }
    for (size_t i = 0; i < load->n_replicas; i++) {
        choose_group(reader, point, job, &load->replicas[i].import);
    }
    if (job->spec->skips_damaged) {
        point_reader_skip_damage(reader, refuse_cut);
    }
    return 0;
}

static task_cb block_written;

static void submit_block(struct block_write *write)
{
    write->awaits_room = false;
    task_on_shard(write->task, write->op.import->log.group, &write->op.op, block_written);
}

static void submit_waiting_blocks(struct task *t, void *data)
{
    struct load *load = t->state;

    load->is_polling = false;
    list_for_each (pos, &load->writes) {
        struct block_write *write = list_entry(pos, struct block_write, link);
        if (write->awaits_room) {
            submit_block(write);
        }
    }
}

/* Blocks arrive with their plain size, and faster than the cleaner packs them. Those that wait stop the reader. */
static void block_written(struct task *t, void *data)
{
    struct block_write *write = t->state;
    struct load *load = t->parent->state;

    if (write->op.error == ERR_BUSY && !MUTANT(RESTORE_FAILS_WHILE_PACKING)) {
        write->awaits_room = true;
        if (!load->is_polling) {
            load->is_polling = true;
            task_sleep(t->parent, ROOM_POLL_MS, submit_waiting_blocks, NULL);
        }
        return;
    }
    ((struct restore_work *)job_state(t))->bytes += write->op.written_bytes;
    if (write->op.error != 0) {
        import_failed(t, &write->op, &write->object);
        stop_reading(load);
    } else if (load->reader != NULL) {
        point_reader_hold(load->reader, -((int64_t)write->op.block.size + BLOCK_OVERHEAD_BYTES));
    }
    task_finish(t);
}

static void block_write_stop(struct task *t)
{
    list_remove(&((struct block_write *)t->state)->link);
}

static void block_write_free(struct task *t)
{
    buf_release(((struct block_write *)t->state)->op.buf);
}

static int write_block(void *task, const struct point_reader_block *block)
{
    static const struct task_kind kind = {sizeof(struct block_write), .stop = block_write_stop,
                                          .free = block_write_free};
    struct load *load = ((struct task *)task)->state;
    struct task *t = task_spawn(task, &kind, NULL);

    if (t == NULL) {
        return ERR_NOMEM;
    }
    struct block_write *write = t->state;
    write->task = t;
    list_push_back(&load->writes, &write->link);
    write->object = *block->object;
    write->op.op.run = partition_import_run;
    write->op.import = block->group;
    write->op.number = container_of(write->op.import, struct load_replica, import)->n_blocks++;
    write->op.buf = buf_acquire(block->buf);
    write->op.bytes = block->bytes;
    write->op.block = *block->info;
    write->op.block.sha256 = (ProtobufCBinaryData){0};
    point_reader_hold(load->reader, (int64_t)block->info->size + BLOCK_OVERHEAD_BYTES);
    submit_block(write);
    return 0;
}

static void reading_ended(void *task, int status, const char *errmsg)
{
    struct load *load = ((struct task *)task)->state;

    if (status != 0) {
        restore_work_failed(task, errmsg);
    } else if (load->reader != NULL) {
        load->point = point_reader_take_point(load->reader);
    }
    stop_reading(load);
}

static void write_blocks(struct task *t)
{
    static const struct point_reader_ops ops = {choose_groups, write_block, reading_ended};
    struct restore_work *w = job_state(t);
    struct load *load = t->state;

    list_init(&load->writes);
    load->reader =
        point_reader_open(&w->source, shards_pool(cluster_shards(service_cluster(t->service))), &w->point, &ops, t);
    if (load->reader == NULL) {
        restore_work_failed(t, err_text(ERR_NOMEM));
    } else {
        task_op_begin(t, &load->reading, close_reader);
    }
}

/* ---- segments beyond the cuts ---- */

static void search_next_history(struct task *t);

/* The list can be too long for the metadata. So each node makes it again, and must get the leader's. */
static void history_found(struct task *t, void *data)
{
    const struct restore_history *history = data;
    struct load *load = t->state;
    struct load_replica *replica = &load->replicas[load->n_searched++];
    char prefix[SEGMENT_NAME_SIZE];
    char text[RESTORE_TEXT_SIZE];

    if (history->status != 0) {
        restore_work_failed(t, history->errmsg);
    } else if (history->outcome != HISTORY_FOUND || history->checksum != replica->checksum) {
        const struct source *source = &((struct restore_work *)job_state(t))->source;
        (void)snprintf(
            text, sizeof text, "the segments %s/%s* have changed since the restore began: cancel it, and restore again",
            bucket_url(source->bucket), segment_prefix_format(&source->cluster, replica->import.source_group, prefix));
        restore_work_failed(t, text);
    } else {
        replica->import.history = history->list;
        search_next_history(t);
    }
}

/* No shard is using the scratch states now. */
static void search_next_history(struct task *t)
{
    struct load *load = t->state;

    for (; load->n_searched < load->n_replicas && load->point != NULL; load->n_searched++) {
        const struct partition_import *import = &load->replicas[load->n_searched].import;
        if (import->has_history) {
            restore_history_find(t, &((struct restore_work *)job_state(t))->source, load->point, import->source_group,
                                 import->replay.fsm, history_found);
            return;
        }
    }
}

/* ---- starting the replicas ---- */

static void hand_back(struct task *t, struct load_replica *replica)
{
    assert(!replica->handed_back);
    replica->handed_back = true;
    control_import_end(service_control(t->service), replica->import.log.group,
                       replica->start.import != NULL && replica->start.error == 0);
}

static void replica_started(struct task *t, void *op)
{
    struct load_replica *replica = container_of(op, struct load_replica, start.op);

    if (replica->start.error != 0) {
        import_failed(t, &replica->start, NULL);
    } else {
        hand_back(t, replica);
    }
}

static void start_replicas(struct task *t)
{
    struct load *load = t->state;

    assert(load->reader == NULL);
    for (size_t i = 0; i < load->n_replicas; i++) {
        struct load_replica *replica = &load->replicas[i];
        /* The shard overwrites the error. It stays if the operation cannot be submitted. */
        replica->start =
            (struct partition_import_op){{.run = partition_import_run}, &replica->import, .error = ERR_NOMEM};
        task_on_shard(t, replica->import.log.group, &replica->start.op, replica_started);
    }
}

/* A replica may have started after the round was cancelled. */
static void load_drained(struct task *t)
{
    struct load *load = t->state;

    for (size_t i = 0; i < load->n_replicas; i++) {
        if (!load->replicas[i].handed_back) {
            hand_back(t, &load->replicas[i]);
        }
    }
}

static void load_free(struct task *t)
{
    struct load *load = t->state;

    for (size_t i = 0; i < load->n_replicas; i++) {
        partition_import_close(&load->replicas[i].import);
    }
    point_free(load->point);
}

static void load_check(const struct task *t)
{
    const struct restore_work *w = job_state(t);
    const struct load *load = t->state;

    assert(load->reader == NULL || w->state == RESTORE_RUNNING);
    for (size_t i = 0; i < load->n_replicas; i++) {
        assert(load->replicas[i].start.import == NULL || load->reader == NULL); /* all blocks come first */
        assert(load->replicas[i].handed_back || w->state != RESTORE_DONE);
    }
}

static uint64_t load_generation(struct service *s, uint64_t key)
{
    return restore_in_phase(s, RESTORE_COPYING);
}

const struct job_kind restore_load_job = {
    .name = "restore_load",
    .has_own_finding = true,
    .generation = load_generation,
    .steps = (const struct job_step[]){{"choose the replicas", choose_replicas},
                                       {"open the backup", restore_open_backup},
                                       {"write the records", write_blocks},
                                       {"list the segments beyond the cuts", search_next_history},
                                       {"start the replicas", start_replicas},
                                       {"finish", restore_work_done},
                                       {0}},
    .round = {sizeof(struct load), .drained = load_drained, .free = load_free, .check = load_check},
    RESTORE_WORK_FIELDS,
};

/* Makes the log of a stopped node of one shard very long, for start.py:
 *
 *   sparse_log DATA_DIR GIB BATCH_BYTES
 *
 * The node's own code appends batches to all partitions by turns, takes snapshots and saves the index. But it syncs
 * nothing, and only the first and the last flushes are written: the other log files stay holes. So a start finds all
 * that it reads, and nobody can read the records. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/shards_params.h"
#include "proto/record/record_builder.h"
#include "raft/env/env_uv.h"
#include "raft/wal/wal_internal.h"

#define REAL_FIRST_BYTES (512ull << 20)
#define REAL_LAST_BYTES (6ull << 30) /* they have each partition's newest summary, and the snapshots after it */
#define UNDER_WAY 200

struct maker {
    struct env *env;
    const struct env_ops *real_ops;
    struct shards *shards;
    struct shard *shard;
    struct env_hook hook;
    struct replica *next;
    struct group_proposal proposals[UNDER_WAY];
    uint32_t under_way;
    uint8_t *batch;
    size_t batch_size;
    uint64_t bytes;
    uint64_t bytes_wanted;
    _Atomic bool holes;
};

static struct maker m; /* the file functions have no other way to it */

static void must(bool ok, const char *what)
{
    if (!ok) {
        fprintf(stderr, "sparse_log: %s\n", what);
        exit(1);
    }
}

static int write_some(struct env_file *file, const struct iovec *iov, size_t n, uint64_t offset, enum env_sync sync)
{
    return m.holes && iov == m.shard->wal->flush.iov ? 0 : m.real_ops->file_write(file, iov, n, offset, ENV_SYNC_NONE);
}

static int allocate_nothing(struct env_file *file, uint64_t size, bool zero_fill)
{
    return m.real_ops->file_truncate(file, size);
}

static int sync_no_file(struct env_file *file)
{
    return 0;
}

static int sync_no_directory(struct env *env, const char *path)
{
    return 0;
}

static void applied(struct group_proposal *proposal, int status)
{
    must(status == 0, "a batch was not applied");
    m.under_way--;
}

/* Of a batch that is never written, only the header exists. */
static void append(struct partition *p)
{
    size_t size = m.holes ? RECORD_BATCH_HEADER_SIZE : m.batch_size;
    struct group_proposal *proposal = &m.proposals[m.under_way++];
    struct buf *buf = buf_new(m.holes ? NULL : m.shards->pool, size);

    must(buf != NULL, "out of memory");
    memcpy(buf->data, m.batch, size);
    record_batch_set_base_offset(buf->data, partition_fsm_high_watermark(p->fsm));
    *proposal = (struct group_proposal){.entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size), .done = applied};
    buf_release(buf);
    must(proposal->entry != NULL, "out of memory");
    proposal->entry->length = (uint32_t)m.batch_size;
    proposal->entry->base_offset = partition_fsm_high_watermark(p->fsm);
    must(group_propose(p->replica.group, proposal) == 0, "a batch was refused");
    m.bytes += m.batch_size;
}

static void turn(struct env_hook *hook)
{
    if (m.under_way > 0) {
        return;
    }
    if (m.bytes >= m.bytes_wanted) {
        _Exit(0); /* as after kill -9 */
    }
    m.holes = m.bytes >= REAL_FIRST_BYTES && m.bytes + REAL_LAST_BYTES < m.bytes_wanted;
    m.next = m.next != NULL ? m.next : m.shard->replicas;
    for (; m.next != NULL && m.next->ready && m.under_way < UNDER_WAY; m.next = m.next->hh.next) {
        if (m.next->kind == &partition_kind) {
            append(container_of(m.next, struct partition, replica));
        }
    }
}

static void make_batch(size_t value_size)
{
    uint8_t *value = calloc(1, value_size);
    uint8_t *memory = malloc(value_size + 200);
    struct record_builder b;

    must(value != NULL && memory != NULL, "out of memory");
    record_builder_init(&b, memory, value_size + 200);
    must(record_builder_append(&b, NULL, -1, value, (int32_t)value_size, NULL, 0, env_uv_wall_ms()) == 0 &&
             record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &m.batch, &m.batch_size) == 0,
         "no batch of this size");
    free(value);
}

static void on_leader(void *data, uint64_t group, uint64_t term, uint32_t node)
{
}

static void on_failed(void *data, uint64_t group, uint64_t replica, int err)
{
    must(false, "a replica has failed");
}

static void write_line(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    fprintf(stderr, "%.*s\n", (int)length, line);
}

int main(int argc, char **argv)
{
    static const struct shards_ops shards_ops = {.leader = on_leader, .failed = on_failed};
    struct logger logger = {.level = LOG_ERROR, .write = write_line};
    char errmsg[ERRMSG_SIZE];
    struct env_ops ops;

    must(argc == 4 && atoi(argv[3]) >= (int)WAL_FLUSH_DIRECT_MIN, "usage: sparse_log DATA_DIR GIB BATCH_BYTES (4096 or more)");
    m.bytes_wanted = strtoull(argv[2], NULL, 10) << 30;
    make_batch(strtoul(argv[3], NULL, 10));
    must(env_uv_new(&(struct env_uv_params){.logger = &logger}, &m.env) == 0, "no event loop");
    m.real_ops = m.env->ops;
    ops = *m.real_ops;
    ops.file_write = write_some;
    ops.file_allocate = allocate_nothing;
    ops.file_sync = sync_no_file;
    ops.dir_sync = sync_no_directory;
    m.env->ops = &ops;
    char path[ENV_PATH_MAX];
    snprintf(path, sizeof path, "%s/shard-0", argv[1]);
    struct shards_params params = {.env = m.env,
                                   .logs[0].path = path,
                                   .count = 1,
                                   .node = 1,
                                   .pool = buf_pool_new(1u << 30),
                                   .log_file_bytes = 64u << 20,
                                   .logs[0].max_bytes = 4 * m.bytes_wanted + (4ull << 30),
                                   .cache_max_bytes = 8ull * UNDER_WAY * m.batch_size,
                                   .ops = &shards_ops};
    must(shards_open(&params, &m.shards, errmsg) == 0, errmsg);
    m.shard = shards_at(m.shards, 0);
    m.hook.run = turn;
    env_hook_add_at(m.env, &m.hook, ENV_PHASE_WAKE);
    env_uv_run(m.env);
    return 1;
}

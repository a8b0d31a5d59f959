/* Fills the window of the one partition with once.by on a stopped node of one shard, for once_window.py:
 *
 *   once_fill DATA_DIR VALUES
 *
 * The node's own writer makes the files that merges would have left of 1,000 values a second. The hashes are drawn in
 * sorted order, and there are no records. File N, from 0, also has the real value "known-N". Prints the number of
 * files. */
#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/shard/once/once_internal.h"
#include "node/shard/shards_params.h"
#include "proto/base/siphash.h"
#include "raft/env/env_uv.h"
#include "raft/group/internal.h"

#define WRITES_MAX 1024

static struct {
    struct env *env;
    struct shards *shards;
    struct group *group;
    uint64_t values;
    int64_t began_ms; /* of the first value */
    uint64_t end;     /* of the last file */
    unsigned files;
    struct sealed_file *file; /* NULL: the next one begins */
    struct once_writer writer;
    uint64_t left; /* values of it */
    uint64_t hash;
    struct once_value known;
} fill;

static void check(int rv)
{
    if (rv != 0) {
        errx(1, "%s", err_text(rv));
    }
}

static int put(struct once_writer *w, const uint8_t *part, size_t size, bool last)
{
    struct sealed_file *file = fill.file;

    if (last) {
        file->note = w->summary;
        fill.file = NULL;
    }
    return sealed_add(fill.group, file, part, size, last);
}

static void begin_file(const struct once_state *s)
{
    static const uint64_t sizes[] = {64 << 20, 16 << 20, 4 << 20, 512 << 10, 64 << 10, ONCE_UNIT_MAX};
    const uint64_t *size = sizes;
    char name[32];

    while (*size > fill.values - fill.end && *size > ONCE_UNIT_MAX) {
        size++;
    }
    check(sealed_create(fill.group, fill.end, fill.end + *size, &fill.file));
    fill.writer = (struct once_writer){.put = put};
    fill.known = (struct once_value){.offset = (int64_t)fill.end, .time_ms = fill.began_ms + (int64_t)fill.end};
    siphash128(s->secret, name, (size_t)snprintf(name, sizeof name, "known-%u", fill.files++), fill.known.hash);
    fill.left = *size;
    fill.end += *size;
    fill.hash = 0;
}

/* The gaps between sorted random numbers are exponentially distributed. */
static void add_value(void)
{
    uint64_t dice = env_random(fill.env);
    uint64_t number = fill.file->begin + (dice & (fill.file->end - fill.file->begin - 1));
    double gap = -log((double)((dice >> 26) + 1) / 0x1p38);
    uint64_t hash = fill.hash + (uint64_t)((double)(UINT64_MAX - fill.hash) * gap / ((double)fill.left + gap));
    struct once_value value = {{hash, env_random(fill.env)}, (int64_t)number, fill.began_ms + (int64_t)number};

    if (fill.hash < fill.known.hash[0] && (hash >= fill.known.hash[0] || fill.left == 1)) {
        value = fill.known;
    }
    fill.hash = value.hash[0];
    fill.left--;
    check(once_writer_add(&fill.writer, &value));
}

static void go_on(struct once_state *s)
{
    if (fill.file == NULL && fill.end < fill.values) {
        begin_file(s);
    }
    while (fill.file != NULL && fill.file->writes < WRITES_MAX) {
        if (fill.left > 0) {
            add_value();
        } else {
            check(once_writer_end(&fill.writer));
        }
    }
    if (fill.group->snapshots.n > 0) {
        printf("%u\n", fill.files);
        exit(0);
    }
    if (sealed_gap(fill.group, 0, false) >= fill.values) { /* a snapshot shall name the files */
        once_set_drop(&s->recent, fill.end);
        fill.group->snapshots.behind = true;
        group_dirty(fill.group);
    }
}

static void turn(struct env_hook *hook)
{
    for (struct replica *r = shards_at(fill.shards, 0)->replicas; r != NULL; r = r->hh.next) {
        if (r->kind == &partition_kind && r->ready && once_state_of(r->fsm) != NULL) {
            fill.group = r->group;
            go_on(once_state_of(r->fsm));
        }
    }
}

static void ignore_leader(void *data, uint64_t group, uint64_t term, uint32_t node)
{
}

static void on_failed(void *data, uint64_t group, uint64_t replica, int error)
{
    check(error);
}

int main(int argc, char **argv)
{
    static const struct shards_ops ops = {.leader = ignore_leader, .failed = on_failed};
    struct shards_params params = {
        .count = 1, .node = 1, .log_file_bytes = 64u << 20, .logs[0].max_bytes = 1ull << 40, .ops = &ops};
    struct env_hook hook = {.run = turn};
    char errmsg[ERRMSG_SIZE];
    char path[ENV_PATH_MAX];

    if (argc != 3) {
        errx(2, "usage: once_fill DATA_DIR VALUES");
    }
    fill.values = strtoull(argv[2], NULL, 10);
    fill.began_ms = env_uv_wall_ms() - (int64_t)fill.values - ONCE_UNIT_MAX;
    check(env_uv_new(&(struct env_uv_params){0}, &fill.env));
    params.env = fill.env;
    snprintf(path, sizeof path, "%s/shard-0", argv[1]);
    params.logs[0].path = path;
    params.pool = buf_pool_new(1u << 30);
    if (shards_open(&params, &fill.shards, errmsg) != 0) {
        errx(1, "%s", errmsg);
    }
    env_hook_add_at(fill.env, &hook, ENV_PHASE_WAKE);
    env_uv_run(fill.env);
    return 1;
}

#include "node/cluster/log_starts.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/log_dirs.h"
#include "node/cluster/small_file.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"

#define LOG_START_MAGIC 0x534c4e43U /* "CNLS" */
#define LOG_START_FILE "start"

static bool load_log_start(const struct identity *id, uint32_t shard, Cairn__Cluster__LogStart *out)
{
    char dir[LOG_DIRS_PATH_SIZE];
    ProtobufCMessage *message;

    if (small_file_load(id->env, log_dirs_path(id, shard, dir), LOG_START_FILE, LOG_START_MAGIC,
                        &cairn__cluster__log_start__descriptor, &message) != 0) {
        return false;
    }
    const Cairn__Cluster__LogStart *m = (const Cairn__Cluster__LogStart *)message;
    out->tag = m->tag;
    out->ended = m->ended;
    out->end_flush = m->end_flush;
    protobuf_c_message_free_unpacked(message, NULL);
    return true;
}

/* False: the disk is full, for example. The file is then removed: a missing one proves nothing, but an outdated one
 * would. */
static bool store_log_start(const struct identity *id, uint32_t shard, const Cairn__Cluster__LogStart *m)
{
    char dir[LOG_DIRS_PATH_SIZE];
    char path[LOG_DIRS_PATH_SIZE + sizeof "/" LOG_START_FILE];
    uint8_t *data = NULL;
    size_t size;
    int rv = small_file_encode(LOG_START_MAGIC, &m->base, &data, &size);

    log_dirs_path(id, shard, dir);
    if (rv == 0) {
        rv = small_file_replace(id->env, dir, LOG_START_FILE, data, size);
    }
    free(data);
    if (rv == ERR_NO_SPACE || rv == ERR_BUSY || rv == ERR_NOMEM) {
        snprintf(path, sizeof path, "%s/" LOG_START_FILE, dir);
        (void)env_path_unlink(id->env, path);
    } else if (rv != 0) {
        env_write_failed(id->env, "the file \"start\" of a log", rv); /* I7 */
    }
    return rv == 0;
}

static void note_start(const struct identity *id, uint32_t first_shard, uint64_t tag)
{
    Cairn__Cluster__LogStart m = CAIRN__CLUSTER__LOG_START__INIT;

    m.tag = tag;
    for (uint32_t shard = first_shard; id->has_log_dirs && shard < id->shards; shard++) {
        (void)store_log_start(id, shard, &m);
    }
}

void log_starts_begin(const struct identity *id, uint64_t tag)
{
    note_start(id, 0, tag);
}

void log_starts_add_logs(const struct identity *id)
{
    if (id->history.n > 0) {
        note_start(id, id->n_wals, id->history.starts[id->history.n - 1].tag);
    }
}

/* Where the log of @shard ended after the start @newest, or 0 if the log does not prove that it took part. */
static uint64_t proven_end(const struct identity *id, const struct past_start *newest, uint32_t shard,
                           uint64_t recovered_flush, struct log_starts *result)
{
    Cairn__Cluster__LogStart m = CAIRN__CLUSTER__LOG_START__INIT;

    if (!load_log_start(id, shard, &m)) {
        result->unknown |= 1U << shard;
        return 0;
    }
    if (m.tag != newest->tag) {
        result->older |= 1U << shard;
        return 0;
    }
    if (m.ended && !MUTANT(REFUSED_COPY_CATCHES_UP)) {
        return m.end_flush;
    }
    m.ended = true;
    m.end_flush = recovered_flush;
    return store_log_start(id, shard, &m) ? recovered_flush : 0;
}

struct log_starts log_starts_end(struct identity *id, const struct log_progress *recovered)
{
    struct log_starts result = {0};

    if (!id->has_log_dirs || id->history.n == 0) {
        return result;
    }
    struct past_start *newest = &id->history.starts[id->history.n - 1];
    for (uint32_t shard = 0; shard < recovered->n; shard++) {
        uint64_t end = proven_end(id, newest, shard, recovered->flushes[shard], &result);

        if (shard >= newest->n_logs || (result.unknown >> shard & 1) != 0) {
            continue; /* no earlier recovery has fixed a value for it, or this log cannot correct it */
        }
        end = MIN(end != 0 ? end : newest->flushes[shard], recovered->flushes[shard]);
        result.extended |= end > newest->flushes[shard];
        result.changed |= end != newest->flushes[shard];
        newest->flushes[shard] = end;
    }
    return result;
}

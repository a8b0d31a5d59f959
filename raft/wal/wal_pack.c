#include "raft/wal/wal_pack.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"
#include "raft/wal/wal_encode.h"

static constexpr size_t FRAME_BYTES = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups);

struct wal_pack *wal_pack_new(const struct wal *wal, uint64_t sequence, uint64_t generation)
{
    struct wal_pack *pack = calloc(1, sizeof *pack);
    struct wal_file *file = wal_file_new(sequence, 0);

    if (pack == nullptr || file == nullptr) {
        free(file);
        free(pack);
        return nullptr;
    }
    file->is_pack = true;
    file->generation = generation;
    wal_file_set_salt(file, wal_salt(&wal->uuid, sequence, generation));
    pack->file = file;
    pack->written_end = file->end;
    return pack;
}

static void close_handle(const struct wal *wal, struct wal_pack *pack)
{
    if (pack->handle != nullptr) {
        env_file_close(wal->env, pack->handle);
        pack->handle = nullptr;
    }
}

void wal_pack_free(struct wal *wal, struct wal_pack *pack)
{
    close_handle(wal, pack);
    if (pack->file->slot == UINT32_MAX) {
        wal_file_free(wal, pack->file);
    }
    free(pack->flushes.data);
    free(pack->records.data);
    free(pack->groups.data);
    free(pack->contents.data);
    free(pack);
}

/* ---- encoding ---------------------------------------------------------------------------------------------------- */

/* The list of groups stands before the records, but is complete only after them. So the runs get their places now. */
static void place_runs(struct wal_pack *pack, uint8_t *records, uint64_t position)
{
    for (size_t at = 0; at < pack->records.size;) {
        struct wal_disk_record *record = (struct wal_disk_record *)(void *)(records + at);
        struct wal_disk_run *run = (struct wal_disk_run *)(void *)(record + 1);
        size_t covered = wal_run_head_bytes(run);

        run->position = (uint32_t)(position + at);
        wal_record_seal(record, pack->file->seed, covered);
        wal_bytes_put(&pack->contents, record, sizeof *record + covered);
        at += wal_record_size(record->length);
    }
}

/* Errors: ERR_NOMEM. */
static int end_flush(struct wal_pack *pack, uint16_t flags)
{
    struct wal_file *file = pack->file;
    size_t records_at = FRAME_BYTES + pack->groups.size;
    size_t length = records_at + pack->records.size;
    size_t size = wal_round_up(length, WAL_BLOCK_SIZE);

    if (pack->groups.has_failed || !wal_bytes_reserve(&pack->flushes, size)) {
        return ERR_NOMEM;
    }
    uint8_t *to = pack->flushes.data + pack->flushes.size;
    struct wal_frame frame = {.offset = file->end,
                              .sequence = file->last.sequence + 1,
                              .prev = file->last,
                              .groups = (const struct wal_disk_group *)(void *)pack->groups.data,
                              .n_groups = (uint32_t)(pack->groups.size / sizeof(struct wal_disk_group)),
                              .n_records = pack->n_records,
                              .flags = flags,
                              .length = length};

    memcpy(to + records_at, pack->records.data, pack->records.size);
    memset(to + length, 0, size - length);
    if (flags != WAL_FLUSH_CONTENTS) {
        place_runs(pack, to + records_at, file->end + records_at);
    }
    file->last = wal_encode_frame(to, file, &frame);
    file->end += size;
    pack->flushes.size += size;
    pack->records.size = 0;
    pack->groups.size = 0;
    pack->n_records = 0;
    return pack->contents.has_failed ? ERR_NOMEM : 0;
}

int wal_pack_add(const struct wal *wal, struct wal_pack *pack, struct wal_codec *codec,
                 const struct wal_run_source *source)
{
    struct wal_disk_group listed = {.group = source->owner.group,
                                    .replica = source->owner.replica,
                                    .index_min = source->entries[0]->index,
                                    .index_max = source->entries[source->n - 1]->index};
    int rv = wal_run_encode(codec, source, &pack->records);

    if (rv != 0) {
        return rv;
    }
    wal_bytes_put(&pack->groups, &listed, sizeof listed);
    pack->n_records++;
    return pack->records.size >= MIN(WAL_PACK_FLUSH_BYTES, wal->params.file_size_bytes) ? end_flush(pack, 0) : 0;
}

/* Errors: ERR_NOMEM. */
static int add_contents(struct wal_pack *pack)
{
    struct wal_disk_record record = {.kind = WAL_CONTENTS, .length = (uint32_t)pack->contents.size};

    wal_bytes_put(&pack->records, &record, sizeof record);
    wal_bytes_put(&pack->records, pack->contents.data, pack->contents.size);
    if (pack->records.has_failed) {
        return ERR_NOMEM;
    }
    wal_record_seal((struct wal_disk_record *)(void *)pack->records.data, pack->file->seed, record.length);
    pack->n_records = 1;
    return end_flush(pack, WAL_FLUSH_CONTENTS);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static const char *path_of(const struct wal *wal, const struct wal_pack *pack, char path[ENV_PATH_MAX])
{
    wal_path(wal, pack->is_named ? "pack" : "packing", pack->file->sequence, path);
    return path;
}

static int checked(const struct wal *wal, const struct wal_pack *pack, int rv)
{
    char path[ENV_PATH_MAX];

    if (rv != 0 && rv != ERR_NO_SPACE) {
        env_write_failed(wal->env, path_of(wal, pack, path), rv);
    }
    return rv;
}

/* Through the page cache, each write is synced. Otherwise the last sync would hold up the log's flushes for long. */
static int write_at(const struct wal *wal, struct wal_pack *pack, const uint8_t *bytes, size_t size, uint64_t offset)
{
    bool is_direct = wal->params.tuning.direct;
    unsigned flags = ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNCATE | (is_direct ? ENV_OPEN_DIRECT : 0);
    char path[ENV_PATH_MAX];
    int rv = pack->handle == nullptr ? env_file_open(wal->env, path_of(wal, pack, path), flags, &pack->handle) : 0;

    if (rv != 0) {
        return rv;
    }
    struct iovec iov = {aligned_alloc(ENV_DIRECT_ALIGN, size), size};

    if (iov.iov_base == nullptr) {
        return ERR_NOMEM;
    }
    memcpy(iov.iov_base, bytes, size);
    rv = env_file_write(wal->env, pack->handle, &iov, 1, offset, is_direct ? ENV_SYNC_NONE : ENV_SYNC_DATA);
    free(iov.iov_base);
    return checked(wal, pack, rv);
}

int wal_pack_write(const struct wal *wal, struct wal_pack *pack)
{
    size_t size = pack->flushes.size;
    int rv = size == 0 ? 0 : write_at(wal, pack, pack->flushes.data, size, pack->written_end);

    if (rv == 0) {
        pack->written_end += size;
        pack->flushes.size = 0;
    }
    return rv;
}

static int write_header(const struct wal *wal, struct wal_pack *pack, uint64_t contents_position)
{
    uint8_t block[WAL_BLOCK_SIZE] = {};
    struct wal_disk_file header = wal_file_header(wal, pack->file, (struct wal_name){});

    header.pack = (struct wal_disk_pack){.end_sequence = pack->file->last.sequence,
                                         .end_crc = pack->file->last.crc,
                                         .scattered = pack->file->scattered,
                                         .contents_position = contents_position};
    wal_file_seal_header(&header);
    memcpy(block, &header, sizeof header);
    return write_at(wal, pack, block, sizeof block, 0);
}

int wal_pack_finish(const struct wal *wal, struct wal_pack *pack)
{
    char from[ENV_PATH_MAX];
    char to[ENV_PATH_MAX];

    if (pack->n_records > 0 && end_flush(pack, 0) != 0) {
        return ERR_NOMEM;
    }
    uint64_t contents_position = pack->file->end;
    int rv = add_contents(pack);

    if (rv == 0) {
        rv = wal_pack_write(wal, pack);
    }
    if (rv == 0) {
        rv = write_header(wal, pack, contents_position);
    }
    if (rv == 0 && !MUTANT(PACK_NAMED_BEFORE_SYNC)) {
        rv = checked(wal, pack, env_file_sync(wal->env, pack->handle));
    }
    if (rv != 0) {
        return rv;
    }
    close_handle(wal, pack);
    wal_path(wal, "pack", pack->file->sequence, to);
    rv = env_path_rename(wal->env, path_of(wal, pack, from), to);
    pack->is_named = rv == 0;
    return rv;
}

/* A named pack that stays is as good as its sources, and the next start takes it. */
void wal_pack_delete(const struct wal *wal, struct wal_pack *pack)
{
    char path[ENV_PATH_MAX];

    close_handle(wal, pack);
    (void)env_path_unlink(wal->env, path_of(wal, pack, path));
}

/* Writes a flush past the page cache.
 *
 * The kernel wants aligned memory for that, so the bytes are still copied once. But they go to the same buffer each
 * time. The page cache has to find, clear, account for and write back a new page for every 4 KiB. */
#include <string.h>
#include <sys/param.h>

#include "proto/base/prefetch.h"
#include "raft/wal/wal_internal.h"

#define PREFETCH_BYTES 512U /* of the payload after the next header */

static void close_file(struct wal *wal)
{
    if (wal->direct.file != NULL) {
        env_file_close(wal->env, wal->direct.file);
        wal->direct.file = NULL;
    }
}

void wal_direct_close(struct wal *wal)
{
    close_file(wal);
    buf_release(wal->direct.buffer);
}

/* A share of a file, in whole blocks, and at most @max_bytes. */
static size_t share_of_file(const struct wal *wal, unsigned share, size_t max_bytes)
{
    uint64_t bytes = wal_round_up(wal->params.file_size_bytes / share, WAL_BLOCK_SIZE);

    return bytes < max_bytes ? (size_t)bytes : max_bytes;
}

/* Without memory for a larger one, the buffer stays as it is. */
static void grow_buffer(struct wal *wal)
{
    struct wal_direct *d = &wal->direct;
    size_t size = share_of_file(wal, WAL_DIRECT_SHARE,
                                wal->flush.size > WAL_DIRECT_FIRST_BYTES ? WAL_DIRECT_BYTES : WAL_DIRECT_FIRST_BYTES);
    struct buf *buffer = d->buffer == NULL || d->buffer->capacity < size ? buf_new_direct(NULL, size) : NULL;

    if (buffer != NULL) {
        buf_release(d->buffer);
        d->buffer = buffer;
    }
}

bool wal_direct_open(struct wal *wal)
{
    struct wal_direct *d = &wal->direct;
    const struct wal_file *file = wal->flush.file;
    char path[ENV_PATH_MAX];

    if (wal->params.tuning.direct) {
        grow_buffer(wal);
    }
    if (wal->params.tuning.direct && d->sequence != file->sequence) {
        close_file(wal);
        d->sequence = file->sequence;
        d->written_end = file->was_written ? file->size : 0;
        wal_path(wal, "wal", file->sequence, path);
        return d->buffer != NULL && env_file_open(wal->env, path, ENV_OPEN_WRITE | ENV_OPEN_DIRECT, &d->file) == 0;
    }
    return d->file != NULL;
}

/* The first write to a block also changes the file system's own records, which doubles the time of a small flush. So
 * one flush takes zeros with it for those that follow (wal_pace.c). Returns how many bytes. */
static size_t zeros_ahead(struct wal *wal)
{
    struct wal_direct *d = &wal->direct;
    struct wal_flush *flush = &wal->flush;
    uint64_t end = flush->offset + flush->size;
    size_t bytes = share_of_file(wal, WAL_AHEAD_SHARE, MIN(WAL_AHEAD_FLUSHES * flush->size, WAL_AHEAD_MAX_BYTES));

    if (!flush->wants_zeros || end <= d->written_end || end >= flush->file->size) {
        return 0;
    }
    flush->zero_bytes = MIN(bytes, flush->file->size - end);
    d->written_end = end + flush->zero_bytes;
    return flush->zero_bytes;
}

static int write_last_piece(struct wal *wal, struct iovec piece, uint64_t offset, enum env_sync sync)
{
    /* Nothing writes to it, so all its pages are the kernel's one page of zeros. */
    static _Alignas(ENV_DIRECT_ALIGN) uint8_t zeros[WAL_AHEAD_MAX_BYTES];
    struct env_file *file = wal->direct.file;
    struct iovec out[] = {piece, {zeros, zeros_ahead(wal)}};
    size_t n = out[1].iov_len > 0 ? 2 : 1;

    if (offset == wal->flush.offset || sync == ENV_SYNC_NONE) {
        return env_file_write(wal->env, file, out, n, offset, sync);
    }
    /* A write with ENV_SYNC_DATA would not speak for the pieces before it. */
    int rv = env_file_write(wal->env, file, out, n, offset, ENV_SYNC_NONE);
    return rv != 0 ? rv : env_file_sync(wal->env, file);
}

int wal_direct_write(struct wal *wal, enum env_sync sync)
{
    struct wal_direct *d = &wal->direct;
    const struct wal_flush *flush = &wal->flush;
    uint8_t *buffer = d->buffer->data;
    size_t capacity = d->buffer->capacity;
    struct iovec out = {buffer, 0};
    uint64_t offset = flush->offset;
    size_t n;
    int rv;

    for (const struct iovec *in = flush->iov; in < flush->iov + flush->n_iov; in++) {
        if (flush->iov + flush->n_iov - in > 2) {
            prefetch(in[2].iov_base, MIN(in[2].iov_len, PREFETCH_BYTES));
        }
        for (size_t at = 0; at < in->iov_len; at += n) {
            if (out.iov_len == capacity) {
                rv = env_file_write(wal->env, d->file, &out, 1, offset, ENV_SYNC_NONE);
                if (rv != 0) {
                    return rv;
                }
                offset += out.iov_len;
                out.iov_len = 0;
            }
            n = in->iov_len - at < capacity - out.iov_len ? in->iov_len - at : capacity - out.iov_len;
            memcpy(buffer + out.iov_len, (const uint8_t *)in->iov_base + at, n);
            out.iov_len += n;
        }
    }
    return write_last_piece(wal, out, offset, sync);
}

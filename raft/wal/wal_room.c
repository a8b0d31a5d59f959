/* How many records the files of a log and the rest of its disk can really hold. The limits count bytes, but space comes
 * in whole files, and each has its overhead. */
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_encode.h"

uint64_t wal_tail_bytes(uint64_t file_bytes)
{
    return MIN(file_bytes / 8, WAL_FLUSH_TAIL_MIN);
}

uint64_t wal_file_head_bytes(const struct wal *wal)
{
    return WAL_BLOCK_SIZE + (2 * (uint64_t)wal_checkpoint_size(wal->n_slots, wal->n_streamed));
}

/* What a file holds beside its header, its checkpoints and its unused end. If checkpoints grow too large, so do files.
 */
static uint64_t usable_bytes(const struct wal *wal)
{
    uint64_t size = wal->params.file_size_bytes;

    return size - MIN(wal_file_head_bytes(wal) + wal_tail_bytes(size), size / 4 * 3);
}

/* With small files, their overhead can exceed the rest of the reserve. */
uint64_t wal_queue_disk_bytes(const struct wal *wal)
{
    if (wal->queue_bytes < wal->params.file_size_bytes || MUTANT(QUEUE_HAS_NO_OVERHEAD)) {
        return wal->queue_bytes;
    }
    uint64_t usable = usable_bytes(wal);

    return wal->queue_bytes + (wal->queue_bytes / usable * (wal->params.file_size_bytes - usable));
}

bool wal_fits_on_disk(const struct wal *wal, uint64_t bytes)
{
    uint64_t size = wal->params.file_size_bytes;
    uint64_t next_bytes = wal->next != NULL ? wal->next->size : 0;
    uint64_t new_files = MIN(wal_disk_free(wal) / size, UINT32_MAX);
    uint64_t files = (wal->next != NULL ? 1 : 0) + wal->n_ready + wal->ready_coming + new_files;

    return wal->queue_bytes + bytes + wal_end_for_starts(wal) <=
           wal_unwritten_bytes(wal) - next_bytes + (files * usable_bytes(wal));
}

/* Small writes go on, and fill one more file. The cleaner can take that one only when another follows it. */
bool wal_cleaner_fits_on_disk(const struct wal *wal)
{
    return wal_fits_on_disk(wal, 2 * usable_bytes(wal));
}

bool wal_has_large_checkpoint(const struct wal *wal)
{
    return wal_file_size_due(wal) > wal->params.file_size_bytes;
}

uint64_t wal_end_for_starts(const struct wal *wal)
{
    return MIN(4 * wal_start_bytes(wal), wal->params.file_size_bytes / 8);
}

#include "node/shard/partition/partition_seek.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "raft/wal/wal.h"

#define PROBE_ENTRIES 8
#define PROBE_BYTES 4096
#define ENTRY_ROOM_BYTES 256 /* so the headers of tiny batches take less memory than the read was given */

/* The shard log's memory has the newest entries. Find the batch that holds @offset among those of [first, last]. False:
 * it is older. */
static bool find_cached(const struct wal_group *log, int64_t offset, uint64_t first, uint64_t last, uint64_t *index)
{
    uint64_t begin = wal_cached_first(log);
    uint64_t end = last + 1; /* the answer lies in [begin, end) */
    const struct entry *entry = NULL;

    begin = begin > first ? begin : first;
    while (begin < end && (entry = wal_cached(log, begin)) != NULL && entry->kind != ENTRY_BATCH) {
        begin++;
    }
    if (begin >= end || entry == NULL || entry->base_offset > offset) {
        return false;
    }
    while (end - begin > 1) {
        uint64_t middle = begin + (end - begin) / 2;
        uint64_t at = middle;
        while (at < end && (entry = wal_cached(log, at)) != NULL && entry->kind != ENTRY_BATCH) {
            at++;
        }
        if (at < end && entry != NULL && entry->base_offset <= offset) {
            begin = at;
        } else {
            end = middle;
        }
    }
    *index = begin;
    return true;
}

/* Whether the entry is known without a read: a reader has stopped there, or it is in memory. */
static bool find_known(const struct partition *p, struct partition_seek *seek)
{
    const struct wal_group *log = wal_group_find(p->replica.shard->wal, p->replica.id);

    for (uint32_t i = 0; i < PARTITION_READERS; i++) {
        uint64_t index = p->readers_next[i].index;
        if (p->readers_next[i].offset == seek->offset && index > seek->begin && index < seek->end) {
            seek->begin = index;
            return true;
        }
    }
    return log != NULL && find_cached(log, seek->offset, seek->begin, seek->end - 1, &seek->begin);
}

uint64_t partition_run_end(const struct partition *p, uint64_t index)
{
    struct group_info info;

    if (index >= ENTRY_EXTRACT_INDEX) {
        return group_extract_run_end(group_extract(p->replica.group), index);
    }
    group_info(p->replica.group, &info);
    return info.applied + 1;
}

int partition_seek_begin(const struct partition *p, int64_t offset, struct partition_seek *seek)
{
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, offset);
    bool is_last;

    if (part == NULL) {
        return ERR_OFFSET_OUT_OF_RANGE;
    }
    is_last = part == &p->index.parts[p->index.n - 1];
    *seek = (struct partition_seek){.offset = offset, .begin = part->index};
    seek->end = !is_last && part[1].index > part->index ? part[1].index : partition_run_end(p, part->index);
    if (offset > part->base_offset && !find_known(p, seek)) {
        seek->bytes = (uint64_t)((is_last ? p->index.bytes : part[1].bytes_before) - part->bytes_before);
    }
    return 0;
}

static bool probes(const struct partition_seek *seek)
{
    return seek->bytes > SEEK_READ_BYTES && seek->end - seek->begin > 1;
}

void partition_seek_aim(const struct partition_seek *seek, uint32_t bytes, struct wal_read *read)
{
    uint32_t n_max = read->consumer ? MIN(bytes / ENTRY_ROOM_BYTES, WAL_CONSUMER_ENTRIES_MAX) : 0;

    read->first = probes(seek) ? seek->begin + (seek->end - seek->begin) / 2 : seek->begin;
    read->n_max = probes(seek) ? PROBE_ENTRIES : MAX(n_max, WAL_READ_ENTRIES_MAX);
    read->bytes_max = probes(seek) ? PROBE_BYTES : bytes > seek->bytes ? bytes : (uint32_t)seek->bytes;
}

bool partition_seek_narrow(struct partition_seek *seek, struct wal_read *read)
{
    bool is_before = false;

    if (!probes(seek)) {
        return false;
    }
    for (uint32_t i = 0; i < read->n; i++) {
        const struct entry *entry = read->entries[i];
        is_before = is_before || (entry->kind == ENTRY_BATCH && entry->base_offset <= seek->offset);
        entry_release(read->entries[i]);
    }
    free(read->entries);
    read->entries = NULL;
    *(is_before ? &seek->begin : &seek->end) = read->first;
    seek->bytes /= 2;
    return true;
}

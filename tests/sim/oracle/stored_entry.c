#include "tests/sim/oracle/stored_entry.h"

#include <assert.h>

#include "raft/wal/wal_run.h"
#include "tests/sim/world/impl.h"

/* The bytes of its record, which the caller releases. NULL: there is none. */
static struct buf *peek_record(const struct wal_index *index, uint64_t i, struct wal_item *item, char *path)
{
    struct wal *wal = index->wal;

    if (wal_index_at(index, i) == NULL || wal_page_need(wal, *wal_index_page(index, i)) != 0) {
        return NULL;
    }
    *item = *wal_index_at(index, i);
    if (item->file >= wal->n_slots) {
        return NULL;
    }
    size_t size = wal_item_read_bytes(item);
    struct buf *buf = buf_new(NULL, size);

    assert(buf != NULL);
    wal_file_path(wal, wal->slots[item->file], path);
    if (sim_node_file_peek(sim_loop_of(wal->env)->node, path, item->position, buf->data, size) != size) {
        buf_release(buf);
        return NULL;
    }
    return buf;
}

bool stored_entry_find(const struct wal_index *index, uint64_t i, struct stored_entry *out)
{
    struct wal_item item;
    struct wal_run_head head;
    struct buf *buf = peek_record(index, i, &item, out->path);

    if (buf == NULL) {
        return false;
    }
    out->is_packed = item.run_entries > 0;
    out->begin = item.position;
    out->payload = out->begin + WAL_ENTRY_OVERHEAD;
    out->end = out->payload + item.length;
    out->first = i;
    out->last = i;
    bool is_found = !out->is_packed || wal_run_head_parse(buf->data, wal_item_read_bytes(&item), &head) == 0;
    if (is_found && out->is_packed) {
        out->payload = out->begin + head.size;
        out->end = out->begin + sizeof head.record + head.record.length;
        out->first = head.run.first;
        out->last = head.run.first + head.run.n - 1;
    }
    buf_release(buf);
    return is_found;
}

static struct entry *decode_run(const struct wal_file *file, struct buf *buf, const struct wal_item *item, uint64_t i)
{
    static struct wal_codec codec;
    struct entry *entry = NULL;

    if (wal_run_decode(&codec, buf->data, wal_item_read_bytes(item), file->seed, NULL, i, 1, &entry) != 0) {
        entry_release(entry);
        return NULL;
    }
    return entry;
}

static struct entry *decode_record(struct buf *buf, const struct wal_item *item, uint64_t i)
{
    struct entry header;

    if (entry_decode_header(buf->data + WAL_ENTRY_OVERHEAD - ENTRY_HEADER_SIZE, &header) != 0 || header.index != i ||
        header.length != item->length) {
        return NULL;
    }
    header.data = buf->data + WAL_ENTRY_OVERHEAD;
    if (!entry_intact(&header)) {
        return NULL;
    }
    struct entry *entry = entry_new(header.kind, buf, header.data, header.length);
    assert(entry != NULL);
    return entry;
}

struct entry *stored_entry_read(const struct wal_index *index, uint64_t i)
{
    char path[ENV_PATH_MAX];
    struct wal_item item;
    struct entry *entry;
    struct buf *buf = peek_record(index, i, &item, path);

    if (buf == NULL) {
        return NULL;
    }
    if (item.run_entries > 0) {
        entry = decode_run(index->wal->slots[item.file], buf, &item, i);
    } else {
        entry = decode_record(buf, &item, i);
    }
    buf_release(buf);
    return entry;
}

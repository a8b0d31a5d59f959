/* Turns the queue into bytes: flushes, checkpoints, headers. Runs on the loop thread and does no I/O. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/wal/wal_encode.h"

#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"

#define PREFETCH_ENTRIES 8U      /* how far planning looks ahead in a write */
#define SMALL_PAYLOAD_BYTES 512U /* copying fewer bytes costs less than an iovec */
#define OPTIONAL_DIRECTS_MAX (WAL_FLUSH_DIRECTS_MAX * 3 / 4)

static const uint8_t zeros[WAL_BLOCK_SIZE];

int wal_staging_reserve(struct wal_flush *flush, size_t size)
{
    size_t capacity = flush->staging_capacity == 0 ? 64u << 10 : flush->staging_capacity;
    uint8_t *staging;

    if (size <= flush->staging_capacity) {
        return 0;
    }
    while (capacity < size) {
        capacity *= 2;
    }
    staging = aligned_alloc(ENV_DIRECT_ALIGN, capacity);
    if (staging == NULL) {
        return ERR_NOMEM;
    }
    free(flush->staging);
    flush->staging = staging;
    flush->staging_capacity = capacity;
    return 0;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

static void record_init(struct wal_disk_record *r, uint8_t kind, const struct wal_group *g, uint32_t length)
{
    memset(r, 0, sizeof(*r));
    r->kind = kind;
    r->length = length;
    if (g != NULL) {
        r->group = g->group;
        r->replica = g->replica;
        r->incarnation = g->logged.incarnation;
    }
}

static size_t put_state(uint8_t *to, uint32_t seed, uint8_t kind, const struct wal_group *g)
{
    struct wal_disk_record *r = (struct wal_disk_record *)(void *)to;
    struct wal_disk_state *s = (struct wal_disk_state *)(void *)(r + 1);

    record_init(r, kind, g, sizeof(*s));
    memset(s, 0, sizeof(*s));
    s->term = g->logged.term;
    s->vote = kind == WAL_STATE && MUTANT(HARD_STATE_LOST_AT_RECYCLING) ? 0 : g->logged.vote;
    s->first = g->logged.first;
    s->last = g->logged.last;
    s->flags = g->logged.flags;
    wal_record_seal(r, seed, sizeof(*s));
    return sizeof(*r) + sizeof(*s);
}

size_t wal_put_entry_header(uint8_t *to, uint32_t seed, uint8_t kind, const struct wal_group *g,
                            const struct entry *entry)
{
    struct wal_disk_record *r = (struct wal_disk_record *)(void *)to;

    record_init(r, kind, g, ENTRY_HEADER_SIZE + entry->length);
    entry_encode_header(entry, (uint8_t *)(r + 1));
    wal_record_seal(r, seed, ENTRY_HEADER_SIZE);
    return WAL_ENTRY_OVERHEAD;
}

/* ---- planning ---------------------------------------------------------------------------------------------------- */

/* Whether a payload gets an iovec instead of a copy in the staging buffer, after @directs others. Those of medium size
 * do while iovecs are plentiful, because the writer copies them again anyway. */
static bool is_direct(uint32_t length, uint32_t directs)
{
    return length >= WAL_FLUSH_DIRECT_MIN || (length >= SMALL_PAYLOAD_BYTES && directs < OPTIONAL_DIRECTS_MAX);
}

static int plan_group(struct wal *wal, struct wal_plan *plan, struct wal_group *g)
{
    struct wal_flush *flush = &wal->flush;

    if (g->flush_id == flush->id) {
        return 0;
    }
    if (flush->n_groups == flush->groups_capacity) {
        uint32_t capacity = flush->groups_capacity == 0 ? 64 : flush->groups_capacity * 2;
        struct wal_disk_group *groups = realloc(flush->groups, capacity * sizeof(groups[0]));
        if (groups == NULL) {
            return ERR_NOMEM;
        }
        flush->groups = groups;
        flush->groups_capacity = capacity;
    }
    g->flush_id = flush->id;
    g->flush_slot = flush->n_groups;
    flush->groups[flush->n_groups++] =
        (struct wal_disk_group){.group = g->group, .replica = g->replica, .index_min = UINT64_MAX, .index_max = 0};
    plan->bytes += sizeof(struct wal_disk_group);
    plan->staging += sizeof(struct wal_disk_group);
    /* Reserve memory for the group's range, because encoding must not fail half-way. */
    return wal_file_note(wal->current, g, UINT64_MAX, 0);
}

static bool plan_head(const struct wal_write *write)
{
    const struct wal_write_impl *impl = wal_write_impl((struct wal_write *)(uintptr_t)write);

    switch (impl->op) {
    case WAL_OP_APPEND:
        return write->has_hard_state;
    case WAL_OP_COPY:
        return false;
    default:
        return true;
    }
}

/* Plan as much of @write as fits. Returns ERR_BUSY if something is left over. */
static int plan_write(struct wal *wal, struct wal_plan *plan, struct wal_write *write, uint64_t limit)
{
    const struct wal_write_impl *impl = wal_write_impl(write);
    const uint64_t head = wal_record_size(sizeof(struct wal_disk_state)); /* the largest of the small records */

    if (!impl->head_done && plan_head(write)) {
        if (plan->bytes + head + sizeof(struct wal_disk_group) > limit && plan->records > 0) {
            return ERR_BUSY;
        }
        plan->bytes += head;
        plan->staging += head;
        plan->records++;
    }
    if (write->group != NULL && plan_group(wal, plan, write->group) != 0) {
        return ERR_NOMEM;
    }
    plan->heads++;
    prefetch_object(write->link.next, sizeof *write);
    for (uint32_t i = impl->cursor; i < write->n_entries && i < impl->cursor + PREFETCH_ENTRIES; i++) {
        prefetch_object(write->entries[i], sizeof(struct entry));
    }
    for (plan->cursor = impl->cursor; plan->cursor < write->n_entries; plan->cursor++) {
        uint32_t length = write->entries[plan->cursor]->length;
        uint64_t size = wal_entry_size(length);
        bool direct = is_direct(length, plan->directs);

        if (plan->cursor + PREFETCH_ENTRIES < write->n_entries) {
            prefetch_object(write->entries[plan->cursor + PREFETCH_ENTRIES], sizeof(struct entry));
        }
        /* I8: these are not written. Planned, they would split the queue into padded flushes without content, which can
         * use up the last file before the DROP records behind them. */
        if (impl->op == WAL_OP_COPY && !wal_copy_counts(container_of(write, struct wal_copy, write), plan->cursor)) {
            continue;
        }
        if (plan->records > 0 && (plan->bytes + size > limit || plan->directs + direct > WAL_FLUSH_DIRECTS_MAX)) {
            return ERR_BUSY;
        }
        plan->bytes += size;
        plan->staging += direct ? size - length + WAL_RECORD_ALIGN : size;
        plan->directs += direct;
        plan->records++;
    }
    return 0;
}

int wal_plan(struct wal *wal, struct wal_plan *plan, uint64_t limit)
{
    const uint64_t frame = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups);

    memset(plan, 0, sizeof(*plan));
    wal->flush.id++;
    wal->flush.n_groups = 0;
    plan->bytes = frame;
    plan->staging = frame;
    list_for_each(node, &wal->queue)
    {
        int rv = plan_write(wal, plan, list_entry(node, struct wal_write, link), limit);
        if (rv == ERR_BUSY) {
            break;
        }
        if (rv != 0) {
            return rv;
        }
        plan->whole++;
    }
    return wal_staging_reserve(&wal->flush, plan->staging);
}

/* ---- encoding ---------------------------------------------------------------------------------------------------- */

struct encoder {
    struct wal *wal;
    struct wal_file *file;
    struct wal_flush *flush;
    uint8_t *at;      /* in the staging buffer */
    uint8_t *segment; /* start of the bytes that are not in an iovec yet */
    uint64_t position; /* in the file, of @at */
    uint32_t directs;  /* never more than were planned up to this entry, so it copies no other payloads */
};

static void segment_end(struct encoder *e)
{
    if (e->at > e->segment) {
        assert(e->flush->n_iov < ENV_IOV_MAX);
        e->flush->iov[e->flush->n_iov++] = (struct iovec){e->segment, (size_t)(e->at - e->segment)};
        e->segment = e->at;
    }
}

static void advance(struct encoder *e, size_t n)
{
    e->at += n;
    e->position += n;
}

static void encode_state(struct encoder *e, uint8_t kind, const struct wal_group *g)
{
    advance(e, put_state(e->at, e->file->seed, kind, g));
    e->flush->n_records++;
}

static void encode_forget(struct encoder *e, const struct wal_group *g)
{
    struct wal_disk_record *r = (struct wal_disk_record *)(void *)e->at;

    record_init(r, WAL_FORGET, g, 0);
    wal_record_seal(r, e->file->seed, 0);
    advance(e, sizeof(*r));
    e->flush->n_records++;
}

static void encode_file_record(struct encoder *e, uint8_t kind, uint64_t sequence)
{
    struct wal_disk_record *r = (struct wal_disk_record *)(void *)e->at;

    record_init(r, kind, NULL, sizeof(sequence));
    memcpy(r + 1, &sequence, sizeof(sequence));
    wal_record_seal(r, e->file->seed, sizeof(sequence));
    advance(e, sizeof(*r) + sizeof(sequence));
    e->flush->n_records++;
}

static void encode_entry(struct encoder *e, uint8_t kind, struct wal_group *g, const struct entry *entry)
{
    struct wal_disk_group *listed = &e->flush->groups[g->flush_slot];
    size_t padding = (size_t)(wal_round_up(entry->length, WAL_RECORD_ALIGN) - entry->length);

    advance(e, wal_put_entry_header(e->at, e->file->seed, kind, g, entry));
    if (is_direct(entry->length, e->directs)) {
        e->directs++;
        segment_end(e);
        e->flush->iov[e->flush->n_iov++] = (struct iovec){(void *)(uintptr_t)entry->data, entry->length};
        e->position += entry->length;
        /* The padding starts the next segment, so that the record after it has the same alignment in memory as on
         * disk. */
        e->at += (WAL_RECORD_ALIGN - padding) % WAL_RECORD_ALIGN;
        e->segment = e->at;
    } else if (entry->length > 0) {
        memcpy(e->at, entry->data, entry->length);
        advance(e, entry->length);
    }
    memset(e->at, 0, padding);
    advance(e, padding);
    if (entry->index < listed->index_min) {
        listed->index_min = entry->index;
    }
    if (entry->index > listed->index_max) {
        listed->index_max = entry->index;
    }
    e->flush->n_records++;
}

static void encode_append(struct encoder *e, struct wal_group *g, struct entry *entry)
{
    uint64_t position = e->position;

    assert(entry->index >= g->logged.first && entry->index <= g->logged.last + 1);
    wal_toc_add(e->file, g, g->logged.incarnation, entry, position);
    encode_entry(e, WAL_APPEND, g, entry);
    g->logged.last = entry->index;
    /* An entry that was replaced while it waited is still written, but it is dead. Until an entry is durable, readers
     * find it in memory. */
    e->file->written_bytes += wal_entry_size(entry->length);
    if (wal_recent_at(&g->recent, g->index.last, entry->index) == entry) {
        struct wal_item item = *wal_index_at(&g->index, entry->index);
        wal_item_dead(e->wal, &item);
        item.file = e->file->slot;
        item.position = (uint32_t)position;
        wal_item_alive(e->wal, &item);
        if (wal_index_put(&g->index, entry->index, &item) != 0) {
            wal_fatal_nomem(e->wal);
        }
    } else {
        wal_purge_taint(e->wal, e->file->sequence);
    }
}

static void encode_copy(struct encoder *e, struct wal_copy *copy, uint32_t i)
{
    struct wal_move *move = &copy->moves[i];
    struct wal_group *g = copy->write.group;

    if (!wal_copy_counts(copy, i)) {
        return;
    }
    move->to = (struct wal_item){.term = move->from.term,
                                 .length = move->from.length,
                                 .kind = move->from.kind,
                                 .file = e->file->slot,
                                 .position = (uint32_t)e->position};
    wal_toc_add(e->file, g, g->logged.incarnation, copy->write.entries[i], e->position);
    encode_entry(e, WAL_COPY, g, copy->write.entries[i]);
    wal_item_alive(e->wal, &move->to); /* both places count as live until wal_copy_settle() */
    e->file->written_bytes += wal_item_bytes(&move->to);
    e->file->copied_bytes += wal_item_bytes(&move->to);
    e->wal->stats.bytes_carried += wal_item_bytes(&move->to);
    if (MUTANT(CARRIED_BEFORE_SYNC)) {
        wal_copy_settle(copy, i);
    }
}

static void logged_hard_state(const struct wal_write *write)
{
    if (write->has_hard_state) {
        write->group->logged.term = write->term;
        write->group->logged.vote = write->vote;
    }
}

static void encode_head(struct encoder *e, struct wal_write *write)
{
    struct wal_write_impl *impl = wal_write_impl(write);
    struct wal_group *g = write->group;

    impl->head_done = true;
    switch ((enum wal_op)impl->op) {
    case WAL_OP_APPEND:
        if (write->has_hard_state) {
            logged_hard_state(write);
            encode_state(e, WAL_HARD_STATE, g);
        }
        break;
    case WAL_OP_CREATE:
        assert(list_empty(&g->link));
        g->logged.incarnation = 1;
        g->logged.first = 1;
        g->logged.last = 0;
        g->logged.flags = impl->founder ? WAL_STATE_FOUNDER : 0;
        logged_hard_state(write);
        list_push_back(&e->wal->streamed, &g->link);
        e->wal->n_streamed++;
        wal_group_ref(g);
        encode_state(e, WAL_CREATED, g);
        break;
    case WAL_OP_INSTALL:
        g->logged.incarnation++;
        g->logged.first = impl->value;
        g->logged.last = impl->value - 1;
        logged_hard_state(write);
        encode_state(e, WAL_INSTALL, g);
        break;
    case WAL_OP_TRIM:
        assert(impl->value > g->logged.first && impl->value <= g->logged.last + 1);
        g->logged.first = impl->value;
        encode_state(e, WAL_TRIM, g);
        break;
    case WAL_OP_DELETE:
        g->logged.flags |= WAL_STATE_TOMBSTONE;
        g->logged.first = g->logged.last + 1;
        encode_state(e, WAL_TOMBSTONE, g);
        break;
    case WAL_OP_DAMAGE:
        g->logged.flags |= WAL_STATE_DAMAGED;
        encode_state(e, WAL_HARD_STATE, g);
        break;
    case WAL_OP_REVIVE:
        g->logged.flags |= WAL_STATE_REVIVED;
        encode_state(e, WAL_HARD_STATE, g);
        g->logged.flags &= ~(uint32_t)(WAL_STATE_REVIVED | WAL_STATE_DAMAGED);
        break;
    case WAL_OP_FORGET:
        assert((g->logged.flags & WAL_STATE_TOMBSTONE) != 0 && !list_empty(&g->link));
        encode_forget(e, g);
        list_remove(&g->link);
        e->wal->n_streamed--;
        wal_group_unref(g); /* the queued write still holds a reference */
        break;
    case WAL_OP_DROP:
        assert(e->wal->slots[impl->value]->state == WAL_FILE_DROPPING && e->wal->slots[impl->value]->live_entries == 0);
        encode_file_record(e, WAL_DROP, e->wal->slots[impl->value]->sequence);
        break;
    case WAL_OP_PACKED:
        encode_file_record(e, WAL_PACKED, impl->value);
        break;
    case WAL_OP_COPY:
        break;
    }
}

static void encode_entries(struct encoder *e, struct wal_write *write, uint32_t end)
{
    struct wal_write_impl *impl = wal_write_impl(write);

    for (; impl->cursor < end; impl->cursor++) {
        if (impl->cursor + 1 < end) {
            const struct entry *next = write->entries[impl->cursor + 1];
            if (!is_direct(next->length, e->directs)) {
                prefetch_object(next->data, MIN(next->length, SMALL_PAYLOAD_BYTES));
            }
        }
        e->wal->queue_bytes -= wal_entry_size(write->entries[impl->cursor]->length);
        if (impl->op == WAL_OP_COPY) {
            encode_copy(e, container_of(write, struct wal_copy, write), impl->cursor);
        } else {
            encode_append(e, write->group, write->entries[impl->cursor]);
        }
    }
}

struct wal_name wal_encode_frame(uint8_t *to, const struct wal_file *file, const struct wal_frame *frame)
{
    struct wal_disk_flush *header = (struct wal_disk_flush *)(void *)to;
    struct wal_disk_groups *groups = (struct wal_disk_groups *)(void *)(header + 1);

    *groups = (struct wal_disk_groups){.magic = WAL_GROUPS_MAGIC,
                                       .n_groups = frame->n_groups,
                                       .flags = frame->flags,
                                       .sequence = frame->sequence,
                                       .salt = file->salt};
    if (frame->n_groups > 0) {
        memcpy(groups + 1, frame->groups, frame->n_groups * sizeof(frame->groups[0]));
    }
    wal_groups_seal(groups);
    *header = (struct wal_disk_flush){.magic = WAL_FLUSH_MAGIC,
                                      .version = WAL_FORMAT_VERSION,
                                      .flags = frame->flags,
                                      .n_records = frame->n_records,
                                      .sequence = frame->sequence,
                                      .file_sequence = file->sequence,
                                      .salt = file->salt,
                                      .position = frame->offset,
                                      .prev_sequence = frame->prev.sequence,
                                      .prev_crc = frame->prev.crc,
                                      .n_groups = frame->n_groups,
                                      .length = frame->length,
                                      .file_prev_sequence = frame->file_prev.sequence,
                                      .file_prev_crc = frame->file_prev.crc,
                                      .groups_crc = groups->crc};
    wal_flush_seal(header);
    return (struct wal_name){frame->sequence, header->crc};
}

/* The header of @flush and its list of groups come last, because they depend on the records. */
static void encode_frame(struct wal_flush *flush, uint8_t *to, const struct wal_file *file, struct wal_name prev,
                         struct wal_name file_prev, uint16_t flags, uint64_t length)
{
    struct wal_frame frame = {.offset = flush->offset,
                              .sequence = flush->name.sequence,
                              .prev = prev,
                              .file_prev = file_prev,
                              .groups = flush->groups,
                              .n_groups = flush->n_groups,
                              .n_records = (uint32_t)flush->n_records,
                              .flags = flags,
                              .length = length};

    flush->name = wal_encode_frame(to, file, &frame);
}

static void note_ranges(struct wal *wal, struct wal_file *file)
{
    const struct wal_flush *flush = &wal->flush;

    for (uint32_t i = 0; i < flush->n_groups; i++) {
        const struct wal_disk_group *listed = &flush->groups[i];
        struct wal_group *g;
        if (listed->index_min > listed->index_max) {
            continue;
        }
        HASH_FIND(hh, wal->groups, &listed->group, sizeof(listed->group), g);
        /* A group that was forgotten and created again in the meantime has no memory reserved, and no live entry in
         * this flush. */
        if (g != NULL && g->range_file == file->sequence &&
            wal_file_note(file, g, listed->index_min, listed->index_max) != 0) {
            wal_fatal_nomem(wal);
        }
    }
}

void wal_encode_flush(struct wal *wal, const struct wal_plan *plan, uint16_t flags)
{
    struct wal_flush *flush = &wal->flush;
    struct wal_file *file = wal->current;
    struct encoder e = {.wal = wal, .file = file, .flush = flush};
    uint64_t copied_bytes = file->copied_bytes;
    size_t frame;
    uint64_t length;

    assert(!flush->running && list_empty(&flush->done) && file->end % WAL_BLOCK_SIZE == 0);
    frame = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups) +
            flush->n_groups * sizeof(struct wal_disk_group);
    flush->file = file;
    flush->offset = file->end;
    flush->n_iov = 0;
    flush->n_records = 0;
    flush->is_switch = false;
    flush->name = (struct wal_name){.sequence = wal->chain.sequence + 1};
    e.segment = flush->staging;
    e.at = flush->staging;
    e.position = flush->offset;
    advance(&e, frame);

    for (uint32_t i = 0; i < plan->heads; i++) {
        struct wal_write *write = list_entry(wal->queue.next, struct wal_write, link);
        struct wal_write_impl *impl = wal_write_impl(write);
        if (!impl->head_done) {
            encode_head(&e, write);
        }
        if (i < plan->whole) {
            encode_entries(&e, write, write->n_entries);
            wal->queue_bytes -= wal_record_size(sizeof(struct wal_disk_state));
            wal->n_eager -= !wal_op_lazy(impl->op);
            list_remove(&write->link);
            list_push_back(&flush->done, &write->link);
        } else {
            encode_entries(&e, write, plan->cursor);
        }
    }
    assert((size_t)(e.at - flush->staging) <= plan->staging);
    segment_end(&e);
    length = e.position - flush->offset;
    encode_frame(flush, flush->staging, file, wal->chain, (struct wal_name){0}, flags, length);
    flush->size = wal_round_up(length, WAL_BLOCK_SIZE);
    if (flush->size > length) {
        assert(flush->n_iov < ENV_IOV_MAX);
        flush->iov[flush->n_iov++] = (struct iovec){(void *)(uintptr_t)zeros, (size_t)(flush->size - length)};
    }
    if (file->copied_bytes == copied_bytes) {
        file->padding_bytes += flush->size - length;
    }
    note_ranges(wal, file);
    wal->chain = flush->name;
    file->end += flush->size;
    file->last = flush->name;
}

/* ---- a new file -------------------------------------------------------------------------------------------------- */

struct wal_disk_file wal_file_header(const struct wal *wal, const struct wal_file *file, struct wal_name prev)
{
    return (struct wal_disk_file){.magic = WAL_FILE_MAGIC,
                                  .version = file->is_pack || file->allows_packs ? WAL_FILE_VERSION_PACKS : WAL_FORMAT_VERSION,
                                  .shard = wal->params.shard,
                                  .uuid = wal->uuid,
                                  .sequence = file->sequence,
                                  .generation = file->generation,
                                  .prev_sequence = prev.sequence,
                                  .prev_crc = prev.crc,
                                  .renames_tocs = 1};
}

static void encode_file_header(const struct wal *wal, struct wal_file *file, struct wal_name prev, uint8_t *block)
{
    struct wal_disk_file *h = memset(block, 0, WAL_BLOCK_SIZE);

    file->allows_packs = wal_allows_packs(wal);
    *h = wal_file_header(wal, file, prev);
    wal_file_seal_header(h);
}

static size_t put_files(const struct wal *wal, const struct wal_file *begun, uint8_t *to, uint32_t n_files)
{
    struct wal_disk_record *r = (struct wal_disk_record *)(void *)to;
    struct wal_disk_live *live = (struct wal_disk_live *)(void *)((uint8_t *)(r + 1) + sizeof(wal->uuid));
    size_t body = sizeof(wal->uuid) + n_files * sizeof(*live);
    uint32_t n = 0;

    record_init(r, WAL_FILES, NULL, (uint32_t)body);
    memcpy(r + 1, &wal->uuid, sizeof(wal->uuid));
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *f = wal->slots[s];
        if (f == NULL || f == begun || f->state == WAL_FILE_DROPPED) {
            continue;
        }
        live[n++] = (struct wal_disk_live){.sequence = f->sequence,
                                           .end_sequence = f->last.sequence,
                                           .end_crc = f->last.crc,
                                           .damages = f->damages};
    }
    assert(n == n_files);
    wal_record_seal(r, begun->seed, body);
    return sizeof(*r) + body;
}

size_t wal_checkpoint_size(size_t n_files, size_t n_groups)
{
    size_t size = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups);

    size += wal_record_size(sizeof(struct uuid) + n_files * sizeof(struct wal_disk_live));
    size += n_groups * wal_record_size(sizeof(struct wal_disk_state));
    return wal_round_up(size, WAL_BLOCK_SIZE);
}

int wal_encode_begin(struct wal *wal, struct wal_file *file, uint64_t sequence, struct wal_name prev)
{
    struct wal_flush *flush = &wal->flush;
    const size_t frame = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups);
    struct wal_name first;
    uint32_t n_files = 0;
    size_t length;
    size_t size;
    uint8_t *header;
    uint8_t *copy;
    uint8_t *at;

    assert(!flush->running && file->live_entries == 0 && file->synced_end == 0);
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *f = wal->slots[s];
        n_files += f != NULL && f != file && f->state != WAL_FILE_DROPPED;
    }
    size = wal_checkpoint_size(n_files, wal->n_streamed);
    if (wal_staging_reserve(flush, 2 * size + WAL_BLOCK_SIZE) != 0) {
        return ERR_NOMEM;
    }
    /* In memory the file's header comes after the checkpoint and its copy; in the file it comes first. */
    copy = flush->staging + size;
    header = copy + size;
    at = flush->staging + frame;
    at += put_files(wal, file, at, n_files);
    flush->n_records = 1;
    list_for_each(node, &wal->streamed)
    {
        struct wal_group *g = list_entry(node, struct wal_group, link);
        at += put_state(at, file->seed, WAL_STATE, g);
        flush->n_records++;
    }
    length = (size_t)(at - flush->staging);
    assert(length <= size);
    memset(at, 0, size - length);
    memcpy(copy + frame, flush->staging + frame, size - frame);
    flush->file = file;
    flush->n_groups = 0;
    flush->offset = WAL_BLOCK_SIZE;
    flush->name = (struct wal_name){.sequence = sequence};
    encode_frame(flush, flush->staging, file, prev, (struct wal_name){0}, WAL_FLUSH_CHECKPOINT | WAL_FLUSH_COPIED, length);
    first = flush->name;
    flush->offset += size;
    flush->name = (struct wal_name){.sequence = sequence + 1};
    encode_frame(flush, copy, file, first, prev, WAL_FLUSH_CHECKPOINT, length);
    encode_file_header(wal, file, prev, header);
    flush->iov[0] = (struct iovec){header, WAL_BLOCK_SIZE};
    flush->iov[1] = (struct iovec){flush->staging, 2 * size};
    flush->n_iov = 2;
    flush->offset = 0;
    flush->size = WAL_BLOCK_SIZE + 2 * size;
    flush->is_switch = true;
    wal->chain = flush->name;
    file->end = flush->size;
    file->fresh_end = flush->size;
    file->last = flush->name;
    return 0;
}

#include "raft/wal/wal_replay.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_run.h"

/* Make room for one more item in an array. False: out of memory; replay->status is set. */
static bool grow(struct wal_replay *replay, void **items, size_t n, size_t *capacity, size_t size)
{
    if (!wal_grow(items, n, capacity, size)) {
        replay->status = ERR_NOMEM;
        return false;
    }
    return true;
}

static void suspect(struct wal_replay *replay, struct wal_suspicion s)
{
    s.file = replay->file->sequence;
    if (grow(replay, (void **)&replay->suspicions, replay->n_suspicions, &replay->suspicions_capacity, sizeof(s))) {
        replay->suspicions[replay->n_suspicions++] = s;
    }
}

static void damage_all(struct wal_replay *replay)
{
    if (replay->old) {
        suspect(replay, (struct wal_suspicion){.all = true});
    } else {
        replay->all_damaged = true;
    }
}

/* If a damaged replica is unknown, because the damage also destroyed its CREATED record, it is added here. Otherwise it
 * could be founded again as if it had never existed. */
static void damage_group(struct wal_replay *replay, uint64_t group, uint64_t replica, uint64_t index_min,
                         uint64_t index_max)
{
    struct wal_group *g;

    if (replay->old) {
        suspect(replay, (struct wal_suspicion){
                            .group = group, .replica = replica, .index_min = index_min, .index_max = index_max});
        return;
    }
    g = wal_group_find(replay->wal, group);
    if (g == NULL) {
        g = wal_group_new(replay->wal, group, replica);
        if (g == NULL) {
            replay->status = ERR_NOMEM;
            return;
        }
        g->now.incarnation = 1;
    } else if (replica > g->replica) {
        /* Its CREATED record was lost. */
        wal_group_drop_all(replay->wal, g, 1);
        g->replica = replica;
        g->now.flags = 0;
    }
    if (MUTANT(TRUNCATE_AT_CORRUPTION)) {
        wal_group_drop_above(replay->wal, g, index_min > g->index.first ? index_min - 1 : g->index.first - 1);
        return;
    }
    g->now.flags |= WAL_STATE_DAMAGED;
}

/* ---- entries ----------------------------------------------------------------------------------------------------- */

struct wal_group *wal_replay_group(struct wal *wal, uint64_t group, uint64_t replica, uint64_t incarnation)
{
    struct wal_group *g = wal_group_find(wal, group);
    bool counts = g != NULL && g->replica == replica && g->now.incarnation == incarnation &&
                  !(g->now.flags & WAL_STATE_TOMBSTONE);

    return counts ? g : NULL;
}

/* The later copy wins, and the sequences of the files say which that is. They may come in another order, because a pack
 * can be newer than the saved index or the checkpoint, and still rank below files that these know. */
static bool is_outranked(const struct wal_replay *replay, const struct wal_item *kept)
{
    if (!replay->old || kept->file == WAL_AT_NONE) {
        return false;
    }
    const struct wal_file *file = replay->wal->slots[kept->file];

    if (file->is_pack != replay->file->is_pack && MUTANT(PACK_ALWAYS_WINS)) {
        return file->is_pack;
    }
    return file->sequence > replay->file->sequence;
}

/* Entry @index is in replay->file. */
static void put_item(struct wal_replay *replay, struct wal_group *g, uint64_t index, struct wal_item item)
{
    struct wal_page *page;

    item.file = replay->file->slot;
    if (replay->old && index == g->index.last + 1 && MUTANT(REPLACED_COMES_BACK)) {
        replay->status = wal_index_extend(&g->index, index);
    }
    if (index < g->index.first || index > g->index.last || replay->status != 0) {
        return;
    }
    page = *wal_index_page(&g->index, index);
    replay->status = page == NULL ? 0 : wal_page_need(replay->wal, page);
    if (replay->status != 0 || is_outranked(replay, wal_index_at(&g->index, index))) {
        return;
    }
    wal_item_dead(replay->wal, wal_index_at(&g->index, index));
    wal_item_alive(replay->wal, &item);
    replay->status = wal_index_move(&g->index, index, &item);
    if (wal_file_note(replay->file, g, index, index) != 0) {
        replay->status = ERR_NOMEM;
    }
}

static void put_entry(struct wal_replay *replay, struct wal_group *g, const struct entry *entry, uint64_t position)
{
    struct wal_item item = {
        .term = entry->term, .length = entry->length, .position = (uint32_t)position, .kind = entry->kind};

    put_item(replay, g, entry->index, item);
}

static bool extend(struct wal_replay *replay, struct wal_group *g, uint64_t last)
{
    if (wal_index_extend(&g->index, last) != 0) {
        replay->status = ERR_NOMEM;
        return false;
    }
    return true;
}

static void replay_entry(struct wal_replay *replay, const struct wal_disk_record *r, const uint8_t *body,
                         uint64_t position, bool payload_ok)
{
    struct wal_group *g = wal_replay_group(replay->wal, r->group, r->replica, r->incarnation);
    struct entry entry;

    if (g == NULL || replay->status != 0) {
        return; /* from an earlier incarnation of the group */
    }
    if (entry_decode_header(body, &entry) != 0) {
        damage_group(replay, r->group, r->replica, 0, UINT64_MAX);
        return;
    }
    /* If only the payload is corrupt, the replica still knows all that it has promised. */
    if (!payload_ok && !(replay->keeps_rotten && entry.length == r->length - ENTRY_HEADER_SIZE)) {
        damage_group(replay, r->group, r->replica, entry.index, entry.index);
        return;
    }
    wal_toc_add(replay->file, g, r->incarnation, &entry, position);
    if (replay->old || (r->kind == WAL_COPY && !MUTANT(COPY_TRUNCATES))) {
        put_entry(replay, g, &entry, position);
        return;
    }
    if (entry.index < g->index.first) {
        wal_group_drop_above(replay->wal, g, g->index.first - 1); /* a later trim was written before it */
        return;
    }
    if (entry.index > g->index.last + 1) {
        damage_group(replay, r->group, r->replica, entry.index, entry.index); /* the entries between are lost */
        return;
    }
    if (entry.index > g->index.last || !MUTANT(REPLAY_KEEPS_REPLACED)) {
        wal_group_drop_above(replay->wal, g, entry.index - 1);
    }
    if (entry.index <= g->index.last || extend(replay, g, entry.index)) {
        put_entry(replay, g, &entry, position);
    }
}

/* The run's head is in @size bytes. Returns its own size, or 0 if it is garbage although its checksum is right. */
static size_t replay_run(struct wal_replay *replay, const uint8_t *bytes, size_t size, bool body_ok)
{
    struct wal_run_head head;

    if (wal_run_head_parse(bytes, size, &head) != 0 ||
        head.run.position + wal_item_read_bytes(&head.item) > replay->file->size) {
        replay->damages++;
        damage_all(replay);
        return 0;
    }
    const struct wal_disk_record *r = &head.record;
    struct wal_group *g = wal_replay_group(replay->wal, r->group, r->replica, r->incarnation);

    if (!body_ok && !replay->keeps_rotten) {
        damage_group(replay, r->group, r->replica, head.run.first, head.run.first + head.run.n - 1);
        return head.size;
    }
    for (uint32_t i = 0; i < head.run.n && g != NULL; i++) {
        put_item(replay, g, head.run.first + i, *wal_run_head_next(&head));
    }
    return head.size;
}

static void replay_contents(struct wal_replay *replay, const uint8_t *bytes, size_t size)
{
    for (size_t taken = 1; size > 0 && taken > 0; bytes += taken, size -= taken) {
        taken = replay_run(replay, bytes, size, true);
    }
}

void wal_replay_toc(struct wal_replay *replay, const struct wal_toc_view *toc)
{
    const struct wal_disk_place *place = toc->places;

    for (uint32_t s = 0; s < toc->header.n_spans; s++) {
        const struct wal_disk_span *span = &toc->spans[s];
        struct wal_group *g = wal_replay_group(replay->wal, span->group, span->replica, span->incarnation);
        for (uint32_t i = 0; i < span->n && g != NULL; i++) {
            struct entry entry = {
                .index = span->first + i, .term = span->term, .length = place[i].length, .kind = (uint8_t)span->kind};
            put_entry(replay, g, &entry, place[i].position);
        }
        place += span->n;
    }
}

/* ---- states ------------------------------------------------------------------------------------------------------ */

static void group_gone(struct wal_replay *replay, struct wal_group *g)
{
    wal_group_drop_all(replay->wal, g, g->index.last + 1);
    HASH_DEL(replay->wal->groups, g);
    wal_group_unref(g);
}

static void set_hard_state(struct wal_group *g, const struct wal_disk_state *s)
{
    g->now.term = s->term;
    g->now.vote = s->vote;
    g->now.flags |= s->flags;
    if (s->flags & WAL_STATE_REVIVED) {
        g->now.flags &= ~(uint32_t)(WAL_STATE_REVIVED | WAL_STATE_DAMAGED);
    }
}

static void set_bounds(struct wal_replay *replay, struct wal_group *g, const struct wal_disk_state *s)
{
    if (s->last < g->index.last) {
        wal_group_drop_above(replay->wal, g, s->last);
    }
    if (s->first > g->index.first) {
        wal_group_drop_below(replay->wal, g, s->first);
    }
}

static struct wal_group *replay_created(struct wal_replay *replay, const struct wal_disk_record *r,
                                        const struct wal_disk_state *s)
{
    struct wal_group *g = wal_group_find(replay->wal, r->group);

    if (g != NULL) {
        group_gone(replay, g);
    }
    g = wal_group_new(replay->wal, r->group, r->replica);
    if (g == NULL) {
        replay->status = ERR_NOMEM;
        return NULL;
    }
    g->now.incarnation = r->incarnation;
    set_hard_state(g, s);
    wal_index_reset(&g->index, s->first);
    return g;
}

static void replay_state(struct wal_replay *replay, const struct wal_disk_record *r, const struct wal_disk_state *s)
{
    struct wal_group *g;

    /* No writer sets such a value. As the checksum is right, this would be a bug, not a damaged disk. */
    if (s->first == 0 || s->last + 1 < s->first) {
        damage_group(replay, r->group, r->replica, 0, UINT64_MAX);
        return;
    }
    if (r->kind == WAL_CREATED) {
        (void)replay_created(replay, r, s);
        return;
    }
    g = wal_group_find(replay->wal, r->group);
    if (g == NULL || g->replica != r->replica) {
        return;
    }
    if (r->kind == WAL_INSTALL) {
        if (r->incarnation > g->now.incarnation) {
            g->now.incarnation = r->incarnation;
            wal_group_drop_all(replay->wal, g, s->first);
            set_hard_state(g, s);
        }
        return;
    }
    if (r->incarnation != g->now.incarnation) {
        return;
    }
    set_hard_state(g, s);
    set_bounds(replay, g, s);
    if (r->kind == WAL_TOMBSTONE) {
        wal_group_drop_all(replay->wal, g, s->first);
    }
}

static void replay_record(void *data, const struct wal_disk_record *r, const uint8_t *body, uint64_t position,
                          bool payload_ok)
{
    struct wal_replay *replay = data;
    struct wal_disk_state state;
    struct wal_group *g;

    if (wal_kind_has_entry(r->kind)) {
        replay_entry(replay, r, body, position, payload_ok);
        return;
    }
    if (r->kind == WAL_RUN && replay->file->is_pack) {
        (void)replay_run(replay, body - sizeof(*r), sizeof(*r) + r->length, payload_ok);
    } else if (r->kind == WAL_CONTENTS && replay->file->is_pack) {
        replay_contents(replay, body, r->length);
    }
    if (replay->old || replay->status != 0) {
        return;
    }
    if (wal_kind_has_state(r->kind)) {
        memcpy(&state, body, sizeof(state));
        replay_state(replay, r, &state);
        return;
    }
    if (r->kind == WAL_FORGET) {
        g = wal_group_find(replay->wal, r->group);
        if (g != NULL && g->replica == r->replica && (g->now.flags & WAL_STATE_TOMBSTONE)) {
            group_gone(replay, g);
        }
    } else if (r->kind == WAL_DROP || r->kind == WAL_PACKED) {
        struct wal_sequences *files = r->kind == WAL_DROP ? &replay->dropped : &replay->packed;
        if (grow(replay, (void **)&files->items, files->n, &files->capacity, sizeof(uint64_t))) {
            memcpy(&files->items[files->n++], body, sizeof(uint64_t));
        }
    }
}

void wal_replay_flush(struct wal_replay *replay, const struct wal_scan *scan)
{
    bool whole = wal_scan_records(scan, false, replay_record, replay);

    assert(whole);
    (void)whole;
    replay->recovery->flushes++;
}

/* ---- the checkpoint ---------------------------------------------------------------------------------------------- */

static void checkpoint_record(void *data, const struct wal_disk_record *r, const uint8_t *body, uint64_t position,
                              bool payload_ok)
{
    struct wal_replay *replay = data;
    struct wal_disk_state state;
    struct wal_group *g;

    if (r->kind == WAL_FILES) {
        size_t size = r->length - sizeof(replay->uuid);
        memcpy(&replay->uuid, body, sizeof(replay->uuid));
        free(replay->live);
        replay->live = size > 0 ? malloc(size) : NULL;
        if (replay->live == NULL && size > 0) {
            replay->status = ERR_NOMEM;
            return;
        }
        if (size > 0) {
            memcpy(replay->live, body + sizeof(replay->uuid), size);
        }
        replay->n_live = (uint32_t)(size / sizeof(struct wal_disk_live));
    }
    if (r->kind != WAL_STATE) {
        return;
    }
    memcpy(&state, body, sizeof(state));
    if (state.first == 0 || state.last + 1 < state.first || state.last + 1 - state.first > replay->entries_max) {
        damage_group(replay, r->group, r->replica, 0, UINT64_MAX);
        return;
    }
    replay->entries_max -= state.last + 1 - state.first;
    g = replay_created(replay, r, &state);
    if (g != NULL && g->index.last < state.last) {
        (void)extend(replay, g, state.last);
    }
}

void wal_replay_checkpoint(struct wal_replay *replay, const struct wal_scan *scan)
{
    (void)wal_scan_records(scan, false, checkpoint_record, replay);
    replay->recovery->flushes++;
}

/* ---- damage ------------------------------------------------------------------------------------------------------ */


void wal_replay_damage(struct wal_replay *replay, const struct wal_scan *scan)
{
    replay->damages++;
    replay->keeps_rotten = replay->wal->params.keeps_rotten && scan->proven;
    /* A damaged checkpoint loses nothing: the records before it say the same, and recovery started from a readable
     * one. */
    if (scan->checkpoint) {
        return;
    }
    /* The flush's header is readable: use the records that can be read. Corrupt entries still show their group. */
    if (scan->has_header && wal_scan_records(scan, true, replay_record, replay)) {
        return;
    }
    if (scan->groups == NULL) {
        damage_all(replay);
        return;
    }
    for (uint32_t i = 0; i < scan->n_groups; i++) {
        struct wal_disk_group listed;
        memcpy(&listed, &scan->groups[i], sizeof(listed));
        if (replay->old && listed.index_min > listed.index_max) {
            continue; /* only states, which are in the checkpoint */
        }
        damage_group(replay, listed.group, listed.replica, listed.index_min, listed.index_max);
    }
}

void wal_replay_file_lost(struct wal_replay *replay)
{
    replay->all_damaged = true;
}

static bool file_dealt_with(const struct wal_replay *replay, uint64_t sequence)
{
    for (uint32_t s = 0; s < replay->wal->n_slots; s++) {
        const struct wal_file *file = replay->wal->slots[s];
        if (file != NULL && file->sequence == sequence) {
            return !file->new_damage;
        }
    }
    return true;
}

static void judge(struct wal_replay *replay, const struct wal_suspicion *s)
{
    struct wal_group *g;

    if (file_dealt_with(replay, s->file)) {
        return;
    }
    if (s->all) {
        replay->all_damaged = true;
        return;
    }
    g = wal_group_find(replay->wal, s->group);
    if (g != NULL && g->replica == s->replica && s->index_min <= g->index.last && s->index_max >= g->index.first) {
        g->now.flags |= WAL_STATE_DAMAGED;
    }
}

static bool file_dropped(const struct wal_replay *replay, const struct wal_item *item)
{
    return item->file != WAL_AT_NONE && replay->wal->slots[item->file]->state == WAL_FILE_DROPPED;
}

/* If entries of the group were found in no file, it is damaged, and keeps only the entries before them. */
static void find_holes(struct wal_replay *replay, struct wal_group *g)
{
    for (uint64_t i = g->index.first; i <= g->index.last; i++) {
        const struct wal_item *item = wal_index_at(&g->index, i);
        if (item->file == WAL_AT_PAGE) {
            i = wal_page_last(replay->wal, i);
        } else if (item->file == WAL_AT_NONE || file_dropped(replay, item)) {
            replay->holes = true;
            g->now.flags |= WAL_STATE_DAMAGED;
            wal_group_drop_above(replay->wal, g, i - 1);
            return;
        }
    }
}

void wal_replay_finish(struct wal_replay *replay)
{
    struct wal *wal = replay->wal;
    struct wal_group *g;
    struct wal_group *next;

    for (size_t i = 0; i < replay->n_suspicions; i++) {
        judge(replay, &replay->suspicions[i]);
    }
    HASH_ITER (hh, wal->groups, g, next) {
        find_holes(replay, g);
        if (replay->all_damaged && !(g->now.flags & WAL_STATE_TOMBSTONE)) {
            g->now.flags |= WAL_STATE_DAMAGED;
        }
        if ((g->now.flags & (WAL_STATE_DAMAGED | WAL_STATE_TOMBSTONE)) == WAL_STATE_DAMAGED) {
            replay->recovery->groups_damaged++;
        }
        assert(g->refs == 1 && list_empty(&g->link));
        g->logged = g->now;
        g->logged.first = g->index.first;
        g->logged.last = g->index.last;
        list_push_back(&wal->streamed, &g->link);
        wal->n_streamed++;
        wal_group_ref(g);
        replay->recovery->entries += g->index.last + 1 - g->index.first;
    }
}

void wal_replay_close(struct wal_replay *replay)
{
    free(replay->suspicions);
    free(replay->dropped.items);
    free(replay->packed.items);
    free(replay->live);
}

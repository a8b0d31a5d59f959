#include "tests/sim/oracle/oracle_tier.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_internal.h"

#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/sim/oracle/oracle_backup.h"
#include "tests/sim/oracle/oracle_encryption.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/world/bucket.h"

/* What the replicas of a partition have applied, taken together. */
struct tiered_group {
    uint64_t id;
    int64_t checked_end; /* of the last segment */
    int64_t local_start; /* the highest one */
    UT_hash_handle hh;
};

struct oracle_tier {
    struct tiered_group *groups;
    uint64_t segments;
};

void oracle_tier_open(struct oracle *o)
{
    o->tier = calloc(1, sizeof *o->tier);
    assert(o->tier != NULL);
}

void oracle_tier_close(struct oracle *o)
{
    struct tiered_group *g = o->tier->groups;

    HASH_CLEAR(hh, o->tier->groups);
    while (g != NULL) {
        struct tiered_group *next = g->hh.next;
        free(g);
        g = next;
    }
    free(o->tier);
    o->tier = NULL;
}

bool oracle_tier_offset_has_left_disk(const struct oracle *o, uint64_t group, int64_t offset)
{
    struct tiered_group *g = NULL;

    if (o->tier != NULL) {
        HASH_FIND(hh, o->tier->groups, &group, sizeof group, g);
    }
    return g != NULL && offset < g->local_start;
}

bool oracle_tier_has_left_disk(const struct oracle *o, const struct oracle_reader *reader)
{
    return oracle_tier_offset_has_left_disk(o, reader->part->group, reader->offset);
}

/* The format and the arguments of a message. */
#define IN_SEGMENT(group, s, what)                                                                                     \
    "tiering: group %" PRIu64 ", segment from %" PRId64 " to %" PRId64 ": " what, group, (s)->ref.name.begin,          \
        (s)->ref.name.end

static const struct sim_bucket_object *find_object(struct oracle *o, uint64_t group, const struct tier_segment *s)
{
    char name[SEGMENT_NAME_SIZE];
    char key[sizeof ORACLE_BUCKET_KEY + SEGMENT_NAME_SIZE];

    snprintf(key, sizeof key, ORACLE_BUCKET_KEY "%s", segment_name_format(&o->cluster_id, group, &s->ref.name, name));
    return sim_bucket_find(o->world, key);
}

/* ---- a new segment ----------------------------------------------------------------------------------------------- */

enum outcome { OUTCOME_OPEN, OUTCOME_COMMITTED, OUTCOME_ABORTED };

/* What became of the transaction of @batch, which is in entry @index. A copy in an extract has an index of its own. */
static enum outcome outcome_of(const struct seen_group *g, uint64_t index, const struct record_batch_header *batch)
{
    for (uint64_t i = (index < ENTRY_EXTRACT_INDEX ? index : g->skipped) + 1; i <= g->n_committed; i++) {
        const struct seen_entry *e = committed_at(g, i)->entry;
        struct record_marker marker;
        struct record_batch_header h;
        if (e->kind != ENTRY_BATCH || e->base_offset <= batch->base_offset) {
            continue;
        }
        if (record_batch_peek(e->payload, e->length, &h) == 0 && record_batch_is_control(&h) &&
            record_marker_read(e->payload, e->length, &marker) == 0 && marker.producer_id == batch->producer_id) {
            return marker.commit ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
        }
    }
    return OUTCOME_OPEN;
}

/* A read_committed consumer must treat the batch correctly. */
static void check_transaction(struct oracle *o, const struct seen_group *g, const struct tier_segment *s,
                              const struct segment_footer *footer, const struct entry *entry,
                              const struct record_batch_header *h)
{
    enum outcome outcome = outcome_of(g, entry->index, h);
    bool listed = false;

    for (size_t i = 0; i < footer->n_aborted; i++) {
        const struct segment_aborted *a = &footer->aborted[i];
        listed = listed || (a->producer_id == h->producer_id && a->first_offset <= h->base_offset &&
                            a->marker_offset > h->base_offset);
    }
    ORACLE_CHECK_WITH(bank, o, outcome != OUTCOME_OPEN, IN_SEGMENT(g->id, s, "it has a batch of an open transaction"));
    ORACLE_CHECK_WITH(bank, o, listed == (outcome == OUTCOME_ABORTED),
                      IN_SEGMENT(g->id, s, "its footer lists a committed transaction, or lacks an aborted one"));
}

static void check_batch(struct oracle *o, const struct seen_group *g, const struct tier_segment *s,
                        const struct segment_footer *footer, const struct entry *entry, int64_t *offset)
{
    const struct committed *c = entry->index <= g->n_committed ? committed_at(g, entry->index) : NULL;
    bool is_copied = entry->index >= ENTRY_EXTRACT_INDEX; /* by a plain pass, so only its records can be compared */
    struct record_batch_header h;

    if (!is_copied) {
        ORACLE_CHECK(o,
                     c != NULL && c->term == entry->term && c->entry->length == entry->length &&
                         memcmp(c->entry->payload, entry->data, entry->length) == 0,
                     IN_SEGMENT(g->id, s, "it has a batch that was not committed"));
    }
    int rv = record_batch_peek(entry->data, entry->length, &h);
    ORACLE_CHECK(o, rv == 0 && h.base_offset == *offset, IN_SEGMENT(g->id, s, "its offsets have a gap"));
    *offset = record_batch_offset_next(&h);
    if (record_batch_is_transactional(&h) && !record_batch_is_control(&h)) {
        check_transaction(o, g, s, footer, entry, &h);
    }
}

static void check_segment(struct oracle *o, uint64_t group, const struct tier_segment *s)
{
    const struct sim_bucket_object *object = find_object(o, group, s);
    struct holding holding = {.who = "a segment", .next = s->ref.name.begin, .erased = LACKS_ALL_ERASURES};
    struct history *history = oracle_history(o, group);
    struct segment_footer *footer = NULL;
    int64_t offset = s->ref.name.begin;
    int64_t bytes = 0;

    ORACLE_CHECK(o, object != NULL, IN_SEGMENT(group, s, "it is committed, but not in the bucket"));
    bool is_readable = object->size == segment_size(&s->ref) && segment_check(&s->ref, object->data) == 0 &&
                       segment_footer_read(&s->ref, object->data + s->ref.footer_offset, &footer) == 0;
    ORACLE_CHECK(o, is_readable, IN_SEGMENT(group, s, "its object cannot be read"));
    struct cipher cipher =
        oracle_cipher(o, &footer->encryption, object->data + s->ref.footer_offset, s->ref.footer_size);
    uint8_t *plain = malloc(object->size);
    assert(plain != NULL);
    memcpy(plain, object->data, object->size);
    ORACLE_CHECK(o, footer->encryption.key.fingerprint == s->key.fingerprint && footer->home == s->home,
                 IN_SEGMENT(group, s, "the partition lists another key or home for it"));
    for (size_t i = 0; i < footer->n_blocks; i++) {
        const struct segment_block *block = &footer->blocks[i];
        uint32_t position = 0;
        struct entry entry;
        if (cipher_is_on(&cipher)) {
            int rv = segment_block_decrypt(block, &cipher, plain + block->offset);
            ORACLE_CHECK(o, rv == 0, IN_SEGMENT(group, s, "it cannot be decrypted"));
        }
        while (segment_block_next(block, plain + block->offset, &position, &entry)) {
            check_batch(o, oracle_group(o, group), s, footer, &entry, &offset);
            (void)holding_add(o, history, &holding, entry.data, entry.length);
            bytes += entry.length;
        }
    }
    holding_end(o, history, &holding, s->ref.name.end);
    ORACLE_CHECK(o, offset == s->ref.name.end && bytes == s->summary.bytes,
                 IN_SEGMENT(group, s, "its batches have another end or size"));
    oracle_trace(o, "oracle: group %" PRIu64 " has stored %" PRId64 " to %" PRId64 ", with %zu aborted transactions",
                 group, s->ref.name.begin, offset, footer->n_aborted);
    free(plain);
    free(footer);
}

/* ---- replicas ---------------------------------------------------------------------------------------------------- */

static struct tiered_group *group_of(struct oracle *o, uint64_t id)
{
    struct tiered_group *g;

    HASH_FIND(hh, o->tier->groups, &id, sizeof id, g);
    if (g == NULL) {
        g = calloc(1, sizeof *g);
        assert(g != NULL);
        g->id = id;
        HASH_ADD(hh, o->tier->groups, id, sizeof g->id, g);
    }
    return g;
}

/* A follower may still be replaying entries that it has cut since, so only leaders count. */
static void check_local_part(struct oracle *o, const struct partition *p)
{
    int64_t start = partition_fsm_local_start(p->fsm);
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, start);
    struct group_info info;

    group_info(p->replica.group, &info);
    if (p->replica.ready && start < partition_fsm_high_watermark(p->fsm)) {
        ORACLE_CHECK(o, part != NULL && part->index >= info.first,
                     "tiering: group %" PRIu64 ": the leader's log lacks the local start, %" PRId64, p->replica.id,
                     start);
    }
}

uint64_t oracle_tier_segments(const struct oracle *o)
{
    return o->tier != NULL ? o->tier->segments : 0;
}

void oracle_tier_follow(struct oracle *o, const struct partition *p)
{
    const struct tier_state *t = partition_fsm_tier(p->fsm);

    if (o->tier == NULL || t->epoch == 0) {
        return;
    }
    struct tiered_group *g = group_of(o, p->replica.id);
    g->local_start = MAX(g->local_start, t->local_start);
    g->checked_end = MAX(g->checked_end, partition_fsm_log_start(p->fsm));
    for (const struct tier_segment *s = tier_find(t, g->checked_end); s != NULL; s = tier_find(t, g->checked_end)) {
        if (ORACLE_JUDGES(o, tiering, !oracle_group_doomed(o, g->id) || find_object(o, g->id, s) != NULL)) {
            check_segment(o, g->id, s);
            o->tier->segments++;
        }
        g->checked_end = s->ref.name.end;
    }
    check_local_part(o, p);
}

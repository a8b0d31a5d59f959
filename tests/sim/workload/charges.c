#include "tests/sim/workload/charges.h"

#include <inttypes.h>
#include <sys/param.h>

#include "proto/base/entry.h"
#include "proto/record/record_marker.h"
#include "tests/sim/oracle/oracle_internal.h"

#define CLOCKS_MS 20 /* entry time may differ so much from the true time */

static void __attribute__((noreturn))
fail(struct charges *all, const struct charge *c, const char *what, int64_t number)
{
    oracle_violation(all->oracle,
                     "once: batch %td of producer %" PRId64 ", %u times in the log, at %" PRId64 ": %s %" PRId64,
                     c - all->sent, c->stamp.producer_id, c->copies, c->base_offset, what, number);
}

/* The leader has judged at some time after the batch was first sent. */
static bool may_repeat(const struct charges *all, const struct charge *c, const struct charge_value *v)
{
    return (v->open && v->producer_id == c->stamp.producer_id) ||
           (v->time_ms != 0 && v->time_ms + all->window_ms > c->sent_ms - CLOCKS_MS - all->behind_ms);
}

static void written(struct charges *all, const struct charge *c, int32_t i, int64_t time_ms)
{
    struct charge_value *v = &all->values[c->values[i]];

    if (v->open || (v->time_ms != 0 && time_ms < v->time_ms + all->window_ms)) {
        fail(all, c, "a value is written twice; the first is at", v->open ? v->open_offset : v->offset);
    }
    all->oracle->counts.once_again += v->time_ms != 0;
    if (c->stamp.attributes & RECORD_ATTRIBUTE_TRANSACTIONAL) {
        v->open = true;
        v->producer_id = c->stamp.producer_id;
        v->open_offset = c->base_offset + i;
    } else {
        *v = (struct charge_value){.time_ms = time_ms, .offset = c->base_offset + i};
    }
}

static void left_out(struct charges *all, struct charge *c, int32_t i, int64_t time_ms)
{
    const struct charge_value *v = &all->values[c->values[i]];

    if (all->refuses || !may_repeat(all, c, v)) {
        fail(all, c, "a record is swallowed; its value is", c->values[i]);
    }
    if (i == 0) {
        c->first_offset = v->open ? v->open_offset : v->offset;
        c->first_ms = v->open ? time_ms : v->time_ms;
    }
    all->dropped++;
    all->oracle->counts.once_dropped++;
}

static void follow_batch(struct charges *all, struct record_iter *it, int64_t time_ms)
{
    struct charge *c = &all->sent[it->batch.base_timestamp];
    struct record record;
    bool more = record_iter_next(it, &record);

    c->base_offset = it->batch.base_offset;
    c->first_offset = -1;
    if (++c->copies > (c->stamp.producer_id < 0 ? c->attempts : 1) || c->misplaced) {
        fail(all, c, "it does not belong there; attempts:", c->attempts);
    }
    if (it->batch.producer_id != c->stamp.producer_id || it->batch.base_sequence != c->stamp.base_sequence ||
        it->batch.last_offset_delta != c->n - 1) {
        fail(all, c, "it leaves a gap in the sequence at", c->stamp.base_sequence);
    }
    for (int32_t i = 0; i < c->n; i++) {
        if (!more || record.offset != c->base_offset + i) {
            left_out(all, c, i, time_ms);
            continue;
        }
        if (record.value_length != 2 || (record.value[0] | record.value[1] << 8) != c->values[i]) {
            fail(all, c, "another record stands at", record.offset);
        }
        written(all, c, i, time_ms);
        more = record_iter_next(it, &record);
    }
}

static void follow_marker(struct charges *all, const struct record_marker *marker, int64_t time_ms)
{
    for (struct charge_value *v = all->values; v < all->values + all->n_values; v++) {
        if (v->open && v->producer_id == marker->producer_id) {
            v->open = false;
            v->time_ms = marker->commit ? time_ms : v->time_ms;
            v->offset = marker->commit ? v->open_offset : v->offset;
        }
    }
}

static void follow_entry(struct charges *all, const struct seen_entry *e)
{
    struct codec_scratch scratch;
    struct record_marker marker;
    struct record_iter it;

    codec_scratch_init(&scratch, 0);
    if (record_iter_init(&it, e->payload, e->length, &scratch) != 0 || !record_batch_intact(e->payload, e->length)) {
        oracle_violation(all->oracle, "once: the batch at offset %" PRId64 " cannot be read", e->base_offset);
    }
    if (!record_batch_is_control(&it.batch)) {
        follow_batch(all, &it, e->time_ms);
    } else if (record_marker_read(e->payload, e->length, &marker) == 0) {
        follow_marker(all, &marker, e->time_ms);
    }
    codec_scratch_close(&scratch);
}

void charges_follow(struct charges *all)
{
    const struct seen_group *g;

    HASH_FIND(hh, all->oracle->groups, &all->group, sizeof all->group, g);
    while (g != NULL && all->followed < g->n_committed) {
        all->followed = index_after(g, all->followed);
        const struct seen_entry *e = committed_at(g, all->followed)->entry;
        if (e != NULL && e->kind == ENTRY_BATCH) {
            follow_entry(all, e);
        }
    }
}

void charges_acknowledged(struct charges *all, const struct charge *c, int64_t offset)
{
    int64_t now_ms = MAX(sim_world_wall_ms(all->oracle->world) + CLOCKS_MS, all->leader_ms);
    bool single;
    bool forgotten; /* when it was sent again, the first record had left the window */

    charges_follow(all);
    single = c->n == 1 && c->first_offset >= 0;
    forgotten = c->attempts > 1 && now_ms >= c->first_ms + all->window_ms;
    if (c->copies == 0 || (c->copies == 1 && offset != (single ? c->first_offset : c->base_offset) &&
                           !(forgotten && offset == c->base_offset))) {
        fail(all, c, "it is acknowledged with offset", offset);
    }
    all->oracle->counts.acks++;
}

void charges_refused(struct charges *all, const struct charge *c)
{
    bool repeats = false;

    charges_follow(all);
    for (int32_t i = 0; i < c->n; i++) {
        repeats |= may_repeat(all, c, &all->values[c->values[i]]);
        for (int32_t k = 0; k < i; k++) {
            repeats |= c->values[k] == c->values[i];
        }
    }
    if (!c->misplaced && (!all->refuses || !repeats || (c->stamp.producer_id >= 0 && c->copies > 0))) {
        fail(all, c, "it is refused without a committed cause; attempts:", c->attempts);
    }
    all->oracle->counts.once_refused++;
}

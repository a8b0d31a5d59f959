#include "tests/sim/workload/timeouts.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/entry.h"
#include "proto/base/murmur2.h"
#include "proto/record/record_marker.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_internal.h"

#define KEYS 16
#define DELAY_MAX_MS 200
#define RARE_DELAY_MS 3000 /* so that some records are pending through a compaction or a failover */
#define TEXT_SIZE 64

static void __attribute__((noreturn)) fail(const struct timeouts *all, int64_t offset, const char *what, int64_t number)
{
    oracle_violation(all->oracle, "schedule: the record at offset %" PRId64 " %s %" PRId64, offset, what, number);
}

/* ---- writes ------------------------------------------------------------------------------------------------------ */

uint16_t timeouts_draw(struct timeouts *all, uint64_t random)
{
    bool is_rare = random % 16 == 0;
    uint64_t delay_ms = (random >> 16) % (is_rare ? RARE_DELAY_MS : DELAY_MAX_MS);

    assert(all->n_writes < TIMEOUTS_MAX);
    all->writes[all->n_writes] = (struct timeout_write){
        .key = (uint16_t)((random >> 4) % KEYS + (is_rare ? KEYS : 0)),
        .due_ms = (random >> 12) % 4 == 0 ? 0 : sim_world_wall_ms(all->oracle->world) + (int64_t)delay_ms - 20};
    return (uint16_t)all->n_writes++;
}

int timeouts_append(const struct timeouts *all, uint16_t write, int64_t timestamp, struct record_builder *batch)
{
    const struct timeout_write *w = &all->writes[write];
    char texts[3][TEXT_SIZE];
    const struct record_header headers[] = {
        {(const uint8_t *)"w", (uint8_t *)texts[0], 1, snprintf(texts[0], TEXT_SIZE, "%u", write)},
        {(const uint8_t *)CHARGES_HEADER, (uint8_t *)texts[1], 1, snprintf(texts[1], TEXT_SIZE, "%u", write / 2u)},
        {(const uint8_t *)"deliver_at", (uint8_t *)texts[2], 10, snprintf(texts[2], TEXT_SIZE, "%" PRId64, w->due_ms)},
    };

    return w->due_ms == 0 ? record_builder_append(batch, &w->key, 2, NULL, -1, headers, 1, timestamp)
                          : record_builder_append(batch, &w->key, 2, &write, 2, headers, 3, timestamp);
}

void timeouts_acknowledged(struct timeouts *all, int64_t offset, int32_t n)
{
    offset -= all->oracle->first_offset;
    assert(offset >= 0 && offset + n <= TIMEOUTS_MAX);
    for (int32_t i = 0; i < n; i++) {
        all->records[offset + i].acked_ms = sim_world_wall_ms(all->oracle->world);
    }
    all->oracle->counts.acks++;
}

/* ---- the logs ---------------------------------------------------------------------------------------------------- */

/* The number after @prefix in the header @name. -1: there is none. */
static int64_t number_in(struct record record, const char *name, const char *prefix)
{
    struct record_header h;
    char text[TEXT_SIZE];

    while (record_header_next(&record, &h)) {
        (void)snprintf(text, sizeof text, "%.*s", h.value_length, (const char *)h.value);
        if ((size_t)h.key_length == strlen(name) && memcmp(h.key, name, strlen(name)) == 0 &&
            strncmp(text, prefix, strlen(prefix)) == 0) {
            return strtoll(text + strlen(prefix), NULL, 10);
        }
    }
    return -1;
}

static void written(struct timeouts *all, const struct record_batch_header *batch, const struct record *record)
{
    all->end = record->offset - all->oracle->first_offset + 1;
    assert(all->end <= TIMEOUTS_MAX && record->key_length == 2);
    struct timeout_record *r = &all->records[all->end - 1];

    r->fate = record_batch_is_transactional(batch) ? TIMEOUT_OPEN : TIMEOUT_COMMITTED;
    r->write = (int32_t)number_in(*record, "w", "");
    r->producer_id = batch->producer_id;
    memcpy(&r->key, record->key, sizeof r->key);
}

static void ended(struct timeouts *all, const struct record_marker *marker)
{
    for (struct timeout_record *r = all->records; r < all->records + all->end; r++) {
        if (r->fate == TIMEOUT_OPEN && r->producer_id == marker->producer_id) {
            r->fate = marker->commit ? TIMEOUT_COMMITTED : TIMEOUT_ABORTED;
        }
    }
}

static uint32_t target_of(uint16_t key)
{
    return (uint32_t)murmur2_partition(&key, sizeof key, TIMEOUTS_TARGETS);
}

static void arrived(struct timeouts *all, uint32_t partition, const struct record *record)
{
    int64_t offset = number_in(*record, "scheduled_from", TIMEOUTS_TOPIC "/0/") - all->oracle->first_offset;
    struct timeout_record *r = offset >= 0 && offset < all->end ? &all->records[offset] : NULL;

    if (r == NULL || r->fate != TIMEOUT_COMMITTED || r->write < 0 || all->writes[r->write].due_ms == 0) {
        fail(all, offset, "is no committed schedule, but has arrived at offset", record->offset);
    }
    int64_t due_ms = all->writes[r->write].due_ms;
    uint16_t value = (uint16_t)r->write;
    if (record->key_length != 2 || memcmp(record->key, &r->key, 2) != 0 || record->value_length != 2 ||
        memcmp(record->value, &value, 2) != 0 || number_in(*record, "scheduled_for", "") != due_ms ||
        number_in(*record, "deliver_at", "") != -1 || record->timestamp < due_ms || partition != target_of(r->key)) {
        fail(all, offset, "has arrived changed, or in the wrong partition, at offset", record->offset);
    }
    if (r->has_arrived || (all->target_has_once && all->id_has_arrived[partition][r->write / 2])) {
        fail(all, offset, "or its id has arrived a second time, at offset", record->offset);
    }
    if (sim_world_wall_ms(all->oracle->world) + all->tolerance_ms < due_ms) {
        fail(all, offset, "has arrived early; ms:", due_ms - sim_world_wall_ms(all->oracle->world));
    }
    r->has_arrived = all->id_has_arrived[partition][r->write / 2] = true;
    all->oracle->counts.scheduled_arrivals++;
}

static void follow_entry(struct timeouts *all, uint32_t log, const struct seen_entry *e)
{
    struct record_marker marker;
    struct record_iter it;
    struct record record;
    int rv = record_iter_init(&it, e->payload, e->length, oracle_real_scratch(all->oracle));

    assert(rv == 0);
    if (record_batch_is_control(&it.batch)) {
        if (record_marker_read(e->payload, e->length, &marker) == 0) {
            ended(all, &marker);
        }
        return;
    }
    while (record_iter_next(&it, &record)) {
        if (log == 0) {
            written(all, &it.batch, &record);
        } else {
            arrived(all, log - 1, &record);
        }
    }
}

void timeouts_follow(struct timeouts *all)
{
    for (uint32_t log = 0; log <= TIMEOUTS_TARGETS; log++) {
        const struct seen_group *g;
        HASH_FIND(hh, all->oracle->groups, &all->groups[log], sizeof all->groups[log], g);
        while (g != NULL && all->groups[log] != 0 && all->followed[log] < g->n_committed) {
            all->followed[log] = index_after(g, all->followed[log]);
            const struct seen_entry *e = committed_at(g, all->followed[log])->entry;
            if (e != NULL && e->kind == ENTRY_BATCH) {
                follow_entry(all, log, e);
            }
        }
    }
}

/* ---- the whole history ------------------------------------------------------------------------------------------- */

static bool is_schedule(const struct timeouts *all, const struct timeout_record *r)
{
    return r->fate == TIMEOUT_COMMITTED && r->write >= 0 && all->writes[r->write].due_ms != 0;
}

/* Then it need not arrive. */
static bool is_erased(const struct timeouts *all, const struct timeout_record *r)
{
    return oracle_is_erased(all->oracle, all->groups[0], all->oracle->first_offset + (r - all->records));
}

/* @next is the next committed record of the same key. */
static void judge(struct timeouts *all, const struct timeout_record *r, const struct timeout_record *next)
{
    int64_t offset = r - all->records;
    bool is_repeat = all->target_has_once && all->id_has_arrived[target_of(r->key)][r->write / 2];

    if (next->write < 0 && !r->has_arrived && !is_repeat) {
        fail(all, offset, "has not arrived, but is erased by the tombstone at offset", next - all->records);
    }
    if (r->has_arrived && next->acked_ms != 0 && next->acked_ms + all->tolerance_ms < all->writes[r->write].due_ms) {
        fail(all, offset, "has arrived, although it was replaced in time at offset", next - all->records);
    }
    all->oracle->counts.scheduled_races += r->has_arrived && next->write >= 0;
}

bool timeouts_conclude(struct timeouts *all)
{
    const struct timeout_record *next[2 * KEYS] = {0};
    bool is_done = true;

    timeouts_follow(all);
    for (int64_t offset = 0; offset < all->end; offset++) {
        if (all->records[offset].fate == TIMEOUT_OPEN) {
            return false;
        }
    }
    all->oracle->counts.scheduled_races = 0;
    for (int64_t offset = all->end - 1; offset >= 0; offset--) {
        const struct timeout_record *r = &all->records[offset];
        if (is_schedule(all, r) && next[r->key] != NULL) {
            judge(all, r, next[r->key]);
        }
        is_done = is_done && (!is_schedule(all, r) || next[r->key] != NULL || is_erased(all, r));
        next[r->key] = r->fate == TIMEOUT_COMMITTED ? r : next[r->key];
    }
    return is_done;
}
